/**
 * TLS and plain HTTP on one port. The first byte of a connection tells them apart, so members and probes need no other
 * port.
 *
 * Plain HTTP stays open for what needs no TLS: clients on this machine, members, whose requests are encrypted (ADR 40),
 * and the two probes.
 */
import type { IncomingMessage, Server } from 'node:http';
import type { Socket } from 'node:net';
import { createServer, type Server as TlsServer, type TLSSocket } from 'node:tls';
import { isDeepStrictEqual } from 'node:util';
import { HttpProblem } from '../../errors.ts';
import { isLoopbackAddress } from '../auth/host-names.ts';

/** PEM */
export interface TlsOptions {
  readonly cert: Uint8Array;
  readonly key: Uint8Array;
  /** the CA that signs client certificates; null: clients are not asked for one */
  readonly clientCa: Uint8Array | null;
}

/** The first byte of a TLS handshake (RFC 8446, 5.1). No method of HTTP begins with it. */
const HANDSHAKE = 0x16;
/** Timeout for the first byte, and again for the handshake. A guess: slow clients take a second. */
const TIMEOUT_MS = 10_000;
const PROBES: ReadonlySet<string> = new Set(['/health', '/ready']);

/** Sits between the listening socket and the HTTP parser of one server. */
export class TlsListener {
  readonly #onSecure: (socket: TLSSocket) => void;
  #tls: TlsServer;
  #clientCa: TlsOptions['clientCa'];
  /** open connections that have finished their handshake */
  readonly #secured = new Set<TLSSocket>();
  /** connections that have not begun to speak HTTP, by address and port */
  readonly #arriving = new Map<string, Socket>();

  /**
   * @param server from now on gets a connection only once it is known to be plain HTTP or has finished TLS
   * @param secured called after a handshake, with the raw socket and the TLS socket that replaces it
   */
  constructor(server: Server, options: TlsOptions, secured: (raw: Socket, socket: TLSSocket) => void) {
    const [speak] = server.listeners('connection') as ((this: Server, socket: Socket) => void)[];
    if (speak === undefined) throw new Error('the HTTP server has no connection listener');
    server.off('connection', speak);
    server.on('connection', (raw: Socket) => this.#arrived(raw, () => speak.call(server, raw)));
    this.#onSecure = (socket) => {
      const name = nameOf(socket);
      const raw = this.#arriving.get(name);
      this.#arriving.delete(name);
      if (raw === undefined) return void socket.destroy();
      this.#secured.add(socket);
      socket.once('close', () => this.#secured.delete(socket));
      secured(raw, socket);
      speak.call(server, socket);
    };
    this.#clientCa = options.clientCa;
    this.#tls = this.#serverOf(options);
  }

  /**
   * Applies to new connections. It creates a new TLS server, because `setSecureContext` would reset the minimum TLS
   * version and cannot turn on client certificates.
   *
   * Only the handshake checks a client's certificate. So a change of the clients' CA closes all TLS connections,
   * including those in the middle of a handshake.
   */
  renew(options: TlsOptions): void {
    this.#tls = this.#serverOf(options);
    if (isDeepStrictEqual(options.clientCa, this.#clientCa)) return;
    this.#clientCa = options.clientCa;
    for (const socket of [...this.#arriving.values(), ...this.#secured]) socket.destroy();
    this.#arriving.clear();
  }

  readonly problemOf = plainnessProblem;

  /** Closes the connections that the HTTP server has not taken over yet. */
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
    // Ignores errors until the HTTP server adds its own listener.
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

/** @returns the problem for a plain request that needs TLS; null if it needs none or came over TLS */
function plainnessProblem(
  request: IncomingMessage,
  claimsMember: (request: IncomingMessage) => boolean,
): HttpProblem | null {
  const { socket, url = '' } = request;
  if ((socket as Partial<TLSSocket>).encrypted === true || isLoopbackAddress(socket.remoteAddress))
    return null;
  if (PROBES.has(url) || claimsMember(request)) return null;
  return new HttpProblem('bad-request', 'This node speaks TLS. Use https:// instead of http://.', {
    headers: { Connection: 'close' },
  });
}

function contextOf({ cert, key, clientCa }: TlsOptions): object {
  const context = { cert: Buffer.from(cert), key: Buffer.from(key) };
  return clientCa === null ? context : { ...context, ca: Buffer.from(clientCa), requestCert: true };
}

/** Identifies an open connection. Its raw socket and its TLS socket have the same name. */
function nameOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`;
}
