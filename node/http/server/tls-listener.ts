/**
 * Lets the node's HTTP server accept both TLS and plain HTTP on one port. The first byte of a connection shows which
 * protocol the client uses. server.ts loads this file if the node has a certificate.
 *
 * Plain HTTP remains allowed for the requests that need no TLS, so that they need no second port:
 *
 * - requests of clients on this machine
 * - requests of members (the other nodes of the cluster), which have their own encryption (see ADR 40)
 * - the health probes `/health` and `/ready`
 */
import type { IncomingMessage, Server } from 'node:http';
import type { Socket } from 'node:net';
import { createServer, type Server as TlsServer, type TLSSocket } from 'node:tls';
import { isDeepStrictEqual } from 'node:util';
import { HttpProblem } from '../../errors.ts';
import { isLoopbackAddress } from '../auth/host-names.ts';

/** The certificates and the private key, all in PEM format. */
export interface TlsOptions {
  readonly cert: Uint8Array;
  readonly key: Uint8Array;
  /** The certificate authority that signs client certificates, or null if clients need no certificate. */
  readonly clientCa: Uint8Array | null;
}

type ConnectionListener = (this: Server, socket: Socket) => void;

/** The first byte of a TLS handshake (RFC 8446, section 5.1). No HTTP method begins with this byte. */
const TLS_HANDSHAKE_BYTE = 0x16;

/**
 * A client has this long to send its first byte, and as long again to finish the TLS handshake. The value is an
 * estimate. Slow clients take about a second.
 */
const CONNECTION_SETUP_TIMEOUT_MS = 10_000;

const PROBE_PATHS: ReadonlySet<string> = new Set(['/health', '/ready']);

/** Intercepts the new connections of an HTTP server, and performs the TLS handshake for clients that begin one. */
export class TlsListener {
  /** Passes a connection to the HTTP server after its TLS handshake. */
  readonly #handleSecureConnection: (tlsSocket: TLSSocket) => void;
  /** This server only performs handshakes. It does not listen on a port. */
  #tlsServer: TlsServer;
  #clientCa: TlsOptions['clientCa'];
  /** The open connections that have finished their TLS handshake. */
  readonly #tlsSockets = new Set<TLSSocket>();
  /** The connections that have not been passed to the HTTP server yet, keyed by `getConnectionKey`. */
  readonly #pendingSockets = new Map<string, Socket>();

  /**
   * Starts to intercept the connections of a server.
   *
   * @param httpServer From now on, this server gets a connection only after the connection has turned out to be plain
   *   HTTP or has finished its TLS handshake.
   * @param onHandshakeFinished Called with the TCP socket of a connection and the TLS socket that wraps it.
   */
  constructor(
    httpServer: Server,
    options: TlsOptions,
    onHandshakeFinished: (rawSocket: Socket, tlsSocket: TLSSocket) => void,
  ) {
    // The first listener is the one with which Node.js attaches its HTTP parser to a socket.
    const [attachHttpParser] = httpServer.listeners('connection') as ConnectionListener[];
    if (attachHttpParser === undefined) throw new Error('the HTTP server has no connection listener');

    httpServer.off('connection', attachHttpParser);
    httpServer.on('connection', (rawSocket: Socket) => {
      this.#detectProtocol(rawSocket, () => attachHttpParser.call(httpServer, rawSocket));
    });

    this.#handleSecureConnection = (tlsSocket) => {
      const connectionKey = getConnectionKey(tlsSocket);
      const rawSocket = this.#pendingSockets.get(connectionKey);
      this.#pendingSockets.delete(connectionKey);
      // The connection was closed during its handshake.
      if (rawSocket === undefined) {
        tlsSocket.destroy();
        return;
      }

      this.#tlsSockets.add(tlsSocket);
      tlsSocket.once('close', () => this.#tlsSockets.delete(tlsSocket));
      onHandshakeFinished(rawSocket, tlsSocket);
      attachHttpParser.call(httpServer, tlsSocket);
    };

    this.#clientCa = options.clientCa;
    this.#tlsServer = this.#createTlsServer(options);
  }

