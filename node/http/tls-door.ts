/**
 * TLS and plain HTTP on one port. The first byte of a connection tells them apart, so members and probes need no other
 * port.
 *
 * Plain HTTP stays open for what needs no TLS: clients on this machine, members, whose requests are sealed (ADR 40),
 * and the two probes.
 */
import type { IncomingMessage, Server } from 'node:http';
import type { Socket } from 'node:net';
import { createServer, type Server as TlsServer, type TLSSocket } from 'node:tls';
import { HttpProblem } from '../errors.ts';
import { isLoopbackAddress } from './loopback.ts';

/** PEM */
export interface TlsOptions {
  readonly cert: Uint8Array;
  readonly key: Uint8Array;
  /** who signs the certificates of clients; null: they need none */
  readonly clientCa: Uint8Array | null;
}

/** The first byte of a TLS handshake (RFC 8446, 5.1). No method of HTTP begins with it. */
const HANDSHAKE = 0x16;
/** For the first byte, and for the handshake. A guess: slow clients take a second. */
const TIMEOUT_MS = 10_000;
const PROBES: ReadonlySet<string> = new Set(['/health', '/ready']);

export class TlsDoor {
  readonly #onSecure: (socket: TLSSocket) => void;
  #tls: TlsServer;
  /** connections that have not begun to speak HTTP, by address and port */
  readonly #arriving = new Map<string, Socket>();

  /**
   * @param server gets all connections from now on, but only when they speak HTTP
   * @param secured a connection is used through another socket from now on
   */
  constructor(server: Server, options: TlsOptions, secured: (raw: Socket, socket: TLSSocket) => void) {
    const [speak] = server.listeners('connection') as ((this: Server, socket: Socket) => void)[];
    if (speak === undefined) throw new Error('the HTTP server takes no connections');
    server.off('connection', speak);
    server.on('connection', (raw: Socket) => this.#arrived(raw, () => speak.call(server, raw)));
    this.#onSecure = (socket) => {
      const name = nameOf(socket);
      const raw = this.#arriving.get(name);
      this.#arriving.delete(name);
      if (raw === undefined) return void socket.destroy();
      secured(raw, socket);
      speak.call(server, socket);
    };
    this.#tls = this.#serverOf(options);
  }

  /**
   * For new connections. They get a new server: `setSecureContext` would forget the version of TLS, and could not begin
   * to ask for certificates.
   */
  renew(options: TlsOptions): void {
    this.#tls = this.#serverOf(options);
  }

  readonly problemOf = plainnessProblem;

  /** Ends what has not begun to speak HTTP. */
  close(): void {
    for (const socket of this.#arriving.values()) socket.destroy();
  }

  #serverOf(options: TlsOptions): TlsServer {
    return createServer({ ...contextOf(options), handshakeTimeout: TIMEOUT_MS, minVersion: 'TLSv1.3' })
      .on('secureConnection', this.#onSecure)
      .on('tlsClientError', (_error, socket) => socket.destroy());
  }

  #arrived(raw: Socket, speakPlainly: () => void): void {
    const name = nameOf(raw);
    this.#arriving.set(name, raw);
    raw.once('close', () => this.#arriving.delete(name));
    raw.setTimeout(TIMEOUT_MS, () => raw.destroy());
    // Until the HTTP server listens for them.
    const ignore = (): void => undefined;
    raw.on('error', ignore);
    raw.once('data', (bytes) => {
      raw.setTimeout(0);
      raw.removeAllListeners('timeout');
      raw.pause();
      raw.unshift(bytes);
      if (bytes[0] === HANDSHAKE) return void this.#tls.emit('connection', raw);
      this.#arriving.delete(name);
      raw.off('error', ignore);
      speakPlainly();
      process.nextTick(() => raw.resume());
    });
  }
}

/** @returns why this request may not come without TLS; null: it may, or it came with it */
function plainnessProblem(
  request: IncomingMessage,
  isMembers: (request: IncomingMessage) => boolean,
): HttpProblem | null {
  const { socket, url = '' } = request;
  if ((socket as Partial<TLSSocket>).encrypted === true || isLoopbackAddress(socket.remoteAddress))
    return null;
  if (PROBES.has(url) || isMembers(request)) return null;
  return new HttpProblem('bad-request', 'This node speaks TLS. Use https:// instead of http://.', {
    headers: { Connection: 'close' },
  });
}

function contextOf({ cert, key, clientCa }: TlsOptions): object {
  const context = { cert: Buffer.from(cert), key: Buffer.from(key) };
  return clientCa === null ? context : { ...context, ca: Buffer.from(clientCa), requestCert: true };
}

/** The same for a connection and the TLS in it, and for no other one at the same time. */
function nameOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`;
}
