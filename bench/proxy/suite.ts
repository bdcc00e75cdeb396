/** What the lab's proxy adds to a round trip, beside a direct connection and HAProxy. All three take turns. */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { NODE_FLAGS, RemoteProxy } from '../../chaos/backends/proxy/remote-proxy.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import { UsageError } from '../../chaos/core/util/usage-error.ts';
import { freePorts } from '../../gate/cluster/processes/free-ports.ts';
import { median } from '../suite.ts';
import type { Context, Row, Suite } from '../suite.ts';

const PROGRAM = fileURLToPath(new URL('../../chaos/backends/proxy/proxy-program.ts', import.meta.url));
const ECHO =
  "net.createServer({ noDelay: true }, (one) => one.on('error', () => {}).pipe(one)).listen(+process.argv[1])";
const TRIPS = 10_000;
const BULK_MB = 100;

export const proxy: Suite<object> = {
  name: 'proxy',
  description: "the lab's proxy of links, beside a direct connection and HAProxy",
  options: [],
  run,
};

async function run(_options: object, { sandbox, signal, progress }: Context): Promise<readonly Row[]> {
  const [direct = 0, ours = 0, theirs = 0] = await freePorts(3);
  const config = path.join(sandbox.newDirectory('haproxy'), 'haproxy.cfg');
  writeFileSync(config, `listen echo\n bind 127.0.0.1:${theirs}\n server echo 127.0.0.1:${direct}\n`);
  const program = spawn(process.execPath, [...NODE_FLAGS, PROGRAM]);
  const others = [spawn(process.execPath, ['-e', ECHO, String(direct)]), spawn('haproxy', ['-f', config])];
  const children: readonly ChildProcess[] = [program, ...others].map((one) =>
    one.on('error', () => undefined),
  );
  try {
    const route = { id: '', port: direct, listen: ours, sources: [], condition: {} };
    await new RemoteProxy(program.stdin, program.stdout).set('', [route]);
    const ways: { readonly socket: net.Socket; readonly times: number[] }[] = [];
    for (const port of [direct, ours, theirs]) ways.push({ socket: await dial(port, signal), times: [] });
    progress(`${TRIPS} round trips each`);
    for (let trip = 0; trip < TRIPS; trip += 1)
      for (const { socket, times } of ways) times.push(await echo(socket, 100, signal));
    for (let sent = 0; sent < BULK_MB; sent += 1)
      for (const { socket } of ways) await echo(socket, 1e6, signal);
    const [base = 0, ourMs = 0, theirMs = 0] = ways.map(({ times }) => median(times));
    const beside = (value: number, other: number) => ({
      value,
      reference: { name: 'HAProxy', value: other, ratio: value / other },
    });
    const [ourMb = 0, , theirMb = 0] = children.map(peakMbOf);
    return [
      { name: 'round trip, direct, p50', unit: 'ms', value: base },
      { name: '… through the proxy', unit: 'ms', ...beside(ourMs, theirMs) },
      { name: '… added', unit: 'ms', value: ourMs - base, threshold: { atMost: 0.5 } },
      {
        name: `peak memory after ${BULK_MB} MB each way`,
        unit: 'MB',
        value: ourMb,
        threshold: { atMost: 100 },
      },
      { name: '… beside HAProxy', unit: 'MB', ...beside(ourMb, theirMb) },
    ];
  } finally {
    for (const child of children) child.kill('SIGKILL');
  }
}

async function dial(port: number, signal: AbortSignal): Promise<net.Socket> {
  const attempt = (): Promise<net.Socket | null> => {
    const socket = net.connect({ host: '127.0.0.1', port, noDelay: true }).on('error', () => undefined);
    return once(socket, 'connect').then(
      () => socket,
      () => null,
    );
  };
  const socket = await poll(attempt, { everyMs: 50, budgetMs: 10_000, signal });
  if (socket === null) throw new UsageError('a proxy did not start; is haproxy installed?');
  return socket;
}

/** @returns how long it took until all bytes were back, in ms */
async function echo(socket: net.Socket, bytes: number, signal: AbortSignal): Promise<number> {
  const startedAt = performance.now();
  socket.write(Buffer.alloc(bytes));
  for (let left = bytes; left > 0; left -= (socket.read() as Buffer | null)?.length ?? 0)
    await once(socket, 'readable', { signal });
  return performance.now() - startedAt;
}

function peakMbOf({ pid }: ChildProcess): number {
  return (Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) * 1_024) / 1e6;
}
