import { globSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { ENCODERS } from './encoders.ts';

const NODE = fileURLToPath(new URL('../../..', import.meta.url));

/** The encoders that need no interception, with the reason. */
const OTHER_ENCODERS = {
  encodeReply: 'it calls encodingReply',
  encodePage: 'it writes to the store',
  encodeAddendum: 'it writes to the store',
  encodeMetadata: 'it writes to the store',
};

it('the fuzzer intercepts every encoder of the protocol and of the lungs', () => {
  const files = globSync('{protocol,lungs}/**/*.ts', { cwd: NODE }).filter(
    (file) => !file.endsWith('.test.ts'),
  );
  const sources = files.map((file) => readFileSync(`${NODE}/${file}`, 'utf8'));

  const declarations = sources.flatMap((source) => [...source.matchAll(/^export function\*? (encod\w+)/gm)]);
  const forgotten = declarations.filter(([, name = '']) => !(name in ENCODERS || name in OTHER_ENCODERS));

  expect(declarations.length).toBeGreaterThan(Object.keys(OTHER_ENCODERS).length);
  expect(forgotten.map(([, name]) => name)).toEqual([]);
});