  /**
   * Replaces the certificates for new connections.
   *
   * A client's certificate is checked only during the handshake. If the certificate authority for clients changes, all
   * TLS connections are therefore closed, including connections that are in the middle of a handshake.
   */
  renewCertificates(options: TlsOptions): void {
    // A new TLS server is created, because `setSecureContext` on the existing server would reset the minimum TLS
    // version, and could not start to request client certificates.
    this.#tlsServer = this.#createTlsServer(options);
    if (isDeepStrictEqual(options.clientCa, this.#clientCa)) return;

    this.#clientCa = options.clientCa;
    const socketsToClose = [...this.#pendingSockets.values(), ...this.#tlsSockets];
    for (const socket of socketsToClose) socket.destroy();
    this.#pendingSockets.clear();
  }

  /** Returns the error for a plain HTTP request that should have used TLS, or null if the request is allowed. */
  findPlainHttpProblem(
    request: IncomingMessage,
    claimsToBeMember: (request: IncomingMessage) => boolean,
  ): HttpProblem | null {
    const { socket, url = '' } = request;
    const usesTls = (socket as Partial<TLSSocket>).encrypted === true;
    if (usesTls) return null;

    const isPlainHttpAllowed =
      isLoopbackAddress(socket.remoteAddress) || PROBE_PATHS.has(url) || claimsToBeMember(request);
    if (isPlainHttpAllowed) return null;

    return new HttpProblem('bad-request', 'This node speaks TLS. Use https:// instead of http://.', {
      headers: { Connection: 'close' },
    });
  }

  /** Closes the connections that have not been passed to the HTTP server yet. */
  close(): void {
    for (const socket of this.#pendingSockets.values()) socket.destroy();
  }

  #createTlsServer(options: TlsOptions): TlsServer {
    const tlsServer = createServer({
      ...toCertificateOptions(options),
      handshakeTimeout: CONNECTION_SETUP_TIMEOUT_MS,
      minVersion: 'TLSv1.3',
    });
    tlsServer.on('secureConnection', this.#handleSecureConnection);
    tlsServer.on('tlsClientError', (_error, socket) => socket.destroy());
    return tlsServer;
  }

  /** Waits for the first byte of a new connection, and then either starts the TLS handshake or calls `onPlainHttp`. */
  #detectProtocol(rawSocket: Socket, onPlainHttp: () => void): void {
    const connectionKey = getConnectionKey(rawSocket);
    this.#pendingSockets.set(connectionKey, rawSocket);
    rawSocket.once('close', () => this.#pendingSockets.delete(connectionKey));
    rawSocket.setTimeout(CONNECTION_SETUP_TIMEOUT_MS, () => rawSocket.destroy());

    // Errors are ignored until the HTTP server adds its own listener.
    const ignoreError = (): void => undefined;
    rawSocket.on('error', ignoreError);

    rawSocket.once('data', (firstChunk) => {
      // The first byte has arrived in time, so the timeout is turned off.
      rawSocket.setTimeout(0);
      rawSocket.removeAllListeners('timeout');

      // The chunk is put back, so that the TLS server or the HTTP parser reads the connection from its start.
      rawSocket.pause();
      rawSocket.unshift(firstChunk);

      if (firstChunk[0] === TLS_HANDSHAKE_BYTE) {
        this.#tlsServer.emit('connection', rawSocket);
        return;
      }

      this.#pendingSockets.delete(connectionKey);
      rawSocket.off('error', ignoreError);
      onPlainHttp();
      process.nextTick(() => rawSocket.resume());
    });
  }
}

/** Converts the certificates to options of `tls.createServer`. */
function toCertificateOptions({ cert, key, clientCa }: TlsOptions): object {
  const serverCredentials = { cert: Buffer.from(cert), key: Buffer.from(key) };
  if (clientCa === null) return serverCredentials;
  return { ...serverCredentials, ca: Buffer.from(clientCa), requestCert: true };
}

/** Returns a key that identifies an open connection. A TCP socket and its TLS socket get the same key. */
function getConnectionKey({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`;
}
