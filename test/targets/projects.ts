/**
 * `npm run test:targets`: the lab as its users meet it, on real containers. It gets three compose projects that it
 * knows nothing about, injects every kind of fault, and must notice planted defects. Needs a Docker engine, and root
 * for disks.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { it } from 'node:test';
import { FAULTS_IMAGE } from '../../chaos/backends/containers/image.ts';
import { docker } from '../secondday/docker.ts';
import { lab, scratch } from './lab.ts';
import './lattice.ts';

const ETCD = 'targets/etcd/target.yml';

for (const [name, compose] of [
  ['a web shop and its database', 'test/targets/shop/compose.yml'],
  ['a queue and its workers, over IPv4 and IPv6', 'test/targets/queue/compose.yml'],
  ['our own compose file', 'docker-compose.yml'],
] as const)
  void it(`gives a first verdict on ${name}`, async () => {
    assert.match(
      await lab(0, ['run', '--target', await drafted(compose)]),
      /crash: in effect +yes.*verdict: PASS/s,
    );
  });

void it('fails a service that nobody restarts', async () => {
  const experiment = written('{ crash: queue }');
  const said = await lab(1, ['run', '--target', await drafted('test/targets/queue/compose.yml'), experiment]);
  assert.match(said, /waiting for the recovery from fault 0/);
});

void it('injects, proves and lifts the other faults', async () => {
  assert.match(
    await lab(0, ['run', '--target', ETCD, 'test/targets/faults.yml']),
    /fault 5, partition: gone +yes/,
  );
});

void it('fills a disk', async () => {
  const target = await drafted('test/targets/queue/compose.yml');
  writeFileSync(target, readFileSync(target, 'utf8').replace('  queue:\n', '  queue:\n    disk: /data\n'));
  assert.match(
    await lab(0, ['run', '--target', target, written('{ disk-full: queue, for: 1s }')]),
    / 0 bytes free/,
  );
});

void it('notices a stale cache, a lying adapter, and faults that miss', async () => {
  assert.equal((await lab(0, ['mutants', '--target', ETCD])).match(/ right /g)?.length, 5);
});

void it('leaves a running project alone, although COMPOSE_PROJECT_NAME names it', async () => {
  const name = path.basename(scratch).toLowerCase();
  const file = path.join(scratch, 'live.yml');
  const serve =
    "$s = IO::Socket::INET->new(LocalPort => 6379, Listen => 9); while ($c = $s->accept) { <$c>; print $c 'PONG' }";
  const command = ['perl', '-MIO::Socket::INET', '-e', serve.replaceAll('$', '$$$$')];
  writeFileSync(
    file,
    JSON.stringify({ services: { live: { image: FAULTS_IMAGE, init: true, command, expose: [6379] } } }),
  );
  const compose = (...args: string[]): Promise<string> =>
    docker(['compose', '-p', name, '-f', file, ...args]);
  const life = (): Promise<string> =>
    docker(['inspect', '-f', '{{.Id}} {{.State.StartedAt}}', `${name}-live-1`]);
  try {
    await compose('up', '--detach');
    const before = await life();
    await lab(0, ['run', '--target', await drafted(file)], { COMPOSE_PROJECT_NAME: name });
    assert.equal(await life(), before);
  } finally {
    await compose('down', '--timeout', '0');
  }
});

/** @returns the target that `new` writes */
async function drafted(compose: string): Promise<string> {
  const out = mkdtempSync(path.join(scratch, 'new-'));
  await lab(0, ['new', compose, '--out', out]);
  return path.join(out, 'target.yml');
}

function written(step: string): string {
  const file = path.join(scratch, 'experiment.yml');
  writeFileSync(file, `name: one\nhypothesis: It recovers.\nsteps: [${step}]\n`);
  return file;
}
