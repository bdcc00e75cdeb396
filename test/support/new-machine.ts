/** What a new user has: a clone of this repository, an empty home and a new Docker engine. See new-engine.sh. */
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { COMPOSE_VERSIONS, installCompose } from './compose-versions.ts';
import { newDirectory } from './directory.ts';
import { Terminal } from './terminal.ts';

export const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/** @returns a terminal in the clone, which includes uncommitted changes of tracked files */
export function openNewMachine(compose: keyof typeof COMPOSE_VERSIONS | 'installed'): Terminal {
  const home = newDirectory();
  const cwd = path.join(home, 'aethel-lattice');
  execFileSync('git', ['clone', '--quiet', ROOT, cwd]);
  const changes = execFileSync('git', ['diff', '--binary', 'HEAD'], { cwd: ROOT, maxBuffer: Infinity });
  execFileSync('git', ['apply', '--allow-empty'], { cwd, input: changes });
  if (compose !== 'installed') installCompose(COMPOSE_VERSIONS[compose], path.join(home, '.docker'));
  const { PATH = '', NODE_EXTRA_CA_CERTS, TMPDIR } = process.env;
  const programs = PATH.split(':').filter((folder) => !folder.includes('node_modules'));
  return new Terminal(path.join(ROOT, 'test/support/new-engine.sh'), {
    cwd,
    env: { HOME: home, PATH: programs.join(':'), NODE_EXTRA_CA_CERTS, TMPDIR },
  });
}
