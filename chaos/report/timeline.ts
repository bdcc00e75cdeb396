/**
 * The timeline of a run: mode and root of each node, active faults, and how long each acknowledged write took to be
 * readable on all nodes.
 */

/** A sync_mode, or `down` without an answer. A target file has no modes: there, the outcome of the last write. */
export type LaneMode = 'P2P' | 'HTTP' | 'NONE' | 'down' | 'ok' | 'info' | 'fail';

/** Holds from this time until the next change. */
export interface Change<T> {
  readonly at: number;
  readonly value: T;
}

export interface Lane {
  readonly node: string;
  readonly modes: readonly Change<LaneMode>[];
  /** '' while unknown */
  readonly roots: readonly Change<string>[];
  /** for a target file: the outcome of the last read */
  readonly reads?: readonly Change<LaneMode>[];
}

/** The time in which a fault was active. */
export interface Band {
  readonly from: number;
  /** null: it was never lifted */
  readonly to: number | null;
  readonly label: string;
  /** the affected nodes; empty: all */
  readonly nodes: readonly string[];
}

export interface Write {
  readonly key: string;
  readonly node: string;
  readonly ackedAt: number;
  /** from its acknowledgement until readable on all observed nodes; null: some node never showed it */
  readonly tookMs: number | null;
}

export interface Mark {
  readonly at: number;
  readonly label: string;
  readonly node: string;
}

export interface Timeline {
  readonly from: number;
  readonly to: number;
  readonly lanes: readonly Lane[];
  readonly bands: readonly Band[];
  readonly marks: readonly Mark[];
  readonly writes: readonly Write[];
}

/** @returns the value at this time; null before the first change */
export function valueAt<T>(changes: readonly Change<T>[], at: number): T | null {
  let low = 0;
  let high = changes.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((changes[middle]?.at ?? Infinity) <= at) low = middle + 1;
    else high = middle;
  }
  return changes[low - 1]?.value ?? null;
}
