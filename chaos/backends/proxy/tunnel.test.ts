import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import net from 'node:net';
import { buffer, text } from 'node:stream/consumers';
import { poll } from '../../core/util/poll.ts';
import { getTunnelServerArguments, Tunnel } from './tunnel.ts';

let tunnel: Tunnel;
let tunnelServers: ChildProcess[];
let destination: net.Server;

beforeEach(() => {
  tunnelServers = [];
  tunnel = new Tunnel(async () => {
    const server = spawn(process.execPath, getTunnelServerArguments(), {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    tunnelServers.push(server);
    return { input: server.stdin, output: server.stdout };
  });
});

afterEach(() => {
  tunnel.close();
  destination.close();
  for (const server of tunnelServers) server.kill();
});

/** Starts the destination, and forwards its port. @returns a function that connects through the tunnel */
async function forwardTo(onConnection: (socket: net.Socket) => void): Promise<() => net.Socket> {
  destination = net.createServer({ allowHalfOpen: true }, (socket) =>
    onConnection(socket.on('error', () => {})),
  );
  await once(destination.listen(0, '127.0.0.1'), 'listening');
  const { port } = destination.address() as net.AddressInfo;
  await tunnel.forward({ host: '127.0.0.1', port });
  const localPort = tunnel.findEndpoint(port)?.port ?? 0;
  return () => net.connect({ host: '127.0.0.1', port: localPort, allowHalfOpen: true });
}

async function until(isMet: () => boolean): Promise<void> {
  expect(await poll(async () => isMet() || null, { everyMs: 5, budgetMs: 20_000 })).toBe(true);
}

const echo = (socket: net.Socket): void => {
  socket.pipe(socket);
};

it('carries many connections at once through one server, with their half-closes', async () => {
  const connect = await forwardTo(echo);
  const messages = Array.from({ length: 120 }, (_, i) => randomBytes(i === 0 ? 3_000_000 : 1_000));

  const responses = await Promise.all(messages.map((message) => buffer(connect().end(message))));

  expect(responses.filter((response, i) => !messages[i]?.equals(response))).toEqual([]);
  expect(tunnelServers).toHaveLength(1);
});

it('delivers the whole response of a server that speaks first and closes', async () => {
  const response = randomBytes(1_000_000);
  const connect = await forwardTo((socket) => socket.end(response));

  expect(response.equals(await buffer(connect()))).toBe(true);
});

it('resets the connection if nobody listens at the destination', async () => {
  const connect = await forwardTo(echo);
  await once(destination.close(), 'close');

  await expect(text(connect())).rejects.toMatchObject({ code: 'ECONNRESET' });
});

it('passes a reset on in both directions', async () => {
  const accepted: net.Socket[] = [];
  const connect = await forwardTo((socket) => accepted.push(socket) && socket.write('hello'));
  const first = connect();
  await once(first, 'data');
  const second = connect();
  await once(second, 'data');

  accepted[0]?.resetAndDestroy();
  expect(await once(first, 'error')).toMatchObject([{ code: 'ECONNRESET' }]);
  second.resetAndDestroy();
  expect(await once(accepted[1]?.resume() ?? second, 'error')).toMatchObject([{ code: 'ECONNRESET' }]);
});

it('resets its connections when the server dies, and starts another server for the next one', async () => {
  const connect = await forwardTo(echo);
  const socket = connect();
  socket.write('before');
  await once(socket, 'data');

  tunnelServers[0]?.kill('SIGKILL');

  expect(await once(socket, 'error')).toMatchObject([{ code: 'ECONNRESET' }]);
  expect(await text(connect().end('after'))).toBe('after');
});

it('keeps other connections when a request and its reset reach the server together', async () => {
  const connect = await forwardTo(echo);
  const kept = connect();
  kept.write('before');
  await once(kept, 'data');
  const [server] = tunnelServers;

  // While its input is corked, the server receives nothing, and then everything in one read.
  server?.stdin?.cork();
  const dropped = connect().on('error', () => {});
  await once(dropped, 'connect');
  await until(() => (server?.stdin?.writableLength ?? 0) > 0);
  const requestBytes = server?.stdin?.writableLength ?? 0;
  dropped.resetAndDestroy();
  await until(() => (server?.stdin?.writableLength ?? 0) > requestBytes);
  server?.stdin?.uncork();

  expect(await text(kept.end('after'))).toBe('after');
  expect(tunnelServers).toHaveLength(1);
});

it('refuses connections after it was closed', async () => {
  const connect = await forwardTo(echo);

  tunnel.close();

  await expect(text(connect())).rejects.toMatchObject({ code: 'ECONNREFUSED' });
});
