/**
 * Makes TCP ports of a container available on the lab's loopback, where the engine does not do so. All connections
 * share one stream of the engine's API, which works wherever the engine is. HTTP/2 multiplexes them, and
 * ./tunnel-server.cjs connects each one to its port.
 */
import { on, once } from 'node:events';
import { readFileSync } from 'node:fs';
import http2 from 'node:http2';
import net from 'node:net';
import type { Readable, Writable } from 'node:stream';
import type { Endpoint } from '../../core/cluster.ts';

/** The standard input and output of a process that runs `node` with `getTunnelServerArguments()`. */
export interface ServerStreams {
  readonly input: Writable;
  readonly output: Readable;
}

/** The memory in MB that one session may use for the data of all its connections. Node's default is 10. */
const SESSION_MEMORY_MB = 1_000;

/** Connections that may wait to be accepted. With Node's default of 511, a burst from a load test was reset. */
const BACKLOG = 4_096;

export function getTunnelServerArguments(): readonly string[] {
  // Threads count for the process limit of a side container.
  return [
    '--v8-pool-size=1',
    '--eval',
    readFileSync(new URL('./tunnel-server.cjs', import.meta.url), 'utf8'),
  ];
}

/**
 * Like the engine's own proxy for published ports, a tunnel accepts a connection even if nobody listens at its
 * destination, and then resets it.
 */
export class Tunnel {
  readonly #startServer: () => Promise<ServerStreams>;
  readonly #listenersByPort = new Map<number, net.Server>();
  readonly #sockets = new Set<net.Socket>();
  #session: Promise<http2.ClientHttp2Session> | null = null;

  /** @param startServer is called for the first connection, and again if the server has ended */
  constructor(startServer: () => Promise<ServerStreams>) {
    this.#startServer = startServer;
  }

  /** Opens a local port that leads to this destination, as the server sees it. */
  async forward(destination: Endpoint): Promise<void> {
    const listener = net.createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
      this.#relay(socket, destination).catch(() => reset(socket));
    });
    this.#listenersByPort.set(destination.port, listener);
    await once(listener.listen(0, '127.0.0.1', BACKLOG), 'listening');
  }

  /** @param port of a destination. @returns the local end, or undefined if that port is not forwarded */
  findEndpoint(port: number): Endpoint | undefined {
    const address = this.#listenersByPort.get(port)?.address() as net.AddressInfo | null | undefined;
    return address ? { host: address.address, port: address.port } : undefined;
  }

  /** Closes the local ports, and resets the connections that are still open. */
  close(): void {
    for (const listener of this.#listenersByPort.values()) listener.close();
    for (const socket of this.#sockets) reset(socket);
    this.#session?.then((session) => session.destroy()).catch(() => undefined);
  }

  async #relay(socket: net.Socket, { host, port }: Endpoint): Promise<void> {
    this.#sockets.add(socket);
    socket.on('error', () => undefined).on('close', () => this.#sockets.delete(socket));

    this.#session ??= this.#openSession();
    const session = await this.#session;
    if (socket.destroyed) return;

    const stream = session.request({ ':method': 'CONNECT', ':authority': `${host}:${port}` });
    socket.on('error', (error) => stream.destroy(error));
    stream.on('error', () => reset(socket));
    // Node also ends the data of a stream whose session is lost. That must not look like a complete response.
    stream.on('end', () => (stream.rstCode ? reset(socket) : socket.end()));
    stream.on('close', () => {
      if (stream.rstCode || !stream.readableEnded) reset(socket);
    });
    socket.pipe(stream).pipe(socket, { end: false });
  }

  async #openSession(): Promise<http2.ClientHttp2Session> {
    try {
      const transport = await toSocket(await this.#startServer());
      const session = http2.connect('http://tunnel', {
        createConnection: () => transport,
        maxSessionMemory: SESSION_MEMORY_MB,
      });
      return session.on('error', () => undefined).on('close', () => (this.#session = null));
    } catch (error) {
      this.#session = null;
      throw error;
    }
  }
}

/**
 * Connects the streams to a real socket. Node's HTTP/2 also accepts other streams, but then fails an internal assertion
 * if they close during a write.
 */
async function toSocket({ input, output }: ServerStreams): Promise<net.Socket> {
  const listener = net.createServer({ noDelay: true });
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  const connections = on(listener, 'connection') as AsyncIterable<[net.Socket]>;
  try {
    const { port } = listener.address() as net.AddressInfo;
    const near = net.connect({ host: '127.0.0.1', port, noDelay: true });
    await once(near, 'connect');

    for await (const [far] of connections) {
      // Another program on this machine may have connected first.
      if (far.remotePort !== near.localPort) {
        far.destroy();
        continue;
      }
      input.on('error', () => far.destroy());
      output.on('close', () => far.destroy());
      far.on('error', () => undefined).on('close', () => input.destroy());
      output.pipe(far).pipe(input);
      break;
    }
    return near;
  } finally {
    listener.close();
  }
}

/** A socket that has already sent its end cannot be reset any more. */
function reset(socket: net.Socket): void {
  if (socket.writableEnded) socket.destroy();
  else if (!socket.destroyed) socket.resetAndDestroy();
}
