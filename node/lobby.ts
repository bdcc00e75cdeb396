/**
 * Lets a server accept all waiting connections before it serves those of an address that opens many.
 *
 * The event loop accepts one connection in each turn, and a probe waits in the same queue as a flood. If each turn also
 * reads a request or begins a handshake, a thousand connections delay the probe by a second. So the first connections
 * from an address are served at once. Further ones wait here, unread, until no more arrive. Nobody is refused
 * (ADR 60).
 */
import type { Server } from 'node:net';

/** Connections that the system keeps until they are accepted. With Node's 511, further ones retry after a second. */
export const BACKLOG = 4096;

/** Connections per address and window that are served at once. A guess: probes and most pools open fewer. */
const AT_ONCE = 32;
const WINDOW_MS = 1_000;
/** Waiting connections that are let in together. libp2p takes 1 to 2 ms for each, and a probe may come meanwhile. */
const TOGETHER = 4;
/** During a flood, other work runs once in this many turns. A guess: they take less than 100 ms. */
const TURNS_MAX = 2048;

/** Connections accepted while others waited. Counted across all servers, because they share the event loop. */
let accepted = 0;

export interface LobbyOptions {
  /** the unit that counts as one address */
  readonly groupOf: (address: string) => string;
  /** Whether this many connections may wait. If not, the oldest one is let in. */
  readonly hasRoomFor: (waiting: number) => boolean;
}

/**
 * Node's internal handles of a connection that has no socket yet, and of a listening server. Neither is documented;
 * Node's cluster module uses both in the same way. Accepting takes 17 µs for a handle, and 42 µs for a socket.
 */
interface Handle {
  getpeername(into: { address?: string }): number;
  close(): void;
}
interface ListeningHandle {
  onconnection(error: number, handle?: Handle): void;
}

/** Call it before the server listens. The server sees a connection only once the lobby lets it in. */
export function withLobby(server: Server, options: LobbyOptions): void {
  server.on('listening', () => {
    const listening = Reflect.get(server, '_handle') as ListeningHandle;
    const accept = listening.onconnection.bind(listening);
    const lobby = new Lobby(options, (handle) => (server.listening ? accept(0, handle) : handle.close()));
    listening.onconnection = (error, handle) => (handle === undefined ? accept(error) : lobby.arrive(handle));
  });
}

/** Calls `run` after a turn of the event loop in which no busy lobby got a connection, or after `TURNS_MAX` turns. */
export function afterArrivals(run: () => void): void {
  let turns = 0;
  // This turn may have accepted one already, so it does not count.
  let seen = -1;
  const look = (): void => {
    turns += 1;
    if (accepted === seen || turns > TURNS_MAX) return run();
    seen = accepted;
    setImmediate(look);
  };
  setImmediate(look);
}

class Lobby {
  readonly #options: LobbyOptions;
  readonly #letIn: (handle: Handle) => void;
  /** oldest first */
  readonly #waiting: Handle[] = [];
  /** connections in this window, by address */
  readonly #counts = new Map<string, number>();
  #windowEndsAt = 0;
  #isWatching = false;

  constructor(options: LobbyOptions, letIn: (handle: Handle) => void) {
    this.#options = options;
    this.#letIn = letIn;
  }

  arrive(handle: Handle): void {
    if (this.#count(handle) <= AT_ONCE) this.#letIn(handle);
    else this.#waiting.push(handle);
    if (this.#waiting.length === 0) return;
    accepted += 1;
    if (!this.#options.hasRoomFor(this.#waiting.length)) this.#letNextIn();
    if (!this.#isWatching) this.#watch();
  }

  /** @returns how many connections its address has opened in this window */
  #count(handle: Handle): number {
    const now = performance.now();
    if (now >= this.#windowEndsAt) {
      this.#counts.clear();
      this.#windowEndsAt = now + WINDOW_MS;
    }
    const peer: { address?: string } = {};
    handle.getpeername(peer);
    const address = this.#options.groupOf(peer.address ?? '');
    const count = (this.#counts.get(address) ?? 0) + 1;
    this.#counts.set(address, count);
    return count;
  }

  #watch(): void {
    this.#isWatching = this.#waiting.length > 0;
    if (!this.#isWatching) return;
    afterArrivals(() => {
      for (let n = 0; n < TOGETHER; n += 1) this.#letNextIn();
      this.#watch();
    });
  }

  #letNextIn(): void {
    const handle = this.#waiting.shift();
    if (handle !== undefined) this.#letIn(handle);
  }
}
