/** What a real node tells of its API is enough for strangers: a public generator makes a client that works. */
import { execFileSync } from 'node:child_process';
import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { startedNode, type NodeProcess } from '../../test/support/node-process.ts';

const PACKAGES = fileURLToPath(new URL('../../node_modules', import.meta.url));
const BUDGET_MS = 180_000;
const TOKEN = '5d2a49638fb4c6e07a915d3c8c1f0b7e';

/** The errors that it expects show that the types are not `any`. */
const PROGRAM = `
import { defaults, getKey, putKey, type PutRequest } from './api.js';

declare const process: { readonly argv: readonly string[] };
defaults.baseUrl = process.argv[2] ?? '';
defaults.headers = { Authorization: 'Bearer ${TOKEN}' };

const ada: PutRequest = { value: { name: 'Ada' }, ttl_ms: 3_600_000 };
const written = await putKey('user/ada', ada);
const read = await getKey('user/ada');
const absent = await getKey('user/bob');
if (written.status !== 201 || read.status !== 200 || absent.status !== 404) throw new Error('wrong status');
const expiresAt: number | undefined = read.data.expires_at;
const isSame = read.data.version === written.data.version;
console.log(JSON.stringify([read.data.value, isSame, typeof expiresAt, absent.data.type]));

// @ts-expect-error a time is a number
void (() => putKey('key', { value: 1, ttl_ms: 'long' }));
// @ts-expect-error an entry has no such field
void read.data.colour;
`;

const nodes: NodeProcess[] = [];
let url = '';
beforeAll(async () => {
  ({ url } = await startedNode(nodes, { AETHEL_API_TOKEN: TOKEN }));
}, BUDGET_MS);
afterAll(async () => {
  await Promise.all(nodes.splice(0).map(async (node) => node.close()));
});

it(
  'a client that oazapfts generates from /openapi.json compiles, writes and reads',
  async () => {
    const home = newDirectory();
    const run = (program: string, ...words: readonly string[]): string =>
      execFileSync(program, words, { cwd: home, encoding: 'utf8', timeout: BUDGET_MS });
    symlinkSync(PACKAGES, join(home, 'node_modules'), 'junction');
    writeFileSync(join(home, 'package.json'), JSON.stringify({ type: 'module' }));
    writeFileSync(join(home, 'openapi.json'), await textOf('/openapi.json'));
    writeFileSync(join(home, 'program.ts'), PROGRAM);
    run(process.execPath, join(PACKAGES, 'oazapfts/dist/cli.js'), '--useUnknown', 'openapi.json', 'api.ts');
    const strict = '--strict --target es2022 --module nodenext --lib es2022,dom'.split(' ');
    run(process.execPath, join(PACKAGES, 'typescript/bin/tsc'), ...strict, '--types', '', 'program.ts');
    expect(JSON.parse(run(process.execPath, 'program.js', url))).toEqual([
      { name: 'Ada' },
      true,
      'number',
      'urn:aethel:problem:not-found',
    ]);
  },
  BUDGET_MS,
);

it('the node explains its calls, and its problems in two languages', async () => {
  expect(await textOf('/docs')).toContain("url: '/openapi.json'");
  expect(await textOf('/openapi.json')).toContain('/api/lattice/watch');
  const absent = await fetch(`${url}/api/lattice/state/absent`, {
    headers: { Authorization: `Bearer ${TOKEN}` },
  });
  const { help } = (await absent.json()) as { readonly help: string };
  expect(await textOf(help)).toMatch(/lang="en".*urn:aethel:problem:not-found/s);
  expect(await textOf(help, 'pt-BR')).toContain('lang="pt-BR"');
});

async function textOf(path: string, language = 'en'): Promise<string> {
  const headers = { Authorization: `Bearer ${TOKEN}`, 'Accept-Language': language };
  const response = await fetch(url + path, { headers });
  expect(response.status).toBe(200);
  return response.text();
}
