/**
 * Tracks the open connections of the HTTP server for admission control, and limits their number.
 *
 * The `maxConnections` option of Node.js refuses new connections at the limit. With that option alone, one client with
 * many idle connections could lock out health probes and members (the other nodes of the cluster). This file instead
 * always accepts the new connection, and closes an existing connection to make room.
 */
import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Lease } from './pool.ts';

/** An IPv6 address consists of eight fields of 16 bits. */
const IPV6_FIELD_COUNT = 8;
/** The first four fields of an IPv6 address are its /64 network. */
const IPV6_NETWORK_FIELD_COUNT = 4;

/** What admission control knows about one connection. */
export interface Connection {
  /** The socket on which requests arrive. With TLS, the TLS socket replaces the TCP socket after the handshake. */
  socket: Socket;
  /** The IPv4 address or IPv6 network that identifies the client. See `toAddressGroup`. */
  readonly addressGroup: string;
  /** The response to the latest request, even if that response has been sent. Null before the first request. */
  latestResponse: ServerResponse | null;
  /** Whether the latest request claimed to come from a member. Only the response shows whether the claim was true. */
  claimsToBeMember: boolean;
  /** When the connection was opened or received its latest request, by `performance.now()`. */
  lastUsedAtMs: number;
  /** The leases (shares of limited pools) that are released when the connection closes. */
  readonly leases: Set<Lease>;
}

/** Keeps the number of open connections within a limit. */
export class Connections {
  readonly #maxConnections: number;
  readonly #connectionsBySocket = new WeakMap<Duplex, Connection>();
  readonly #openConnections = new Set<Connection>();
  readonly #countsByAddressGroup = new Map<string, number>();

  constructor(maxConnections: number) {
    this.#maxConnections = maxConnections;
  }

  /** Registers a socket that the server has accepted. At the limit, this method first closes another connection. */
  add(socket: Socket): void {
    if (this.#openConnections.size >= this.#maxConnections) this.#evictOneConnection();

    const clientGroup = toAddressGroup(socket.remoteAddress ?? '');
    const connection: Connection = {
      socket,
      addressGroup: clientGroup,
      latestResponse: null,
      claimsToBeMember: false,
      lastUsedAtMs: performance.now(),
      leases: new Set(),
    };
    this.#connectionsBySocket.set(socket, connection);
    this.#openConnections.add(connection);
    this.#countsByAddressGroup.set(clientGroup, this.countByAddressGroup(clientGroup) + 1);
    socket.once('close', () => this.#remove(connection));
  }

  /** Records that a connection has completed its TLS handshake, so that its requests now arrive on `tlsSocket`. */
  attachTlsSocket(tcpSocket: Socket, tlsSocket: Socket): void {
    const connection = this.getBySocket(tcpSocket);
    this.#connectionsBySocket.set(tlsSocket, connection);
    connection.socket = tlsSocket;

    const wasClosedDuringHandshake = !this.#openConnections.has(connection);
    if (wasClosedDuringHandshake) tlsSocket.destroy();
  }

  /** Returns the connection of a socket that was passed to `add` or `attachTlsSocket`, even if it has closed since. */
  getBySocket(socket: Duplex): Connection {
    const connection = this.#connectionsBySocket.get(socket);
    if (connection === undefined) throw new Error('the server did not report this connection');
    return connection;
  }

  /** Returns the sockets of all open connections. */
  listSockets(): readonly Socket[] {
    return [...this.#openConnections].map(({ socket }) => socket);
  }

  /** Returns the number of open connections from one address group. */
  countByAddressGroup(clientGroup: string): number {
    return this.#countsByAddressGroup.get(clientGroup) ?? 0;
  }

  #evictOneConnection(): void {
    const connectionToClose = [...this.#openConnections].reduce((chosen, candidate) =>
      this.#shouldCloseBefore(candidate, chosen) ? candidate : chosen,
    );
    this.#remove(connectionToClose);
    connectionToClose.socket.destroy();
  }

  /**
   * Returns whether connection `a` should be closed before connection `b`. The first rule that distinguishes the two
   * connections decides:
   *
   * 1. An idle connection is closed before a busy connection.
   * 2. The connection whose client has more open connections is closed first.
   * 3. The least recently used connection is closed first.
   */
  #shouldCloseBefore(a: Connection, b: Connection): boolean {
    if (isIdle(a) !== isIdle(b)) return isIdle(a);

    const countDifference =
      a.addressGroup === b.addressGroup
        ? 0
        : this.countByAddressGroup(a.addressGroup) - this.countByAddressGroup(b.addressGroup);
    if (countDifference !== 0) return countDifference > 0;

    return a.lastUsedAtMs < b.lastUsedAtMs;
  }

  #remove(connection: Connection): void {
    const wasOpen = this.#openConnections.delete(connection);
    if (!wasOpen) return;

    for (const lease of connection.leases) lease.release();

    const remainingCount = this.countByAddressGroup(connection.addressGroup) - 1;
    if (remainingCount > 0) this.#countsByAddressGroup.set(connection.addressGroup, remainingCount);
    else this.#countsByAddressGroup.delete(connection.addressGroup);
  }
}

/**
 * Returns the address group of an IP address. All addresses of one group count as one client.
 *
 * The group of an IPv4 address is the address itself, even if it is mapped into IPv6 (`::ffff:192.0.2.1`). The group of
 * an IPv6 address is its first 64 bits.
 */
export function toAddressGroup(address: string): string {
  const isIpv4 = address.includes('.');
  if (isIpv4) return address.slice(address.lastIndexOf(':') + 1);

  // `::` abbreviates a run of zero fields. For example, `a::b` has six of them. The fields after `::` are only counted,
  // to find the length of that run.
  const [beforeZeros = '', afterZeros] = address.split('::');
  const fields = beforeZeros === '' ? [] : beforeZeros.split(':');
  if (afterZeros !== undefined) {
    const trailingFieldCount = afterZeros === '' ? 0 : afterZeros.split(':').length;
    while (fields.length + trailingFieldCount < IPV6_FIELD_COUNT) fields.push('0');
  }
  return fields.slice(0, IPV6_NETWORK_FIELD_COUNT).join(':');
}

/**
 * Returns whether a connection has no request in progress. As an exception, the connection of a member whose latest
 * request succeeded never counts as idle, so that idle connections of clients are closed before it.
 */
function isIdle({ latestResponse, claimsToBeMember }: Connection): boolean {
  if (latestResponse === null) return true;

  const isResponseInProgress = !latestResponse.writableFinished && !latestResponse.destroyed;
  if (isResponseInProgress) return false;

  const hasRequestFailed = latestResponse.statusCode >= 400;
  return hasRequestFailed || !claimsToBeMember;
}
