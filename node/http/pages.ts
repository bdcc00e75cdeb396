/**
 * Limits the memory of listings. A page of large values takes up to 1 MiB from the moment it is built until its reader
 * has received it, and there can be hundreds of slow readers. So each page waits for its turn, and its real size counts
 * against a budget until it is received (receipts.ts). While others wait, a reader that takes too long is disconnected.
 * The address that holds the fewest bytes goes first, so a client that asks for a thousand pages delays nobody else.
 *
 * A full page blocks the thread for some milliseconds. After each page, listings pause for the same time,
 * and new connections are accepted first (lobby.ts).
 */
import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { addressGroup } from './connections.ts';
import { cutOff, Receipts } from './receipts.ts';
import { HttpProblem } from '../errors.ts';
import { afterArrivals } from '../lobby.ts';

export interface PagesOptions {
  /** of one page, as the JSON text of its entries. A single entry may be larger */
  readonly pageBytesMax: number;
  /** of all pages that are built and not received yet */
  readonly allBytesMax: number;
  /** time that a reader has for a page before it can be disconnected, ms */
  readonly patienceMs: number;
  /** longest wait for a turn, ms; after it the answer is 503 */
  readonly turnMaxMs: number;
}

/** Guesses: sixteen full pages at a time. A reader at 1.7 Mbit/s receives 1 MiB in 5 s. */
export const PAGES_DEFAULTS: PagesOptions = {
  pageBytesMax: 1_048_576,
  allBytesMax: 16_777_216,
  patienceMs: 5_000,
  turnMaxMs: 15_000,
};

/** Longest pause after a page. A page takes longer than this only if other work ran in between. */
const REST_MAX_MS = 50;

interface Turn {
  readonly address: string;
  readonly come: () => void;
}

interface Held {
  readonly socket: Socket;
  readonly address: string;
  readonly since: number;
  bytes: number;
  isBuilt: boolean;
}

export class Pages {
  readonly #options: PagesOptions;
  /** oldest first */
  readonly #held = new Set<Held>();
  #bytes = 0;
  /** the same by address */
  readonly #bytesOf = new Map<string, number>();
  readonly #turns: Turn[] = [];
  readonly #receipts = new Receipts();
  #isWatching = false;
  /** a page is being built, or the pause after it is not over */
  #isBusy = false;

  constructor(options: PagesOptions) {
    this.#options = options;
  }

  get bytesMax(): number {
    return this.#options.pageBytesMax;
  }

  /**
   * Waits until the page of this answer may be built.
   *
   * @returns a function to call with the real size of the page once it is built
   * @throws HttpProblem when its turn does not come in time
   */
  async turn(response: ServerResponse): Promise<(bytes: number) => void> {
    const isFree = this.#turns.length === 0 && this.#hasRoom() && !this.#isBusy;
    const address = addressGroup(response.req.socket.remoteAddress ?? '');
    const held = isFree ? this.#take(response, address) : await this.#wait(response, address);
    const release = (): void => {
      this.#rest(held);
      this.#weigh(held, 0);
      this.#held.delete(held);
    };
    if (response.destroyed) release();
    else response.once('close', release);
    return (bytes) => {
      this.#rest(held);
      if (!this.#held.has(held)) return;
      response.off('close', release);
      this.#receipts.of(response, address, bytes).once('close', release);
      this.#weigh(held, bytes);
    };
  }

  #take(response: ServerResponse, address: string): Held {
    const held: Held = {
      socket: response.req.socket,
      address,
      since: performance.now(),
      bytes: 0,
      isBuilt: false,
    };
    this.#isBusy = true;
    this.#held.add(held);
    this.#count(held, this.#options.pageBytesMax);
    return held;
  }

  #weigh(held: Held, bytes: number): void {
    this.#count(held, bytes);
    this.#callNext();
  }

  #callNext(): void {
    const next = this.#isBusy || !this.#hasRoom() ? undefined : this.#nextTurn();
    if (next === undefined) return;
    this.#turns.splice(this.#turns.indexOf(next), 1);
    next.come();
  }

  /** Called when the page is built, or will not be. */
  #rest(held: Held): void {
    if (held.isBuilt) return;
    held.isBuilt = true;
    // Sending a page takes longer than building it. It happens later in this turn of the event loop.
    setImmediate(() => {
      const tookMs = Math.min(REST_MAX_MS, performance.now() - held.since);
      const goOn = (): void => {
        this.#isBusy = false;
        this.#callNext();
      };
      setTimeout(afterArrivals, tookMs, goOn).unref();
    }).unref();
  }

  #count(held: Held, bytes: number): void {
    const more = bytes - held.bytes;
    held.bytes = bytes;
    this.#bytes += more;
    const ofAddress = this.#heldBy(held.address) + more;
    if (ofAddress > 0) this.#bytesOf.set(held.address, ofAddress);
    else this.#bytesOf.delete(held.address);
  }

  #heldBy(address: string): number {
    return this.#bytesOf.get(address) ?? 0;
  }

  /** The waiting request whose address holds the fewest bytes; first come, first served among equals. */
  #nextTurn(): Turn | undefined {
    let next: Turn | undefined;
    for (const turn of this.#turns)
      if (next === undefined || this.#heldBy(turn.address) < this.#heldBy(next.address)) next = turn;
    return next;
  }

  /** A single page larger than the whole budget still gets its turn. */
  #hasRoom(): boolean {
    return this.#bytes === 0 || this.#bytes + this.#options.pageBytesMax <= this.#options.allBytesMax;
  }

  #wait(response: ServerResponse, address: string): Promise<Held> {
    const { promise, resolve, reject } = Promise.withResolvers<Held>();
    const come = (): void => {
      clearTimeout(lateness);
      resolve(this.#take(response, address));
    };
    const turn = { address, come };
    const lateness = setTimeout(() => {
      this.#turns.splice(this.#turns.indexOf(turn), 1);
      reject(
        new HttpProblem('unavailable', 'Too many listings are being read at once. Request this page again.', {
          headers: { 'Retry-After': '1' },
        }),
      );
    }, this.#options.turnMaxMs).unref();
    this.#turns.push(turn);
    this.#watch();
    return promise;
  }

  /** While others wait, readers that have had a page for longer than `patienceMs` are disconnected. */
  #watch(): void {
    if (this.#isWatching) return;
    this.#isWatching = true;
    setTimeout(() => {
      this.#isWatching = false;
      if (this.#turns.length === 0) return;
      const oldest = this.#oldestOfLargest();
      if (oldest !== undefined && performance.now() - oldest.since >= this.#options.patienceMs)
        cutOff(oldest.socket);
      this.#watch();
    }, this.#options.patienceMs / 10).unref();
  }

  #oldestOfLargest(): Held | undefined {
    let found: Held | undefined;
    for (const held of this.#held)
      if (found === undefined || this.#heldBy(held.address) > this.#heldBy(found.address)) found = held;
    return found;
  }
}
