/** What a new user has: a clone of this repository, an empty home and a new Docker engine. See new-engine.sh. */
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { COMPOSE_VERSIONS, installCompose } from './compose-versions.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { Terminal } from './terminal.ts';

export const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/** @returns a terminal in the clone */
export function openNewMachine(compose: keyof typeof COMPOSE_VERSIONS | 'installed'): Terminal {
  const { home, cwd, env } = newClone('aethel-lattice');
  if (compose !== 'installed') installCompose(COMPOSE_VERSIONS[compose], path.join(home, '.docker'));
  return new Terminal(path.join(ROOT, 'test/support/new-engine.sh'), { cwd, env });
}

/** A clone in an empty home, and the environment of its user. It includes uncommitted changes of tracked files. */
export function newClone(name: string) {
  const home = newDirectory();
  const cwd = path.join(home, name);
  execFileSync('git', ['-c', 'advice.detachedHead=false', 'clone', '--quiet', ROOT, cwd]);
  const changes = execFileSync('git', ['diff', '--binary', 'HEAD'], { cwd: ROOT, maxBuffer: Infinity });
  execFileSync('git', ['apply', '--allow-empty'], { cwd, input: changes });
  const { PATH = '', NODE_EXTRA_CA_CERTS, TMPDIR } = process.env;
  const programs = PATH.split(':').filter((folder) => !folder.includes('node_modules'));
  return { home, cwd, env: { HOME: home, PATH: programs.join(':'), NODE_EXTRA_CA_CERTS, TMPDIR } };
}
