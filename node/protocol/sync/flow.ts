/**
 * While writes flow, the roots in heartbeats always differ, although gossip carries everything. A session would only
 * send it again. So differing roots are ignored as long as the version vectors show that each side keeps getting what
 * the other had a moment before.
 */
import type { VersionVector } from '../state/version-vector.ts';
import type { Settled } from './delta.ts';

/** Times in ms. */
export interface FlowTimes {
  readonly now: number;
  /** when the roots began to differ */
  readonly unlikeSince: number;
  /** how long gossip may take until a heartbeat shows it */
  readonly settleMs: number;
}

/** What both sides had seen at some moment; null: the member did not say. */
interface Mark {
  readonly at: number;
  readonly own: VersionVector;
  readonly theirs: VersionVector | null;
}

export class Flow {
  #mark: Mark | null = null;

  /**
   * @param own what we have seen
   * @param settled what the member has seen, and what sessions have settled with it
   * @returns whether gossip keeps both up to date, as far as is known
   */
  carries({ now, unlikeSince, settleMs }: FlowTimes, own: VersionVector, settled: Settled): boolean {
    const theirs = settled.seen;
    const mark = this.#mark;
    const isNew = mark === null || mark.at < unlikeSince;
    if (!isNew) {
      if (now - mark.at < settleMs) return true;
      if (theirs === null) return false;
      // A record that was replaced before it arrived leaves a hole in the vector for good. Sessions settle such dots.
      const hasArrived =
        settled.lackingThere(mark.own).size === 0 &&
        (mark.theirs?.without(settled.pulled).isWithin(own) ?? true);
      const hasMoved = !mark.own.equals(own) || mark.theirs?.equals(theirs) === false;
      if (!hasArrived || !hasMoved) return false;
    }
    this.#mark = { at: now, own: own.clone(), theirs: theirs?.clone() ?? null };
    return true;
  }
}
