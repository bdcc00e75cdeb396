/**
 * How the lungs apply the node's local health multiplier (protocol/local-health.ts), and how they spare a slow peer.
 *
 * Without this, twenty nodes on two processors never connect: each dials all others and gives up before the answers
 * come.
 */
import type { Clock } from '../ports.ts';
import { OVERLOADED } from '../protocol/local-health.ts';

/** Returns the local health multiplier of this moment, 1 to 9. */
export type Health = () => number;

const SCALED_MS_MAX = 15_000;
/** For each point of the multiplier. A guess: enough for several handshakes. */
const HEAD_START_MS = 2_500;
/** Eight random links per node keep a graph connected. */
const LINKS_ENOUGH = 8;
/** Raising it sends a slow peer fewer connections, and delays the heal behind a proxy that accepts and then hangs. */
const BACKOFF_MS_MAX = 8_000;

/** Lengthens a timeout or a pause, up to 15 s. */
export function scaledMs(ms: number, multiplier: number): number {
  return Math.max(ms, Math.min(ms * multiplier, SCALED_MS_MAX));
}

/** @param max the number for a healthy node */
export function atOnce(max: number, multiplier: number): number {
  return Math.max(1, Math.round(max / multiplier));
}

/** Head start of one node of a pair (dial-order.ts), in ms. */
export function headStartMs(multiplier: number): number {
  return multiplier < OVERLOADED ? 0 : HEAD_START_MS * (multiplier - 1);
}

/**
 * Limit on concurrent dials to addresses where no member has answered yet. When each node has eight links to random
 * others, the graph is connected and gossip reaches everybody. The remaining dials can wait until the machine has time
 * for them. Endpoints of earlier links are dialled as usual.
 *
 * @param links number of links that are up
 */
export function untriedAtOnce(max: number, links: number, multiplier: number): number {
  if (links < LINKS_ENOUGH) return max;
  return multiplier < OVERLOADED ? 1 : 0;
}

/**
 * How long to wait next for a peer whose machine accepted the connection, and whose process took this long or did not
 * answer in this time. Node accepts one connection in each turn of its event loop (libuv/libuv#3696). So each
 * connection that is given up and dialled again delays the clients of a slow node by a turn.
 */
export function backedOffMs(waitedMs: number): number {
  return Math.min(2 * waitedMs, BACKOFF_MS_MAX);
}

/**
 * Calls `tooLate` after a timeout that follows the multiplier, because an answer may have arrived unread.
 *
 * @returns a function that cancels
 */
export function afterScaledTimeout(
  clock: Clock,
  ms: number,
  health: Health,
  tooLate: () => void,
): () => void {
  const startedAt = clock.monotonicMs();
  let cancel = (): void => undefined;
  const wait = (leftMs: number): void => {
    cancel = clock.after(leftMs, () => {
      const stillMs = startedAt + scaledMs(ms, health()) - clock.monotonicMs();
      if (stillMs > 0) wait(Math.min(stillMs, ms));
      else tooLate();
    });
  };
  wait(ms);
  return () => cancel();
}

/** Runs tasks in order of arrival, a limited number at a time. The limit may change while tasks wait. */
export class ConcurrencyLimit {
  readonly #atOnce: () => number;
  readonly #waiting: (() => void)[] = [];
  #underWay = 0;

  /** @param atOnce at least 1 */
  constructor(atOnce: () => number) {
    this.#atOnce = atOnce;
  }

  async run<T>(task: () => Promise<T>): Promise<T> {
    if (this.#underWay >= this.#atOnce()) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    else this.#underWay += 1;
    try {
      return await task();
    } finally {
      this.#underWay -= 1;
      while (this.#waiting.length > 0 && this.#underWay < this.#atOnce()) {
        this.#underWay += 1;
        this.#waiting.shift()?.();
      }
    }
  }
}
