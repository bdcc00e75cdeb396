/**
 * How much a lung does at once and how long it waits for answers, depending on the strain of this node. Strain is how
 * late the node's own timers fire and how long other nodes took to answer recently. A calm node uses its configured
 * values.
 *
 * Without this, twenty nodes on two processors never connect: each dials all others and gives up before the answers
 * come.
 *
 *   lag, ms         ≤ 60     120     240     480     960 …
 *   links at once     16       8       4       2       1
 *   pauses           × 1     × 2     × 4     × 8    × 16     10 s at most
 *   timeouts        as configured, or eight times the lag, or twice the slowest answer; 15 s at most
 *   head start         0       2       4       8      15 s   20 s at most, for one node of each pair (dial-order.ts)
 *   new endpoints      1       1       0       0       0     once eight links are up (`untriedAtOnce`)
 */
import type { Clock } from '../ports.ts';

/** How overloaded this node is. */
export interface Strain {
  /** recent lag of this node's timers, ms */
  readonly lagMs: number;
  /** slowest recent answer, ms */
  readonly answerMs: number;
}

/** No overload: all functions here return what they are given. */
export const CALM: Strain = { lagMs: 0, answerMs: 0 };

/** On a busy but not overloaded machine, timers rarely lag more. The worst in a minute was 113 ms, and it decays. */
const CALM_LAG_MS = 60;
const PAUSE_MS_MAX = 10_000;
const TIMEOUT_MS_MAX = 15_000;
const HEAD_START_MS_MAX = 20_000;
/** Eight random links per node keep a graph connected. */
const LINKS_ENOUGH = 8;

/** @param max the number for a calm node */
export function atOnce(max: number, strain: Strain): number {
  return Math.max(1, Math.floor(max / stretch(strain)));
}

/** Lengthens a pause between two attempts, up to 10 s. */
export function pauseMs(ms: number, strain: Strain): number {
  return Math.max(ms, Math.min(ms * stretch(strain), PAUSE_MS_MAX));
}

/** Lengthens a timeout, up to 15 s. */
export function scaledTimeoutMs(ms: number, { lagMs, answerMs }: Strain): number {
  return Math.max(ms, Math.min(Math.max(8 * lagMs, 2 * answerMs), TIMEOUT_MS_MAX));
}

/** Head start of one node of a pair, in ms. */
export function headStartMs({ lagMs }: Strain): number {
  return lagMs <= CALM_LAG_MS ? 0 : Math.min(16 * lagMs, HEAD_START_MS_MAX);
}

/**
 * Limit on concurrent dials to addresses where no member has answered yet. When each node has eight links to random
 * others, the graph is connected and gossip reaches everybody. The remaining dials can wait until the machine has time
 * for them. Endpoints of earlier links are dialled as usual.
 *
 * @param links number of links that are up
 */
export function untriedAtOnce(max: number, links: number, { lagMs }: Strain): number {
  if (links < LINKS_ENOUGH) return max;
  return lagMs <= 2 * CALM_LAG_MS ? 1 : 0;
}

function stretch({ lagMs }: Strain): number {
  return Math.max(1, lagMs / CALM_LAG_MS);
}

/**
 * Calls `tooLate` after a timeout that grows while the node is strained, because an answer may have arrived unread.
 *
 * @returns a function that cancels
 */
export function afterScaledTimeout(
  clock: Clock,
  ms: number,
  strain: () => Strain,
  tooLate: () => void,
): () => void {
  const startedAt = clock.monotonicMs();
  let cancel = (): void => undefined;
  const wait = (leftMs: number): void => {
    cancel = clock.after(leftMs, () => {
      const stillMs = startedAt + scaledTimeoutMs(ms, strain()) - clock.monotonicMs();
      if (stillMs > 0) wait(stillMs);
      else tooLate();
    });
  };
  wait(scaledTimeoutMs(ms, strain()));
  return () => cancel();
}

/** The slowest recent answer. The value halves every five seconds. */
export class SlowAnswers {
  #slowestMs = 0;
  #at = 0;

  saw(ms: number, now: number): void {
    if (ms <= this.ms(now)) return;
    this.#slowestMs = ms;
    this.#at = now;
  }

  ms(now: number): number {
    return this.#slowestMs * 2 ** ((this.#at - now) / 5_000);
  }
}
