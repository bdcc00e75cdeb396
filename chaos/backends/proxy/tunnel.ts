/**
 * Makes TCP ports of a container available on the loopback interface of this machine. This is needed if Docker cannot
 * publish the ports here, for example because the Docker engine runs on another host.
 *
 * A tunnel server (./tunnel-server.cjs) runs in the container's network namespace. Docker's API gives access to the
 * standard input and output of that process. This file runs one HTTP/2 session over those two streams. Each local
 * connection becomes an HTTP/2 stream, which the tunnel server connects to the destination port.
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

/** The memory in MB that one HTTP/2 session may use for the data of all its connections. Node's default is 10. */
const SESSION_MEMORY_MB = 1_000;

/** How many connections may wait to be accepted. With Node's default of 511, a burst from a load test causes resets. */
const LISTEN_BACKLOG = 4_096;

/** Returns the arguments with which `node` runs the tunnel server. */
export function getTunnelServerArguments(): readonly string[] {
  const serverSource = readFileSync(new URL('./tunnel-server.cjs', import.meta.url), 'utf8');
  // V8 gets only one worker thread, because threads count towards the process limit of the container.
  return ['--v8-pool-size=1', '--eval', serverSource];
}

/**
 * Forwards local ports through one tunnel server. Like the engine's own proxy for published ports, a tunnel accepts a
 * connection even if nothing listens at the destination, and then resets the connection.
 */
export class Tunnel {
  readonly #startServer: () => Promise<ServerStreams>;
  readonly #listenersByDestinationPort = new Map<number, net.Server>();
  readonly #openSockets = new Set<net.Socket>();
  /** The HTTP/2 session with the tunnel server, or null if the next connection must start a server. */
  #sessionPromise: Promise<http2.ClientHttp2Session> | null = null;

  /**
   * Creates a tunnel that does not forward any port yet.
   *
   * @param startServer Starts the tunnel server. It is called for the first connection, and again if the server has
   *   ended.
   */
  constructor(startServer: () => Promise<ServerStreams>) {
    this.#startServer = startServer;
  }

  /** Opens a local port whose connections are forwarded to `destination`, an address in the tunnel server's network. */
  async forward(destination: Endpoint): Promise<void> {
    const listener = net.createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
      this.#relayConnection(socket, destination).catch(() => resetSocket(socket));
    });
    this.#listenersByDestinationPort.set(destination.port, listener);

    listener.listen(0, '127.0.0.1', LISTEN_BACKLOG);
    await once(listener, 'listening');
  }

  /** Returns the local address that leads to a destination port, or undefined if that port is not forwarded. */
  findEndpoint(destinationPort: number): Endpoint | undefined {
    const listener = this.#listenersByDestinationPort.get(destinationPort);
    const address = listener?.address() as net.AddressInfo | null | undefined;
    return address ? { host: address.address, port: address.port } : undefined;
  }

  /** Closes the local ports, and resets the connections that are still open. */
  close(): void {
    for (const listener of this.#listenersByDestinationPort.values()) listener.close();
    for (const socket of this.#openSockets) resetSocket(socket);
    this.#sessionPromise?.then((session) => session.destroy()).catch(() => undefined);
  }

  /** Forwards one local connection through a new HTTP/2 stream. */
  async #relayConnection(socket: net.Socket, { host, port }: Endpoint): Promise<void> {
    this.#openSockets.add(socket);
    // Without a handler, an error that occurs while the session is opening would crash the process.
    socket.on('error', () => undefined);
    socket.on('close', () => this.#openSockets.delete(socket));

    this.#sessionPromise ??= this.#openSession();
    const session = await this.#sessionPromise;
    if (socket.destroyed) return;

    const stream = session.request({ ':method': 'CONNECT', ':authority': `${host}:${port}` });
    // `rstCode` is the error code with which the stream was reset. It is 0 or undefined if there was no error.
    const wasStreamReset = (): boolean => Boolean(stream.rstCode);
    socket.on('error', (error) => stream.destroy(error));
    stream.on('error', () => resetSocket(socket));
    stream.on('end', () => {
      // Node also emits this event if the session is lost. The client must not mistake that for a complete response.
      if (wasStreamReset()) resetSocket(socket);
      else socket.end();
    });
    stream.on('close', () => {
      if (wasStreamReset() || !stream.readableEnded) resetSocket(socket);
    });

    socket.pipe(stream);
    // The handler for `end` above decides whether the socket is ended or reset, so `pipe` must not end it.
    stream.pipe(socket, { end: false });
  }

  async #openSession(): Promise<http2.ClientHttp2Session> {
    try {
      const serverStreams = await this.#startServer();
      const transport = await bridgeToSocket(serverStreams);
      const session = http2.connect('http://tunnel', {
        createConnection: () => transport,
        maxSessionMemory: SESSION_MEMORY_MB,
      });

      // The streams of a failed session report the error themselves, so it can be ignored here.
      session.on('error', () => undefined);
      session.on('close', () => {
        this.#sessionPromise = null;
      });
      return session;
    } catch (error) {
      this.#sessionPromise = null;
      throw error;
    }
  }
}

/**
 * Returns a real TCP socket whose other end is connected to the tunnel server's streams. Node's HTTP/2 client also
 * accepts other kinds of streams, but fails an internal assertion if such a stream closes during a write.
 */
async function bridgeToSocket(serverStreams: ServerStreams): Promise<net.Socket> {
  const listener = net.createServer({ noDelay: true });
  listener.listen(0, '127.0.0.1');
  await once(listener, 'listening');
  const connectionEvents = on(listener, 'connection') as AsyncIterable<[net.Socket]>;

  try {
    const { port } = listener.address() as net.AddressInfo;
    const clientSocket = net.connect({ host: '127.0.0.1', port, noDelay: true });
    await once(clientSocket, 'connect');

    for await (const [acceptedSocket] of connectionEvents) {
      if (acceptedSocket.remotePort === clientSocket.localPort) {
        connectSocketToStreams(acceptedSocket, serverStreams);
        break;
      }
      // Another program on this machine has connected first.
      acceptedSocket.destroy();
    }
    return clientSocket;
  } finally {
    listener.close();
  }
}

/** Copies data in both directions between a socket and the server's streams, and closes each side with the other. */
function connectSocketToStreams(socket: net.Socket, { input, output }: ServerStreams): void {
  input.on('error', () => socket.destroy());
  output.on('close', () => socket.destroy());
  socket.on('error', () => undefined);
  socket.on('close', () => input.destroy());

  output.pipe(socket);
  socket.pipe(input);
}

/** Resets a connection. A socket that has already sent its FIN cannot be reset any more, so it is only destroyed. */
function resetSocket(socket: net.Socket): void {
  if (socket.writableEnded) socket.destroy();
  else if (!socket.destroyed) socket.resetAndDestroy();
}
