/**
 * Decides which connections stay open when there are too many. A client is not known before it sends a
 * request, so every connection is accepted first:
 *
 *   room      a connection over the limit replaces the longest-idle one of the address with the most connections
 *   reserve   if none is idle, it gets a reserved place. There only health, readiness, status and requests of members
 *             are served; everything else is answered with 503
 *   members   a connection on which a member was answered keeps its place while it is idle
 *
 * Each address has a limit of its own, so that one busy address cannot lock the others out.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

export interface ConnectionsOptions {
  /** without the reserve */
  readonly max: number;
  /** of one IPv4 address or one IPv6 /64. Clients behind a proxy or a container gateway share one */
  readonly perAddressMax: number;
  readonly reserve: number;
}

/** A guess: a connection costs some 20 KB; a proxy keeps hundreds, a flood thousands. */
const MAX = 4096;
/** Guesses: one address cannot take the last quarter, and a small reserve is enough to answer many clients in turn. */
const PER_ADDRESS_SHARE = 0.75;
const RESERVE_SHARE = 1 / 32;
const RESERVE_MIN = 4;

/** @param most connections that the process can have open, the reserve included; default: MAX and its reserve */
export function limitsFor(most: number): ConnectionsOptions {
  const reserve = Math.max(RESERVE_MIN, Math.floor(Math.min(most, MAX) * RESERVE_SHARE));
  const max = Math.min(MAX, Math.max(1, most - reserve));
  return { max, perAddressMax: Math.ceil(max * PER_ADDRESS_SHARE), reserve };
}

interface Connection {
  socket: Socket;
  readonly address: string;
  /** the answer to its latest request, also after it was sent */
  response: ServerResponse | null;
  /** whether the last request claimed to come from a member. Asked early, because unsealing rewrites the request */
  isMembers: boolean;
  /** a counter that grows with each request and each new connection */
  usedAt: number;
}

export class Connections {
  readonly #options: ConnectionsOptions;
  readonly #isVital: (request: IncomingMessage) => boolean;
  readonly #isMembers: (request: IncomingMessage) => boolean;
  readonly #all = new Map<Socket, Connection>();
  /** all connections outside the reserve */
  readonly #byAddress = new Map<string, Set<Connection>>();
  /** oldest first */
  readonly #reserve = new Set<Connection>();
  /** connections outside the reserve */
  #placed = 0;
  #uses = 0;

  /** @param isMembers whether a request claims to come from a member. Only its answer shows whether that is true */
  constructor(
    options: ConnectionsOptions,
    asks: {
      readonly isVital: (request: IncomingMessage) => boolean;
      readonly isMembers: (request: IncomingMessage) => boolean;
    },
  ) {
    this.#options = options;
    this.#isVital = asks.isVital;
    this.#isMembers = asks.isMembers;
  }

  get size(): number {
    return this.#all.size;
  }

  opened(socket: Socket): void {
    const address = addressGroup(socket.remoteAddress ?? '');
    const connection: Connection = {
      socket,
      address,
      response: null,
      isMembers: false,
      usedAt: this.#nextUse(),
    };
    socket.once('close', () => this.#remove(connection));
    if (this.#hasRoom(address) || this.#makeRoom(address)) this.#place(connection);
    else this.#placeInReserve(connection);
    this.#all.set(socket, connection);
  }

  /** The connection completed its TLS handshake, so its requests now arrive on the TLS socket. */
  secured(raw: Socket, socket: Socket): void {
    const connection = this.#all.get(raw);
    // The connection was evicted during the handshake.
    if (connection === undefined) return void socket.destroy();
    this.#all.delete(raw);
    connection.socket = socket;
    this.#all.set(socket, connection);
  }

  /** Called for each request. @returns whether to serve it; false: answer that there are too many connections */
  admits(request: IncomingMessage, response: ServerResponse): boolean {
    const connection = this.#all.get(request.socket);
    if (connection === undefined) return true;
    connection.response = response;
    connection.isMembers = this.#isMembers(request);
    connection.usedAt = this.#nextUse();
    if (this.#reserve.size === 0 || !this.#reserve.has(connection)) return true;
    if (this.#hasRoom(connection.address)) {
      this.#reserve.delete(connection);
      this.#place(connection);
      return true;
    }
    return this.#isVital(request) || connection.isMembers;
  }

  #nextUse(): number {
    this.#uses += 1;
    return this.#uses;
  }

  #hasRoom(address: string): boolean {
    const { max, perAddressMax } = this.#options;
    return this.#placed < max && (this.#byAddress.get(address)?.size ?? 0) < perAddressMax;
  }

  /** @returns false when no connection that could be closed is idle */
  #makeRoom(address: string): boolean {
    const own = this.#byAddress.get(address);
    const isOwnLimit = own !== undefined && own.size >= this.#options.perAddressMax;
    const victim = isOwnLimit
      ? this.#idlest(own)
      : (this.#idlest(this.#largest()) ?? this.#idlest(this.#inPlaces()));
    if (victim === null) return false;
    this.#evict(victim);
    return true;
  }

  #place(connection: Connection): void {
    const { address } = connection;
    const group = this.#byAddress.get(address);
    if (group === undefined) this.#byAddress.set(address, new Set([connection]));
    else group.add(connection);
    this.#placed += 1;
  }

  /**
   * A new connection replaces the oldest of the reserve, so a flood of busy clients cannot keep others out for long.
   */
  #placeInReserve(connection: Connection): void {
    if (this.#reserve.size >= this.#options.reserve) {
      const [oldest] = this.#reserve;
      const victim = this.#idlest(this.#reserve) ?? oldest;
      if (victim !== undefined) this.#evict(victim);
    }
    this.#reserve.add(connection);
  }

  #evict(connection: Connection): void {
    this.#remove(connection);
    connection.socket.destroy();
  }

  #remove(connection: Connection): void {
    if (!this.#all.delete(connection.socket) || this.#reserve.delete(connection)) return;
    this.#placed -= 1;
    const group = this.#byAddress.get(connection.address);
    group?.delete(connection);
    if (group?.size === 0) this.#byAddress.delete(connection.address);
  }

  #largest(): ReadonlySet<Connection> {
    let largest: ReadonlySet<Connection> = new Set();
    for (const group of this.#byAddress.values()) if (group.size > largest.size) largest = group;
    return largest;
  }

  *#inPlaces(): Generator<Connection, void, undefined> {
    for (const group of this.#byAddress.values()) yield* group;
  }

  /** The connection that was used longest ago, among those that wait for a request and are not a member's. */
  #idlest(connections: Iterable<Connection>): Connection | null {
    let idlest: Connection | null = null;
    for (const one of connections) {
      if ((idlest === null || one.usedAt < idlest.usedAt) && this.#isIdle(one)) idlest = one;
    }
    return idlest;
  }

  #isIdle({ response, isMembers }: Connection): boolean {
    if (response === null) return true;
    if (!response.writableFinished && !response.destroyed) return false;
    return response.statusCode >= 400 || !isMembers;
  }
}

/**
 * The unit of the per-address limit: an IPv4 address, also when mapped into IPv6, or the first 64 bits of an IPv6
 * address.
 */
export function addressGroup(address: string): string {
  if (address.includes('.')) return address.slice(address.lastIndexOf(':') + 1);
  const [head = '', tail] = address.split('::');
  const groups = head === '' ? [] : head.split(':');
  const behind = tail === undefined || tail === '' ? 0 : tail.split(':').length;
  if (tail !== undefined) while (groups.length + behind < 8) groups.push('0');
  return groups.slice(0, 4).join(':');
}
