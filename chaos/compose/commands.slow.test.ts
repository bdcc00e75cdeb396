/** `target check` in a process of its own, with a stand-in for docker. */
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { newDirectory } from '../test/support/directory.ts';
import { needs, POSIX_SHELL } from '../test/support/requirements.ts';

const MAIN = fileURLToPath(new URL('../main.ts', import.meta.url));
const LIMIT_MS = 60_000;
const SHOP = {
  name: 'shop',
  compose: ['compose.yml'],
  services: { web: { replicas: 2, ports: { http: 80 } } },
  clients: { port: 'http' },
};

needs(POSIX_SHELL).it(
  'gives compose the environment that a run would',
  () => {
    const fields = { steady: { http: 'GET /' }, variables: { memory: '64m' }, env: { MEMORY: '{{memory}}' } };
    const docker = '#!/bin/sh\necho "$LAB_REPLICAS replicas with $MEMORY"; exit 1';
    expect(checked(fields, { docker }).stderr).toContain('2 replicas with 64m');
  },
  LIMIT_MS,
);

it.each(['throw new Error("reset")', 'Promise.reject(new Error("reset"))'])(
  'exits with 3 if a callback of the adapter runs %s',
  (code) => {
    const files = { 'a.mjs': `await new Promise(() => setImmediate(() => { ${code}; }));` };
    expect(checked({ module: 'a.mjs' }, files)).toMatchObject({
      status: 3,
      stderr: expect.stringContaining('Error: reset'),
    });
  },
  LIMIT_MS,
);

function checked(fields: object, files: Readonly<Record<string, string>>) {
  const cwd = newDirectory();
  for (const [name, text] of Object.entries({ ...files, 't.yml': JSON.stringify({ ...SHOP, ...fields }) }))
    writeFileSync(path.join(cwd, name), text, { mode: 0o755 });
  const options = { cwd, env: { PATH: cwd }, encoding: 'utf8', timeout: LIMIT_MS } as const;
  return spawnSync(process.execPath, [MAIN, 'target', 'check', 't.yml'], options);
}
