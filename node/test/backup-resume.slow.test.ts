/** A backup through a connection that breaks: it goes on, and the file has the state at its end. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { join } from 'node:path';
import { verifyBackup } from '../backup/backup-file.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { startedNode, until, type NodeProcess, type StartedNode } from '../../test/support/node-process.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';

const MAIN = process.env['BUILT_NODE'] ?? '';
const BUDGET_MS = 120_000;
const KEYS = 400;
const VALUE_BYTES = 5_000;
const STATE_BYTES = KEYS * VALUE_BYTES;
const nodes: NodeProcess[] = [];
const commands: ChildProcess[] = [];
const sockets: Socket[] = [];
let started: StartedNode;

/** After how many bytes a connection breaks, or passes no more. Each happens once, in this order. */
let faults: { readonly afterBytes: number; readonly act: 'break' | 'hang' }[] = [];
/** bytes that each connection has passed to the command */
let passed: number[] = [];
const proxy = createServer((near) => {
  const { afterBytes, act } = faults[0] ?? { afterBytes: Infinity, act: 'hang' };
  const number = passed.push(0) - 1;
  const far = connect(Number(new URL(started.url).port), '127.0.0.1');
  sockets.push(near, far);
  near.on('error', () => undefined).on('close', () => far.destroy());
  far
    .on('error', () => undefined)
    .on('close', () => (passed[number] !== afterBytes || act === 'break') && near.end());
  near.pipe(far);
  far.on('data', (chunk: Buffer) => {
    const piece = chunk.subarray(0, afterBytes - (passed[number] ?? 0));
    passed[number] = (passed[number] ?? 0) + piece.length;
    near.write(piece);
    if (passed[number] !== afterBytes) return;
    faults.shift();
    far.destroy();
  });
});

beforeAll(async () => {
  started = await startedNode(nodes);
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  for (let from = 0; from < KEYS; from += 100) {
    const entries = Array.from({ length: 100 }, (_, i) => ({
      key: `k${from + i}`,
      value: 'x'.repeat(VALUE_BYTES),
    }));
    expect((await talk(`${started.url}/api/lattice/state`, 'POST', { entries })).status).toBe(200);
  }
}, BUDGET_MS);

afterAll(async () => {
  for (const command of commands) command.kill('SIGKILL');
  for (const socket of sockets) socket.destroy();
  proxy.close();
  await Promise.all(nodes.splice(0).map((node) => node.close()));
});

it(
  'goes on after each broken connection, and fetches few records twice',
  async () => {
    const file = join(newDirectory(), 'backup');
    const cut = { afterBytes: 0.4 * STATE_BYTES, act: 'break' } as const;
    [faults, passed] = [[cut, cut], []];
    expect(await backup(file).ended).toBe(0);
    await expectWhole(file);
    expect(faults).toEqual([]);
    expect(passed.at(-1)).toBeLessThan(0.75 * STATE_BYTES);
  },
  BUDGET_MS,
);

it(
  'goes on after the command was killed and the node has started again, with what has changed meanwhile',
  async () => {
    const file = await interrupted();
    for (const key of ['k0', 'k2']) await talk(keyUrl(started.url, key), 'DELETE');
    await talk(keyUrl(started.url, 'k1'), 'PUT', { value: 'changed' });
    await started.node.halt();
    started.node.start(started.env);
    const isReady = async (): Promise<true | null> =>
      (await talk(`${started.url}/ready`)).status === 200 ? true : null;
    await until(isReady, nodes, BUDGET_MS);
    await talk(keyUrl(started.url, 'new'), 'PUT', { value: 1 });
    expect(await backup(file).ended).toBe(0);
    await expectWhole(file);
    expect(passed.at(-1)).toBeLessThan(0.5 * STATE_BYTES);
  },
  2 * BUDGET_MS,
);

it(
  'begins again when what it had received is damaged',
  async () => {
    const file = await interrupted();
    const part = join(`${file}.part`, '0');
    const bytes = readFileSync(part);
    bytes.write('y', bytes.indexOf('xxxxxxxx'));
    writeFileSync(part, bytes);
    expect(await backup(file).ended).toBe(0);
    await expectWhole(file);
    expect(passed.at(-1)).toBeGreaterThan(0.95 * STATE_BYTES);
  },
  BUDGET_MS,
);

/** @returns the name of a backup whose command was killed after more than two thirds */
async function interrupted(): Promise<string> {
  const file = join(newDirectory(), 'backup');
  faults = [{ afterBytes: 0.75 * STATE_BYTES, act: 'hang' }];
  const { command, ended } = backup(file);
  const bytes = (): number => statSync(join(`${file}.part`, '0'), { throwIfNoEntry: false })?.size ?? 0;
  await until(async () => (bytes() > 0.7 * STATE_BYTES ? true : null), nodes, BUDGET_MS);
  command.kill('SIGKILL');
  await ended;
  expect(existsSync(file)).toBe(false);
  return file;
}

function backup(file: string): { readonly command: ChildProcess; readonly ended: Promise<unknown> } {
  const at = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const command = spawn(process.execPath, [MAIN, 'backup', file, '--at', at], { env: {}, stdio: 'ignore' });
  commands.push(command);
  return { command, ended: once(command, 'exit').then(([code]: unknown[]) => code) };
}

async function expectWhole(file: string): Promise<void> {
  const { note } = await verifyBackup(file);
  expect(note.size).toBe((await talk(`${started.url}/api/lattice/state`)).body['state_size']);
  expect(existsSync(`${file}.part`)).toBe(false);
}
