/**
 * The open connections. Node's `maxConnections` alone would refuse newcomers, so one client with idle connections could
 * lock out probes and members. Here a new connection is always accepted, and an old one is closed for it.
 */
import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Lease } from './pool.ts';

/** What admission control knows of one connection. */
export interface Connection {
  socket: Socket;
  /** see `addressGroup` */
  readonly address: string;
  /** the answer to its latest request, also after it was sent */
  response: ServerResponse | null;
  /** whether that request claimed to come from a member. Only its answer shows whether that is true */
  claimsMember: boolean;
  /** when it was opened, or its latest request came; monotonic, ms */
  usedAt: number;
  /** released when the connection closes */
  readonly leases: Set<Lease>;
}

/** Keeps the number of connections within a limit. */
export class Connections {
  readonly #max: number;
  readonly #bySocket = new WeakMap<Duplex, Connection>();
  readonly #open = new Set<Connection>();
  readonly #counts = new Map<string, number>();

  constructor(max: number) {
    this.#max = max;
  }

  /** Call it for each accepted socket. At the limit, it closes another one. */
  add(socket: Socket): void {
    if (this.#open.size >= this.#max) {
      const victim = [...this.#open].reduce((a, b) => (this.#closesBefore(b, a) ? b : a));
      this.#remove(victim);
      victim.socket.destroy();
    }
    const address = addressGroup(socket.remoteAddress ?? '');
    const connection: Connection = {
      socket,
      address,
      response: null,
      claimsMember: false,
      usedAt: performance.now(),
      leases: new Set(),
    };
    this.#bySocket.set(socket, connection);
    this.#open.add(connection);
    this.#counts.set(address, this.countOf(address) + 1);
    socket.once('close', () => this.#remove(connection));
  }

  /** The connection completed its TLS handshake, so its requests now arrive on the TLS socket. */
  secured(raw: Socket, socket: Socket): void {
    const connection = this.of(raw);
    this.#bySocket.set(socket, connection);
    connection.socket = socket;
    // The connection was closed during the handshake.
    if (!this.#open.has(connection)) socket.destroy();
  }

  /** @param socket one that was added or secured; it may have closed since */
  of(socket: Duplex): Connection {
    const connection = this.#bySocket.get(socket);
    if (connection === undefined) throw new Error('the server did not report this connection');
    return connection;
  }

  /** The sockets on which requests arrive now. */
  sockets(): readonly Socket[] {
    return [...this.#open].map(({ socket }) => socket);
  }

  /** The number of open connections from this address. */
  countOf(address: string): number {
    return this.#counts.get(address) ?? 0;
  }

  /** Idle connections close first; then those of the address that has most; then the one that was used longest ago. */
  #closesBefore(a: Connection, b: Connection): boolean {
    if (isIdle(a) !== isIdle(b)) return isIdle(a);
    const more = a.address === b.address ? 0 : this.countOf(a.address) - this.countOf(b.address);
    return more === 0 ? a.usedAt < b.usedAt : more > 0;
  }

  #remove(connection: Connection): void {
    if (!this.#open.delete(connection)) return;
    for (const lease of connection.leases) lease.release();
    const left = this.countOf(connection.address) - 1;
    if (left > 0) this.#counts.set(connection.address, left);
    else this.#counts.delete(connection.address);
  }
}

/** The connection of a member that was answered never counts as idle. */
function isIdle({ response, claimsMember }: Connection): boolean {
  if (response === null) return true;
  if (!response.writableFinished && !response.destroyed) return false;
  return response.statusCode >= 400 || !claimsMember;
}

/** What counts as one client: an IPv4 address, also when mapped into IPv6, or the first 64 bits of an IPv6 address. */
export function addressGroup(address: string): string {
  if (address.includes('.')) return address.slice(address.lastIndexOf(':') + 1);
  const [head = '', tail] = address.split('::');
  const groups = head === '' ? [] : head.split(':');
  const behind = tail === undefined || tail === '' ? 0 : tail.split(':').length;
  if (tail !== undefined) while (groups.length + behind < 8) groups.push('0');
  return groups.slice(0, 4).join(':');
}
