/** The first example of the client's README works with the ports and the token that compose really provides. */
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';
import { deferCleanUp } from '../../chaos/test/support/clean-up.ts';
import { newClone, ROOT } from '../support/new-machine.ts';
import { Terminal } from '../support/terminal.ts';
import { follow, stepsOf } from './steps.ts';

/** The first command builds the image. */
const COMMAND_MS = 300_000;
const PROJECT = `aethel-client-${randomBytes(3).toString('hex')}`;
const CLEAN_UP = 'docker compose -p "$1" down --volumes --timeout 0 && docker rmi "aethel/node:$1"';

afterAll(deferCleanUp(CLEAN_UP, PROJECT));

it('a reader can follow the example of the client', async () => {
  const [introduction = ''] = readFileSync('client/README.md', 'utf8').split('\n## ');
  const steps = stepsOf(introduction);
  expect(steps.at(-1)?.expected).toContain('Hello, Ada');

  const { cwd, env } = newClone(PROJECT);
  // As after `npm ci`, the package is the clone's own folder.
  mkdirSync(`${cwd}/node_modules`);
  symlinkSync('../client', `${cwd}/node_modules/aethel-client`);
  symlinkSync(path.join(ROOT, 'node_modules/.bin'), `${cwd}/node_modules/.bin`);

  const { AETHEL_BASE_IMAGE, DOCKER_HOST } = process.env;
  const DOCKER_CONFIG = process.env['DOCKER_CONFIG'] ?? path.join(homedir(), '.docker');
  const dockerEnv = { AETHEL_TAG: PROJECT, AETHEL_BASE_IMAGE, DOCKER_HOST, DOCKER_CONFIG };

  const terminal = new Terminal('env', { cwd, env: { ...env, ...dockerEnv } }, COMMAND_MS);
  try {
    for (const step of steps) await follow(step, terminal);
  } finally {
    await terminal.close();
  }
});
