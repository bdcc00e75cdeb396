/** Part of `npm run test:targets`: the copy of a project writes to every kind of host mount, and the host is intact. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, it } from 'node:test';
import { newRunId } from '../../chaos/runner/run-directory.ts';
import { TargetCluster } from '../../chaos/targets/cluster.ts';
import { readDescription } from '../../chaos/targets/target.ts';
import { connectEngine } from '../../chaos/backends/containers/engine.ts';
import { ensureFaultsImage, FAULTS_IMAGE } from '../../chaos/backends/containers/image.ts';
import { docker } from '../secondday/docker.ts';

const engine = await connectEngine();
const scratch = mkdtempSync(path.join(tmpdir(), 'aethel-mounts-'));
const FINGERPRINT = 'tar c --sort=name . | sha256sum';
let original = '';

before(async () => {
  await ensureFaultsImage(engine, console.log, new AbortController().signal);
  original = await onHost(`
    mkdir -p pg/wal site/uploads device
    for file in pg/state pg/wal/log device/state 'a $file' secret; do echo real > "$file"; done
    for directory in pg site; do head -c 700000 /dev/urandom > $directory/large; done
    ln -s pg link; ln -s state pg/current; chown -R 999:999 pg; chmod 700 pg
    ${FINGERPRINT}`);
});
after(async () => {
  await onHost('find . -mindepth 1 -delete');
  rmSync(scratch, { recursive: true, force: true });
});

void it('gives the copy its own data, with the same owners and the same sharing', async () => {
  await withCluster({}, async (cluster) => {
    await cluster.open();
    const [writer, reader] = cluster.nodes;
    const files = '/pg/state /pg/wal/log /file /device/state /uploads/new /missing/new /later/new';
    await writer?.inside(`for file in ${files} /run/secrets/secret; do echo copy >> $file; done`);
    assert.equal(await onHost(FINGERPRINT), original);
    const seen = await reader?.inside(`
      for file in /link/current /log /file /device/state /site/uploads/new /missing/new /site/a/b/new
      do echo $(cat $file); done
      stat -c '%u %a' /link; touch /link/new || echo read-only; ls /var/lib`);
    assert.equal(seen, `${'real copy\n'.repeat(4)}${'copy\n'.repeat(3)}999 700\nread-only`);
  });
});

void it('refuses mounts that together exceed the limit', async () => {
  await withCluster({ 'copy-limit-mib': 1 }, (cluster) =>
    assert.rejects(cluster.open(), /cannot copy .*pg: with its 0.7 MiB.*raise copy-limit-mib/),
  );
});

void it('stops copying when it is interrupted', async () => {
  const interrupt = (line: string): boolean => line.startsWith('copying');
  await withCluster({}, (cluster) => assert.rejects(cluster.open(), { name: 'AbortError' }), interrupt);
});

/** Runs as root in a container, so that the test needs no root. */
function onHost(script: string): Promise<string> {
  const options = ['--rm', '--network=none', `--volume=${scratch}/host:/host`, '--workdir=/host'];
  return docker(['run', ...options, FAULTS_IMAGE, 'sh', '-ec', script]);
}

/** Also checks that nothing of the run is left. */
async function withCluster(
  settings: object,
  use: (cluster: TargetCluster) => Promise<void>,
  interruptsAt: (line: string) => boolean = () => false,
): Promise<void> {
  const [runId, interrupt] = [newRunId(), new AbortController()];
  const cluster = new TargetCluster(engine, await readDescription(writeProject(settings)), {
    runId,
    variables: {},
    hasDisks: false,
    signal: interrupt.signal,
    progress: (line) => {
      if (interruptsAt(line)) interrupt.abort();
    },
    onProject: () => undefined,
    died: () => undefined,
  });
  try {
    await use(cluster);
  } finally {
    assert.deepEqual((await cluster.close()).leftovers, []);
  }
  assert.equal(await docker(['volume', 'ls', '--quiet', '--filter', `name=${runId}`]), '');
}

/** @returns the target's file */
function writeProject(settings: object): string {
  const compose = `
    services:
      writer:
        image: ${FAULTS_IMAGE}
        secrets: [secret]
        volumes:
          - ./host/pg:/pg
          - ./host/site/uploads:/uploads
          - ./host/site/a/b:/later
          - ./host/a $$file:/file
          - ./host/missing:/missing
          - device:/device
      reader:
        image: ${FAULTS_IMAGE}
        user: '999'
        volumes:
          - ./host/site:/site:ro
          - ./host/link:/link:ro
          - ./host/pg/wal/log:/log:ro
          - ./host/a $$file:/file:ro
          - ./host/missing:/missing:ro
          - ./host/device:/device:ro
          - ./host/absent:/var/lib:ro
    secrets: { secret: { file: ./host/secret } }
    volumes: { device: { driver_opts: { type: none, o: bind, device: ${scratch}/host/device } } }`;
  const target = {
    name: 'mounts',
    compose: ['compose.yml'],
    services: { writer: { ports: { http: 80 } }, reader: {} },
    clients: { port: 'http' },
    steady: { http: 'GET /' },
    ...settings,
  };
  writeFileSync(path.join(scratch, 'compose.yml'), compose);
  writeFileSync(path.join(scratch, 'target.yml'), JSON.stringify(target));
  return path.join(scratch, 'target.yml');
}
