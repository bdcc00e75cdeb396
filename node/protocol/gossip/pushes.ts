/**
 * Pushes fresh records to members that gossip does not reach, one message at a time per member. Later records wait for
 * the answer, so a slow or dead member costs one exchange and a bounded queue. Anti-entropy carries what overflows or
 * fails.
 */
import type { NodeId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import type { PushesOptions } from './options.ts';
import { WaitingRecords } from './waiting.ts';

interface Lane {
  readonly waiting: WaitingRecords;
  underWay: boolean;
}

/** Per member, a bounded queue of records to push over HTTP. */
export class Pushes {
  readonly #options: PushesOptions;
  readonly #lanes = new Map<NodeId, Lane>();

  constructor(options: PushesOptions) {
    this.#options = options;
  }

  /**
   * @param bytesMax of records in one push to this member, if that is less than usual
   * @returns the records to push now, or null while an earlier push is under way
   */
  offer(peer: NodeId, records: readonly SignedRecord[], bytesMax: number): readonly SignedRecord[] | null {
    let lane = this.#lanes.get(peer);
    if (lane === undefined)
      this.#lanes.set(peer, (lane = { waiting: new WaitingRecords(this.#options), underWay: false }));
    lane.waiting.push(records);
    return lane.underWay ? null : this.#take(lane, bytesMax);
  }

  /** The push under way was answered. @returns the next one, or null when nothing waits */
  answered(peer: NodeId, bytesMax: number): readonly SignedRecord[] | null {
    const lane = this.#lanes.get(peer);
    if (lane === undefined) return null;
    lane.underWay = false;
    return this.#take(lane, bytesMax);
  }

  /** The push under way failed, or gossip reaches this member again. */
  drop(peer: NodeId): void {
    this.#lanes.delete(peer);
  }

  #take(lane: Lane, bytesMax: number): readonly SignedRecord[] | null {
    if (lane.waiting.length === 0) return null;
    lane.underWay = true;
    const { batchBytesMax } = this.#options;
    return lane.waiting.take(Math.min(batchBytesMax, bytesMax));
  }
}
