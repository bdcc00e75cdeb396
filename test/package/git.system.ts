/** This repository, installed from a git URL into another project. Needs a Docker engine and npm's registry. */
import { execFileSync } from 'node:child_process';
import { cpSync } from 'node:fs';
import path from 'node:path';
import { VERSION } from '../../node/version.ts';
import { CLUSTER_KEY } from '../support/cluster-keys.ts';
import { newClone, ROOT } from '../support/new-machine.ts';
import { freePort } from '../support/node-process.ts';
import { Project } from './project.ts';

const LIMIT_MS = 1_800_000;
const COMMIT_ARGUMENTS: readonly string[] = [
  '-c',
  'user.name=test',
  '-c',
  'user.email=test@example.com',
  'commit',
  '--quiet',
  '--allow-empty',
  '--message=uncommitted changes',
];
/** Starts a node, writes and reads a value, and stops the node. A loop waits for the start, for at most a minute. */
const NODE_SCRIPT = `
  aethel > node.log & trap "kill $!; wait" EXIT
  for i in $(seq 120); do aethel health > /dev/null 2>&1 && break; sleep 0.5; done
  aethel put hello world > /dev/null && aethel get hello`;

const project = new Project();
/** The repository lies beside the project, because git reads only a repository that belongs to its user. */
const repository: string = path.join(project.directory, '../repository.git');

beforeAll(async () => {
  // npm installs a commit, so the clone commits the changes that the checkout has not.
  const { cwd } = newClone('aethel-lattice');
  execFileSync('git', ['switch', '--quiet', '--create', 'installed'], { cwd });
  execFileSync('git', ['add', '--all'], { cwd });
  execFileSync('git', COMMIT_ARGUMENTS, { cwd });
  // Without hard links, a change of the owner cannot reach the files of this checkout.
  execFileSync('git', ['clone', '--quiet', '--bare', '--no-hardlinks', cwd, repository]);

  cpSync(path.join(ROOT, 'chaos/examples/shop'), project.directory, { recursive: true });
  await project.install(`--save-dev aethel-chaos@git+file://${repository}`);
}, LIMIT_MS);
afterAll(() => project.remove());

it.each(['aethel', 'aethel-chaos'])('has the command %s', async (command) => {
  expect((await project.succeeds(`npx ${command} --version`)).stdout).toBe(`${VERSION}\n`);
});

it('has a node that keeps a value', async () => {
  const { stdout } = await project.succeeds(NODE_SCRIPT, {
    AETHEL_CLUSTER_KEY: CLUSTER_KEY,
    AETHEL_HTTP_PORT: String(await freePort()),
    AETHEL_P2P_LISTEN: '/ip4/127.0.0.1/tcp/0',
  });

  expect(stdout).toContain('world');
});

it.each(['aethel-chaos', 'aethel-chaos/plugin', 'aethel-chaos/docker'])('exports %s', async (name) => {
  await project.succeeds(`node -e "require('${name}'); import('${name}')"`);
});

it(
  "has a sweep that finds the shop's duplicate, and writes a test that passes after the fix",
  async () => {
    const sweep =
      "npx aethel-chaos sweep --command 'node recipes/order.js' --only message --fail-fast --repeats 2";

    const { code, stdout } = await project.start(sweep, { BUG: 'double' }).ended;

    expect(stdout).toMatch(/^Duplicate row: .* \[api → db: INSERT INTO orders\]/m);
    expect(code).toBe(1);
    await project.succeeds(`node --test ${/^ {2}test: (\S+)/m.exec(stdout)?.[1]}`);
  },
  LIMIT_MS,
);
