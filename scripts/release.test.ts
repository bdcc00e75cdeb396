/** A release installs without a network, starts, and is the same when it is built again. */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { CLUSTER_KEY } from '../test/support/cluster-keys.ts';
import { newDirectory } from '../test/support/directory.ts';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const run = promisify(execFile);

/** Another program, which uses the node as a library. */
const PROGRAM = `
import { createNode } from 'aethel-lattice';
const settings = {
  AETHEL_CLUSTER_KEY: '${CLUSTER_KEY}',
  AETHEL_STATE_DIR: 'state',
  AETHEL_HTTP_PORT: '0',
  AETHEL_P2P_LISTEN: '/ip4/127.0.0.1/tcp/0',
  AETHEL_LOG_LEVEL: 'error',
};
const first = await createNode(settings);
const key = '/api/lattice/state/answer';
const headers = { 'Content-Type': 'application/json' };
await fetch(first.url + key, { method: 'PUT', headers, body: '{"value":42}' });
await first.stop();
const second = await createNode(settings);
const { value } = await (await fetch(second.url + key)).json();
console.log('written by the first, read from the second: ' + value);
if (second.peerId !== first.peerId) throw new Error('another identity');
await second.stop();
`;

it('is reproducible, says what is in it, and runs where only Node is', async () => {
  const [out, again, home] = [newDirectory(), newDirectory(), newDirectory()];
  writeFileSync(join(out, 'notes.txt'), 'mine');
  await run('node', ['scripts/release.ts', '--draft', '--out', out], { cwd: ROOT });
  await run('node', ['scripts/release.ts', '--draft', '--out', again], { cwd: ROOT });
  const read = (name: string): string => readFileSync(join(out, name), 'utf8');
  expect(read('notes.txt')).toBe('mine');
  const sums = read('SHA256SUMS');
  expect(readFileSync(join(again, 'SHA256SUMS'), 'utf8')).toBe(sums);

  const files = Array.from(sums.matchAll(/^(\w+) {2}(.+)$/gm), ([, sum = '', name = '']) => ({ sum, name }));
  expect(files.map(({ name }) => name)).toEqual([
    expect.stringMatching(/^aethel-lattice-\d+\.\d+\.\d+\.tgz$/),
    'sbom.cdx.json',
    'provenance.json',
  ]);
  for (const { sum, name } of files)
    expect(
      createHash('sha256')
        .update(readFileSync(join(out, name)))
        .digest('hex'),
    ).toBe(sum);
  expect(read('sbom.cdx.json')).toContain('pkg:npm/lmdb@');
  const { subject } = JSON.parse(read('provenance.json')) as { subject: readonly unknown[] };
  expect(subject).toContainEqual({ name: files[0]?.name, digest: { sha256: files[0]?.sum } });

  const tarball = join(out, files[0]?.name ?? '');
  await run('npm', ['install', '--offline', '--no-audit', '--prefix', home, tarball]);
  const { stdout } = await run(join(home, 'node_modules/.bin/aethel'), ['--help'], { cwd: home });
  expect(stdout).toContain('keygen');

  writeFileSync(join(home, 'use.mjs'), PROGRAM);
  const used = await run('node', ['use.mjs'], { cwd: home });
  expect(used.stdout).toBe('written by the first, read from the second: 42\n');
  const types = readFileSync(join(home, 'node_modules/aethel-lattice/create-node.d.ts'), 'utf8');
  expect(types).toContain('createNode(settings: NodeSettings): Promise<LatticeNode>');
}, 180_000);
