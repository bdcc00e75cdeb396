/** The copy of a project writes to every kind of host mount, and the host is intact. */
import { readlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { Lab } from 'aethel-chaos';
import type { LabBuilder } from 'aethel-chaos';
import { connectEngine } from '../../backends/docker/engine.ts';
import { ensureFaultsImage, FAULTS_IMAGE } from '../../backends/docker/image.ts';
import { docker } from '../support/docker.ts';
import { newDirectory } from '../support/directory.ts';

const scratch = newDirectory();
const FINGERPRINT = 'tar c --sort=name . | sha256sum';
let original = '';

beforeAll(async () => {
  await ensureFaultsImage(await connectEngine(), console.log, undefined);
  original = await onHost(`
    mkdir -p pg/wal site/uploads device
    for file in pg/state pg/wal/log device/state 'a $file' secret; do echo real > "$file"; done
    for directory in pg site; do head -c 700000 /dev/urandom > $directory/large; done
    ln -s pg link; ln -s state pg/current; chown -R 999:999 pg; chmod 700 pg
    ${FINGERPRINT}`);
});
afterAll(() => onHost('find . -mindepth 1 -delete'));
afterEach(async () => {
  const runId = readlinkSync(path.join(scratch, 'latest')).replace('test-', '');
  expect(await docker(['volume', 'ls', '--quiet', '--filter', `name=${runId}`])).toBe('');
});

it('gives the copy its own data, with the same owners and the same sharing', async () => {
  await using lab = await project().start();
  const files = '/pg/state /pg/wal/log /file /device/state /uploads/new /missing/new /later/new';
  await lab
    .node('writer')
    .exec(['sh', '-c', `for file in ${files} /run/secrets/secret; do echo copy >> $file; done`]);
  expect(await onHost(FINGERPRINT)).toBe(original);
  const look = `
    for file in /link/current /log /file /device/state /site/uploads/new /missing/new /site/a/b/new
    do echo $(cat $file); done
    stat -c '%u %a' /link; touch /link/new 2>/dev/null || echo read-only; ls /var/lib`;
  const { output } = await lab.node('reader').exec(['sh', '-c', look]);
  expect(output).toBe(`${'real copy\n'.repeat(4)}${'copy\n'.repeat(3)}999 700\nread-only\n`);
});

it('refuses mounts that together exceed the limit', async () => {
  await expect(project({ 'copy-limit-mib': 1 }).start()).rejects.toThrow(
    /cannot copy .*pg: its 0.7 MiB.*raise `copy-limit-mib`/,
  );
});

it('stops copying when it is interrupted', async () => {
  const interrupt = new AbortController();
  const lines = [] as string[];
  const progress = (line: string): void => {
    lines.push(line);
    if (line.startsWith('copying')) interrupt.abort();
  };
  await expect(project().start({ signal: interrupt.signal, progress })).rejects.toMatchObject({
    name: 'AbortError',
  });
  expect(lines).not.toContain('building and starting the project');
});

/** Runs as root in a container, so that the test needs no root. */
function onHost(script: string): Promise<string> {
  const options = ['--rm', '--network=none', `--volume=${scratch}/host:/host`, '--workdir=/host'];
  return docker(['run', ...options, FAULTS_IMAGE, 'sh', '-ec', script]);
}

function project(settings: object = {}): LabBuilder {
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
    services: { writer: { ports: { http: 80 }, ready: { command: ['true'] } }, reader: {} },
    clients: { port: 'http' },
    steady: { command: ['true'] },
    ...settings,
  };
  writeFileSync(path.join(scratch, 'compose.yml'), compose);
  writeFileSync(path.join(scratch, 'target.yml'), JSON.stringify(target));
  return Lab.target(path.join(scratch, 'target.yml')).resultsIn(scratch);
}
