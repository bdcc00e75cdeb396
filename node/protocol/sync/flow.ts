/**
 * While writes flow, the roots in heartbeats always differ, although gossip carries everything. A session would only
 * send it again. So differing roots are ignored as long as the version vectors show that each side keeps getting what
 * the other had a moment before.
 */
import type { VersionVector } from '../state/version-vector.ts';

/** Times in ms. */
export interface FlowTimes {
  readonly now: number;
  /** when the roots began to differ */
  readonly unlikeSince: number;
  /** how long gossip may take until a heartbeat shows it */
  readonly settleMs: number;
  /** how long a flow of writes may postpone a session */
  readonly flowMaxMs: number;
}

/** What both sides had seen at some moment; null: the member did not say. */
interface Mark {
  readonly at: number;
  readonly own: VersionVector;
  readonly theirs: VersionVector | null;
}

export class Flow {
  #mark: Mark | null = null;
  /** a session is due although gossip works, because the last one was long ago */
  #isOverdue = false;
  /** ms: when such a session ended */
  #reconciledAt = Number.NEGATIVE_INFINITY;

  /** A session with this member has ended, or the member has begun one. */
  reconciled(now: number): void {
    if (!this.#isOverdue) return;
    this.#isOverdue = false;
    this.#reconciledAt = now;
  }

  /**
   * @param own what we have seen
   * @param theirs what the member last said it has seen
   * @returns whether gossip keeps both up to date, as far as is known
   */
  carries(
    { now, unlikeSince, settleMs, flowMaxMs }: FlowTimes,
    own: VersionVector,
    theirs: VersionVector | null,
  ): boolean {
    const mark = this.#mark;
    const isNew = mark === null || mark.at < unlikeSince;
    if (!isNew) {
      if (now - mark.at < settleMs) return true;
      this.#isOverdue = now - Math.max(unlikeSince, this.#reconciledAt) > flowMaxMs;
      if (this.#isOverdue || theirs === null) return false;
      const hasArrived = mark.own.isWithin(theirs) && (mark.theirs?.isWithin(own) ?? true);
      const hasMoved = !mark.own.equals(own) || mark.theirs?.equals(theirs) === false;
      if (!hasArrived || !hasMoved) return false;
    }
    this.#mark = { at: now, own: own.clone(), theirs: theirs?.clone() ?? null };
    return true;
  }
}
