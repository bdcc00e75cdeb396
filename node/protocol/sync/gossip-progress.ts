/**
 * While writes flow, the roots in heartbeats always differ, although gossip or pushes carry everything. A session
 * would only send it again. So differing roots are ignored as long as the version vectors show that each side keeps
 * getting what the other had a moment before.
 */
import { VersionVector } from '../state/version-vector.ts';
import type { Exchanged } from './delta.ts';
import { POLLED_AUTHORS_MAX, POLLED_RANGES_MAX, REPORT_WAIT_TIMES, STALE_DELIVERIES } from './options.ts';

/** Times in ms. */
export interface ProgressTimes {
  readonly now: number;
  /** when the roots began to differ */
  readonly unlikeSince: number;
  /** when the member last reported its state */
  readonly beaconAt: number;
  /** how long a record may be on its way */
  readonly deliveryMs: number;
}

/** What both sides had seen at some moment; null: the member did not say. */
interface Mark {
  readonly at: number;
  readonly own: VersionVector;
  readonly theirs: VersionVector | null;
  /** what was overdue by then, but on its way from other members */
  readonly owed: VersionVector;
  /** the mark before it was old, for example because this process was frozen */
  readonly followsPause: boolean;
}

const NO_DOTS = new VersionVector();

/** Decides from version vectors whether gossip keeps this node and one member up to date. */
export class GossipProgress {
  #mark: Mark | null = null;

  /** Much may be lacking although `carries` holds, and a full comparison would fetch all of it from this member too. */
  get mayBeBehind(): boolean {
    return this.#mark !== null && (this.#mark.followsPause || this.#mark.owed.size > 0);
  }

  /**
   * @param own what we have seen
   * @param exchanged what the member has seen, and what sessions have exchanged with it
   * @param coming what sessions with other members are bringing in time (donor-selector.ts)
   * @returns whether gossip and those sessions keep both up to date, as far as is known
   */
  carries(
    { now, unlikeSince, beaconAt, deliveryMs }: ProgressTimes,
    own: VersionVector,
    exchanged: Exchanged,
    coming: () => VersionVector = () => NO_DOTS,
  ): boolean {
    const theirs = exchanged.seen;
    const mark = this.#mark !== null && this.#mark.at >= unlikeSince ? this.#mark : null;
    const isOver = mark !== null && now - mark.at >= deliveryMs;
    const due = (isOver ? mark.theirs : mark?.owed) ?? NO_DOTS;
    // A record that was replaced before it arrived leaves a hole in the vector for good. Sessions cover such dots.
    const owed = due.size === 0 ? NO_DOTS : exchanged.outstanding(due, own);
    if (owed.size > 0 && !owed.isWithin(coming())) return false;
    if (mark !== null) {
      if (!isOver) return true;
      if (theirs === null) return false;
      const hasMoved = !mark.own.equals(own) || mark.theirs?.equals(theirs) === false;
      // An earlier report may predate records that were on their way.
      const awaitsReport = beaconAt - mark.at < deliveryMs && now - mark.at < REPORT_WAIT_TIMES * deliveryMs;
      if (!hasMoved || exchanged.lackingThere(mark.own).size > 0) return awaitsReport;
    }
    const followsPause = mark !== null && now - mark.at >= STALE_DELIVERIES * deliveryMs;
    this.#mark = { at: now, own: own.clone(), theirs: theirs?.clone() ?? null, owed, followsPause };
    return true;
  }
}

/** @returns a copy of the vector for the answer to a poll; null if it is too long for that */
export function polledVector(vector: VersionVector): VersionVector | null {
  return vector.authorCount <= POLLED_AUTHORS_MAX && vector.size <= POLLED_RANGES_MAX ? vector.clone() : null;
}
