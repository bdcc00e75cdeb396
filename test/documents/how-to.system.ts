/**
 * A reader follows the node's how-to guides on one cluster, each in a new shell. The tests are the steps of one story.
 * After each guide, five members must have the data and every protection so far. It uses the ports of the guides:
 * 8000, 9000, 9090 and 9093.
 */
import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';
import type { SecureContextOptions } from 'node:tls';
import { poll } from '../../chaos/core/util/poll.ts';
import { NodeClient } from '../../node/cli/node-client.ts';
import { fetchNodeStatus } from '../../node/cli/node-commands.ts';
import { deferCleanUp } from '../../chaos/test/support/clean-up.ts';
import { newClone, ROOT } from '../support/new-machine.ts';
import { Terminal } from '../support/terminal.ts';
import { AFTER, BEFORE, GUIDES, REPLICAS } from './guides.ts';
import { follow, stepsOf } from './steps.ts';

type Guide = (typeof GUIDES)[number];

/** The first command builds the image. */
const COMMAND_MS = 300_000;
/** A warning about a refusal ends 75 s after it. */
const OUTCOME_MS = 120_000;
/** These warnings outlast their cause: a node before its admission, or a busy machine. */
const PASSING = new Set(['refused_members', 'slow_disk']);
const PROJECT = `aethel-how-to-${randomBytes(3).toString('hex')}`;
const CLEAN_UP = `docker compose -p "$1" down --volumes --remove-orphans --timeout 0; status=$?
docker rmi "aethel/node:$1" "aethel/watch:$1"; exit $status`;

const { home, cwd, env } = newClone(PROJECT);
const cleanUp = deferCleanUp(CLEAN_UP, PROJECT);
const unvisited = new Set(Object.keys({ ...BEFORE, ...AFTER }));
let isBroken = false;

beforeAll(() => {
  symlinkSync(path.join(ROOT, 'node_modules'), `${cwd}/node_modules`);
  // Engines before 27 make their first health check after 30 s, and each `up --wait` would take that long.
  const image = readFileSync(`${cwd}/Dockerfile`, 'utf8');
  writeFileSync(`${cwd}/Dockerfile`, image.replace('\nHEALTHCHECK ', '$&--start-interval=2s '));
  // They also give a new network another subnet. Nodes would then dial their old addresses, outside of this machine.
  const compose = readFileSync(`${cwd}/docker-compose.yml`, 'utf8');
  const subnet = '    ipam: { config: [{ subnet: 10.231.70.0/24 }] }\n';
  writeFileSync(`${cwd}/docker-compose.yml`, compose.replace('\n  lattice:\n', `$&${subnet}`));
});
afterAll(cleanUp);

it.each(GUIDES)('a reader can follow the guide %s', (guide) =>
  inNewShell(async (terminal) => {
    await followGuide(terminal, guide);
    await expectCluster(terminal, guide !== 'run');
  }),
);

it('the upgrade keeps the protections too', () =>
  inNewShell(async (terminal) => {
    await followGuide(terminal, 'run', 'Upgrades');
    await expectCluster(terminal, true);
    expect([...unvisited]).toEqual([]);
  }));

it('nodes say what a command with -f has taken from them', () =>
  inNewShell(async (terminal) => {
    await terminal.run('docker compose -f docker-compose.yml up -d --wait --scale node=2');
    expect(await terminal.run('docker compose exec node aethel doctor || true')).toMatch(
      /PROBLEM.*a tokens file, closed reads, closed metrics, TLS, client certificates, an operator/,
    );
  }));

async function inNewShell(run: (terminal: Terminal) => Promise<void>): Promise<void> {
  if (isBroken) throw new Error('an earlier step has failed');
  const { AETHEL_BASE_IMAGE, DOCKER_HOST, DOCKER_CONFIG = path.join(homedir(), '.docker') } = process.env;
  const own = { ...env, AETHEL_TAG: PROJECT, AETHEL_BASE_IMAGE, DOCKER_HOST, DOCKER_CONFIG };
  const terminal = new Terminal('env', { cwd, env: own }, COMMAND_MS);
  isBroken = true;
  try {
    await run(terminal);
    isBroken = false;
  } finally {
    await terminal.close();
    if (isBroken)
      spawnSync('docker', ['compose', '-p', PROJECT, 'logs', '--tail', '15'], { stdio: 'inherit' });
  }
}

async function followGuide(terminal: Terminal, guide: Guide, only?: string): Promise<void> {
  const steps = stepsOf(readFileSync(`docs/how-to/${guide}.md`, 'utf8'));
  for (const [section, ofSection] of Map.groupBy(steps, (step) => step.section)) {
    if (only !== undefined && section !== only) continue;
    process.stderr.write(`${new Date().toISOString().slice(11, 19)} ${guide}.md: ${section}\n`);
    unvisited.delete(section);
    await terminal.run(BEFORE[section] ?? '');
    for (const step of ofSection) await follow(step, terminal);
    await terminal.run(AFTER[section] ?? '');
  }
}

/** Clients keep the files that they got in secure.md, so these must stay valid. */
async function expectCluster(terminal: Terminal, isSecured: boolean): Promise<void> {
  const ports = await terminal.run('for id in $(docker compose ps -q node); do docker port $id 8000; done');
  const addresses = ports.trim().split('\n');
  expect(addresses).toHaveLength(REPLICAS);
  expect(await terminal.run('docker compose exec node printenv AETHEL_API_METRICS')).toBe('token\n');
  const token = (await terminal.run('docker compose exec node aethel token show')).trim();
  if (isSecured)
    await terminal.run(`[ -e ~/stranger.pem ] ||
      docker compose run --rm -T tls tls client stranger --authority /var/lib/aethel > ~/stranger.pem`);
  for (const address of addresses) {
    const plain = new NodeClient(`http://${address}`, null);
    const secure = (tls: SecureContextOptions) => new NodeClient(`https://${address}`, null, tls);
    const client = isSecured ? secure(tlsOf(`${cwd}/.aethel/admin.pem`)) : new NodeClient(plain.url, token);
    await eventually(async () => {
      const { conditions = [], members } = await fetchNodeStatus(client);
      expect(conditions.filter(({ name }) => !PASSING.has(name))).toEqual([]);
      expect(members?.counted).toBe(REPLICAS);
      expect((await client.request('/api/lattice/state/hello')).text).toContain('"value":"world"');
    });
    const read = (from: NodeClient) => from.request('/api/lattice/state/hello');
    await expect(read(plain)).rejects.toThrow(isSecured ? 'speaks TLS' : '(401)');
    if (!isSecured) continue;
    await expect(read(secure(tlsOf()))).rejects.toThrow('requires a client certificate');
    await expect(read(secure(tlsOf(`${home}/stranger.pem`)))).rejects.toThrow('(401)');
  }
  await terminal.run('docker compose exec node aethel put probe written -w all');
}

function tlsOf(certFile?: string): SecureContextOptions {
  const cert = certFile === undefined ? undefined : readFileSync(certFile);
  return { ca: readFileSync(`${cwd}/.aethel/ca.pem`), cert, key: cert };
}

async function eventually(check: () => Promise<void>): Promise<void> {
  const passes = () =>
    check().then(
      () => true,
      () => null,
    );
  if ((await poll(passes, { everyMs: 500, budgetMs: OUTCOME_MS })) === null) await check();
}
