/**
 * Strangers that hold sockets of a node, all from one address. None of them has the cluster's key. A socket that the
 * node closes is opened again after a while.
 */
import { randomBytes } from 'node:crypto';
import { connect, type Socket } from 'node:net';

/** Not the address of members and probes, as a node sees them. */
const ADDRESS = '127.0.0.2';
const AGAIN_MS = 5_000;
/** Each manner opens so many sockets at once. */
const WAVE = 100;
const WAVE_MS = 50;
const NONCE_BYTES = 24;

/** What a stranger does with its socket. */
type Manner = (socket: Socket, n: number) => void;

const request = (path: string): string => `GET ${path} HTTP/1.1\r\nHost: x\r\n\r\n`;

/** Says nothing. */
const idle: Manner = () => undefined;

/** Every other one begins the handshake of the private network, and stops there. */
const halfOpen: Manner = (socket, n) => {
  if (n % 2 === 0) socket.write(randomBytes(NONCE_BYTES));
};

/** Asks for a long listing and never reads it. */
const unread: Manner = (socket) => {
  socket.pause();
  socket.write(request('/api/lattice/state?entries=1&limit=1000'));
};

const subscribed: Manner = (socket) => {
  socket.write(request('/api/lattice/events'));
  socket.resume();
};

export class Flood {
  readonly #sockets = new Set<Socket>();
  readonly #timers = new Set<NodeJS.Timeout>();
  #isOver = false;

  /** Opens 3,000 sockets to the two ports of a node, in half a second. */
  begin({ http, p2p }: { readonly http: number; readonly p2p: number }): void {
    this.#open(http, 1_000, idle);
    this.#open(p2p, 1_000, halfOpen);
    this.#open(http, 800, unread);
    this.#open(http, 200, subscribed);
  }

  #open(port: number, count: number, manner: Manner): void {
    for (let from = 0; from < count; from += WAVE)
      this.#after((from / WAVE) * WAVE_MS, () => {
        for (let n = from; n < Math.min(count, from + WAVE); n += 1) this.#one(port, n, manner);
      });
  }

  /** Sockets that the node holds now. */
  get size(): number {
    return this.#sockets.size;
  }

  end(): void {
    this.#isOver = true;
    for (const timer of this.#timers) clearTimeout(timer);
    for (const socket of this.#sockets) socket.destroy();
  }

  #one(port: number, n: number, manner: Manner): void {
    if (this.#isOver) return;
    const socket = connect({ port, host: '127.0.0.1', localAddress: ADDRESS });
    socket.on('connect', () => {
      this.#sockets.add(socket);
      manner(socket, n);
    });
    socket.on('error', () => undefined);
    socket.on('close', () => {
      this.#sockets.delete(socket);
      this.#after(AGAIN_MS, () => this.#one(port, n, manner));
    });
  }

  #after(ms: number, run: () => void): void {
    if (this.#isOver) return;
    const timer = setTimeout(() => {
      this.#timers.delete(timer);
      run();
    }, ms);
    this.#timers.add(timer);
  }
}
