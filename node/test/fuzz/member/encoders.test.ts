import { globSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { ENCODERS } from './encoders.ts';

const NODE = fileURLToPath(new URL('../../..', import.meta.url));

/** The encoders that need no interception, with the reason. */
const OTHER_ENCODERS = {
  encodeSyncResponse: 'it calls encodeSyncResponseCooperatively',
  encodeFrame: 'it only prefixes an encoded message with its length',
  encodeVersionRefusal: "it encodes only constants and the requester's version number",
  encodeAckStatement: 'its bytes are signed, and not sent',
  encodeCommitStatement: 'its bytes are signed, and not sent',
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
