/**
 * A disk that neither answers nor fails: a loop device whose image lies on a frozen file system. Only root can make
 * one; elsewhere the test says that it was skipped.
 */
import assert from 'node:assert';
import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { Disk } from '../../chaos/backends/disk.ts';
import type { BashRunner } from '../../chaos/backends/disk.ts';
import { environment, freePort, NodeProcess, until } from '../../test/support/node-process.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';
import { checkCommand, MOUNTS, needs } from '../../chaos/test/support/requirements.ts';

const LOOP_DEVICES = checkCommand('loop devices and ext4', 'losetup --find && mkfs.ext4 -V');

const cleanUps: (() => unknown)[] = [];

afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
});

needs(MOUNTS, LOOP_DEVICES).it(
  'refuses writes, shows what is durable and is not ready, until the disk answers again',
  async () => {
    const node = new NodeProcess();
    cleanUps.push(() => node.close());
    const outer = join(node.directory, 'outer');
    const disk = join(outer, 'disk');
    await mount(outer, 512);
    await mount(disk, 256);
    cleanUps.push(() => node.halt());
    const port = await freePort();
    const url = `http://127.0.0.1:${port}`;
    const ready = () =>
      until(async () => ((await talk(`${url}/ready`)).status === 200 ? true : null), [node]);
    node.start(environment(port, { AETHEL_STATE_DIR: join(disk, 'state') }));
    await ready();
    expect((await talk(keyUrl(url, 'k'), 'PUT', { value: 1 })).status).toBe(201);
    const before = await talk(`${url}/api/lattice/state`);

    const thaw = await freeze(outer);
    const stalled = await talk(keyUrl(url, 'k'), 'PUT', { value: 2 }, {}, 30_000);
    expect([stalled.status, stalled.body['type']]).toEqual([503, 'urn:aethel:problem:storage-failed']);
    const notReady = await talk(`${url}/ready`);
    expect([notReady.status, JSON.stringify(notReady.body)]).toEqual([
      503,
      expect.stringContaining('STALLED'),
    ]);
    expect((await talk(keyUrl(url, 'refused'), 'PUT', { value: 1 })).status).toBe(503);
    expect((await talk(keyUrl(url, 'k'))).body['value']).toBe(1);
    expect((await talk(`${url}/api/lattice/state`)).body).toHaveProperty(
      'merkle_root',
      before.body['merkle_root'],
    );
    expect((await talk(`${url}/api/lattice/log`)).status).toBe(200);

    await thaw();
    await ready();
    expect((await talk(keyUrl(url, 'k'))).body['value']).toBe(2);
    expect((await talk(keyUrl(url, 'refused'), 'PUT', { value: 1 })).status).toBe(201);
  },
  60_000,
);

async function mount(directory: string, megabytes: number): Promise<void> {
  mkdirSync(directory);
  cleanUps.push(() => spawnSync('umount', ['--lazy', directory]));
  const bash: BashRunner = async (script, ...args) =>
    (await promisify(execFile)('bash', ['-ec', script, 'test', ...args])).stdout.trim();
  await Disk.mount(bash, directory, megabytes);
}

/** The shell thaws the disk when its input ends, so also when this process dies. @returns what thaws it */
async function freeze(disk: string): Promise<() => Promise<unknown>> {
  assert(statSync(disk).dev !== statSync(dirname(disk)).dev, "never freeze the machine's own file system");
  const script = 'trap "" PIPE; fsfreeze --freeze "$0" && echo frozen && read line; fsfreeze --unfreeze "$0"';
  const shell = spawn('sh', ['-c', script, disk], { detached: true, stdio: ['pipe', 'pipe', 'inherit'] });
  const ended = once(shell, 'exit');
  const thaw = (): Promise<unknown> => {
    shell.stdin.end();
    return ended;
  };
  cleanUps.push(thaw);
  await once(shell.stdout, 'data');
  return thaw;
}
