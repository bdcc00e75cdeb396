/**
 * Adapts the request rate of the gate's test clients to the load on the machine.
 *
 * The checkers' time limits assume a load that the machine can carry. At a fixed rate, a small machine would have no
 * CPU time left for a node to catch up after a fault. The clients therefore slow down while any node is constantly
 * busy.
 */
import type { Op } from 'aethel-chaos/plugin';
import { LATTICE_EVENTS } from './observations.ts';
import type { ClientPace } from './settings.ts';

/** A CPU sample covers a period. A node is saturated if it runs or waits for a CPU for this share of that period. */
const SATURATED_SHARE = 0.9;

/**
 * While a node is saturated, the clients' intervals double within this time. Otherwise they halve within this time. The
 * value is an estimate, and was not measured.
 */
const DOUBLING_TIME_MS = 2_000;

/** The slowdown is limited so that it cannot hide a regression that makes writes much more expensive. */
const MAX_SLOWDOWN = 3;

export class Pacer {
  /** The intervals that the current scenario has configured. They change if several scenarios share one run. */
  pace: ClientPace;
  /** The factor by which the configured intervals are currently multiplied. */
  #slowdown = 1;

  constructor(pace: ClientPace) {
    this.pace = pace;
  }

  /** Takes the next entry of the run's history, and adjusts the slowdown if the entry is a CPU sample. */
  add(op: Op): void {
    if (!LATTICE_EVENTS.cpu.is(op)) return;

    const { ms: sampleMs, cluster } = op.value;
    const nodeUsages = Object.values(cluster?.nodes ?? {});
    const isSaturated = nodeUsages.some(
      ({ ranMs, waitedMs }) => ranMs + waitedMs >= SATURATED_SHARE * sampleMs,
    );

    const doublings = sampleMs / DOUBLING_TIME_MS;
    const factor = 2 ** (isSaturated ? doublings : -doublings);
    this.#slowdown = Math.max(1, Math.min(MAX_SLOWDOWN, this.#slowdown * factor));
  }

  /**
   * Creates a function that returns a client loop's current interval in milliseconds, including the slowdown.
   *
   * @param selectIntervalMs Picks the loop's configured interval from the settings.
   */
  createIntervalGetter(selectIntervalMs: (pace: ClientPace) => number): () => number {
    return () => this.#slowdown * selectIntervalMs(this.pace);
  }
}
