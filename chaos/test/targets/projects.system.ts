/**
 * The lab as its users meet it, on real containers. It gets three compose projects that it
 * knows nothing about, and injects every kind of fault.
 */
import { mkdtempSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { Lab } from 'aethel-chaos';
import 'aethel-chaos/jest';
import { FAULTS_IMAGE } from '../../backends/docker/image.ts';
import { docker } from '../support/docker.ts';
import { lab as chaos, scratch } from './lab.ts';

const ETCD = 'chaos/examples/etcd/target.yml';
const QUEUE = 'chaos/test/targets/queue/compose.yml';

it.each([
  ['a web shop and its database', 'chaos/test/targets/shop/compose.yml', 0, /verdict: PASS/],
  [
    'a queue and its workers, over IPv4 and IPv6',
    QUEUE,
    2,
    /`may-restart` allows: worker.*INCONCLUSIVE\n.*needed worker-1, so[^\n]*\n$/s,
  ],
  ['our own compose file', 'docker-compose.yml', 0, /verdict: PASS/],
])('gives a first verdict on %s', async (_name, compose, exitCode, verdict) => {
  const said = await chaos(exitCode, ['run', '--target', await drafted(compose)]);
  expect(said).toMatch(/crash: in effect +yes/);
  expect(said).toMatch(verdict);
});

it('exits with 1 if nobody restarts a service', async () => {
  const said = await chaos(1, ['run', '--target', await drafted(QUEUE), writeScenario({ crash: 'queue' })]);
  expect(said).toMatch(/waiting for the system to recover from fault 0/);
});

it('exits with 3 if an adapter throws in a callback', async () => {
  const target = written('careless.yml', {
    name: 'careless',
    compose: [path.resolve('chaos/test/targets/broken/compose.yml')],
    services: { web: { ports: { http: 8080 } } },
    clients: { port: 'http' },
    module: path.resolve('chaos/test/targets/broken/careless-adapter.ts'),
  });
  const said = await chaos(3, ['run', '--target', target, writeScenario({ kill: 'web', for: '1s' })]);
  expect(said).toMatch(/connection lost/);
  expect(said).not.toMatch(/left behind/);
});

it('injects, proves and lifts the other faults', async () => {
  await using lab = await Lab.target(ETCD).seed(1).start();
  const steps = [
    { stop: 'follower', for: '1s' },
    { loss: 'follower', percent: 30, for: '4s' },
    { latency: 'follower', by: '50ms', for: '4s' },
    { dns: 'follower', for: '1s' },
    { isolate: 'follower', ports: ['peer'], how: 'reset', for: '2s' },
    { isolate: 'follower', how: 'reset', for: '2s' },
  ] as const;
  await lab.run(steps.map((step) => ({ ...step, after: '500ms' })));
  await expect(lab).toPass();
});

it('fills a disk', async () => {
  await using lab = await Lab.compose(QUEUE)
    .use({
      services: { queue: { ports: { redis: 6379 }, disk: '/data' } },
      clients: { port: 'redis' },
      steady: { tcp: 'PING\r\n', until: 'PONG' },
    })
    .prepareFor({ 'disk-full': 'queue' })
    .start();
  await lab.inject({ 'disk-full': 'queue' });
  const { output } = await lab.node('queue').exec(['df', '--output=avail', '/data']);
  expect(output).toMatch(/^ *0$/m);
  await expect(lab).toPass();
});

it('leaves a running project alone, although COMPOSE_PROJECT_NAME names it', async () => {
  const name = path.basename(scratch).toLowerCase();
  const serve =
    "$s = IO::Socket::INET->new(LocalPort => 6379, Listen => 9); while ($c = $s->accept) { <$c>; print $c 'PONG' }";
  const command = ['perl', '-MIO::Socket::INET', '-e', serve.replaceAll('$', '$$$$')];
  const file = written('live.yml', {
    services: { live: { image: FAULTS_IMAGE, init: true, command, expose: [6379] } },
  });
  const compose = (...args: string[]): Promise<string> =>
    docker(['compose', '-p', name, '-f', file, ...args]);
  const life = (): Promise<string> =>
    docker(['inspect', '-f', '{{.Id}} {{.State.StartedAt}}', `${name}-live-1`]);
  try {
    await compose('up', '--detach');
    const before = await life();
    const env = { COMPOSE_PROJECT_NAME: name };
    await chaos(0, ['run', '--target', await drafted(file, env)], env);
    expect(await life()).toBe(before);
  } finally {
    await compose('down', '--timeout', '0');
  }
});

/** @returns the target that `new` writes */
async function drafted(compose: string, env: NodeJS.ProcessEnv = {}): Promise<string> {
  const out = mkdtempSync(path.join(scratch, 'new-'));
  await chaos(0, ['new', compose, '--out', out], env);
  return path.join(out, 'target.yml');
}

function writeScenario(step: object): string {
  return written('scenario.yml', { name: 'one', hypothesis: 'It recovers.', steps: [step] });
}

function written(name: string, content: object): string {
  writeFileSync(path.join(scratch, name), JSON.stringify(content));
  return path.join(scratch, name);
}
