/**
 * Imitates the boundary between a desktop and the virtual machine of its Docker engine. ./virtual-machine.sh starts
 * this program twice: as `guest` in the network of the engine, and as `host` in the network of the user.
 *
 * @see https://github.com/docker/for-mac/issues/5445 for ports that are reported late
 * @see https://github.com/abiosoft/colima/issues/1424 for ports that are forwarded late
 */
import { readFileSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import net from 'node:net';
import path from 'node:path';
import type { Duplex } from 'node:stream';
import { json } from 'node:stream/consumers';
import type { ContainerInspection } from '../../../chaos/backends/docker/engine.ts';

const ENGINE_SOCKET = '/run/docker.sock';
/** For this long after the start of a container, the engine reports no host port for it. */
const REPORT_DELAY_MS = 1_500;
/** A port appears on the user's loopback this long after the engine has opened it. */
const FORWARD_DELAY_MS = 3_000;
const SCAN_INTERVAL_MS = 100;
const INSPECT_PATH = /\/containers\/[^/]+\/json(\?|$)/;
/** A row of /proc/net/tcp in the state LISTEN, with its local port in hexadecimal. */
const LISTENING_SOCKET = /^ *\d+: \w+:(\w+) \w+:0000 0A /gm;

const [side, directory = ''] = process.argv.slice(2);
const portsSocket = path.join(directory, 'ports.sock');

if (side === 'guest') {
  serveEngineApi();
  serveForwardedPorts();
} else {
  forwardPorts();
  serveDecoy();
}

/** Passes the engine's API on unchanged, except for the ports of containers that have just started. */
function serveEngineApi(): void {
  const server = http.createServer({ requestTimeout: 0 }, (request, response) => {
    const { method, url = '', headers } = request;
    const upstream = http.request({ socketPath: ENGINE_SOCKET, method, path: url, headers, agent: false });
    upstream.on('error', () => response.destroy());
    upstream.on('response', (received) => {
      if (received.statusCode === 200 && INSPECT_PATH.test(url)) {
        void sendWithoutNewPorts(received, response);
        return;
      }
      response.writeHead(received.statusCode ?? 500, received.headers).flushHeaders();
      received.pipe(response);
    });
    response.on('close', () => upstream.destroy());
    request.pipe(upstream);
  });

  // The body of an upgrade request must pass as it is, so such connections bypass the HTTP parser.
  const front = net.createServer({ allowHalfOpen: true }, (socket) => {
    socket.on('error', () => undefined);
    socket.once('data', (head: Buffer) => {
      socket.pause().unshift(head);
      if (/^upgrade:/im.test(head.toString('latin1'))) {
        join(socket, net.connect({ path: ENGINE_SOCKET, allowHalfOpen: true }));
        return;
      }
      server.emit('connection', socket);
      socket.resume();
    });
  });
  server.prependListener('request', (_request, response) => {
    response.shouldKeepAlive = false;
  });
  front.listen(path.join(directory, 'api.sock'));
}

async function sendWithoutNewPorts(
  received: http.IncomingMessage,
  response: http.ServerResponse,
): Promise<void> {
  const inspection = (await json(received).catch(() => null)) as ContainerInspection | null;
  if (inspection === null) {
    response.destroy();
    return;
  }

  const ports = inspection.NetworkSettings.Ports ?? {};
  const ageMs = Date.now() - Date.parse(inspection.State.StartedAt);
  if (ageMs < REPORT_DELAY_MS) for (const port of Object.keys(ports)) ports[port] &&= [];
  response.setHeader('content-type', 'application/json').end(JSON.stringify(inspection));
}

/** Each connection begins with the number of the port that it is meant for, in two bytes. */
function serveForwardedPorts(): void {
  const server = net.createServer({ allowHalfOpen: true }, (socket) => {
    socket.once('readable', () => {
      const port = (socket.read(2) as Buffer | null)?.readUInt16BE();
      if (port !== undefined) join(socket, net.connect({ host: '127.0.0.1', port, allowHalfOpen: true }));
    });
  });
  server.listen(portsSocket);
}

/** Opens the listening ports of the engine's network on this loopback. Process 1 is in the engine's network. */
function forwardPorts(): void {
  const forwarders = new Map<number, net.Server>();
  setInterval(() => {
    const rows = readFileSync('/proc/1/net/tcp', 'utf8').matchAll(LISTENING_SOCKET);
    const ports = new Set(Array.from(rows, ([, port = '']) => Number.parseInt(port, 16)));
    for (const port of ports) if (!forwarders.has(port)) forwarders.set(port, createForwarder(port));
    for (const [port, forwarder] of forwarders) {
      if (ports.has(port)) continue;
      forwarder.close();
      forwarders.delete(port);
    }
  }, SCAN_INTERVAL_MS);
}

function createForwarder(port: number): net.Server {
  const server = net.createServer({ allowHalfOpen: true }, (socket) => {
    const guest = net.connect({ path: portsSocket, allowHalfOpen: true });
    guest.write(Uint8Array.of(port >> 8, port & 0xff));
    join(socket, guest);
  });
  const timer = setTimeout(() => server.listen(port, '127.0.0.1'), FORWARD_DELAY_MS);
  return server.on('error', () => undefined).on('close', () => clearTimeout(timer));
}

/** Stands at the usual socket, where a user may have a second engine that the lab must not touch. */
function serveDecoy(): void {
  const server = net.createServer((socket) => {
    writeFileSync('/run/wrong-engine-used', '');
    socket.destroy();
  });
  server.listen(path.join(directory, 'decoy.sock'));
}

function join(first: Duplex, second: Duplex): void {
  first.on('error', () => second.destroy()).pipe(second);
  second.on('error', () => first.destroy()).pipe(first);
}
