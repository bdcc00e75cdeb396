/**
 * How often the store's clients write. The time limits hold for a load that the machine can carry. At a fixed rate, a
 * small machine has no time left for a node to catch up, so the clients slow down while a node never sleeps.
 */
import type { Op } from 'aethel-chaos/plugin';
import { OBSERVED } from './observations.ts';
import type { Pace } from './settings.ts';

/** A node that has work for this share of a sample is saturated. */
const SATURATED = 0.9;
/** The intervals double in this time while a node is saturated, and halve in it otherwise. A guess. */
const DOUBLING_MS = 2_000;
/** A node whose writes have become much dearer must still miss its limits. */
const SLOWDOWN_MAX = 3;

export class Pacer {
  /** of the current chapter */
  pace: Pace;
  #slowdown = 1;

  constructor(pace: Pace) {
    this.pace = pace;
  }

  add(op: Op): void {
    if (!OBSERVED.cpu.is(op)) return;
    const { ms, cluster } = op.value;
    const nodes = Object.values(cluster?.nodes ?? {});
    const isSaturated = nodes.some(({ ranMs, waitedMs }) => ranMs + waitedMs >= SATURATED * ms);
    const factor = 2 ** ((isSaturated ? ms : -ms) / DOUBLING_MS);
    this.#slowdown = Math.max(1, Math.min(SLOWDOWN_MAX, this.#slowdown * factor));
  }

  /** @returns a function that gives the current interval of a loop, in ms */
  interval(of: (pace: Pace) => number): () => number {
    return () => this.#slowdown * of(this.pace);
  }
}
