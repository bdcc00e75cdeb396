/**
 * Pushes fresh records to members that gossip does not reach, one message at a time per member. Later records wait for
 * the answer, so a slow or dead member costs one exchange and a bounded queue. Anti-entropy carries what overflows or
 * fails.
 *
 * A push costs both nodes a request and the receiver a flush, whatever it carries. So a node leaves a gap between
 * two pushes while the cluster writes much, or while it is short of processor time.
 */
import { always, sometimes } from '../assertions.ts';
import type { NodeId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import type { Step } from '../step.ts';
import { gapMs } from './gap.ts';
import type { PushesOptions } from './options.ts';
import { RecentCount } from './recent-count.ts';
import { WaitingRecords } from './waiting.ts';

interface Lane {
  readonly waiting: WaitingRecords;
  isUnderWay: boolean;
  /** the end of the gap, ms monotonic */
  notBefore: number;
}

/** Per member, a bounded queue of records to push over HTTP. */
export class Pushes {
  readonly #step: Step;
  readonly #options: PushesOptions;
  readonly #recent = new RecentCount(1_000);
  readonly #lanes = new Map<NodeId, Lane>();

  constructor(step: Step, options: PushesOptions) {
    this.#step = step;
    this.#options = options;
  }

  /** Counts records that were written here, or pushed by other members. */
  count(records: number): void {
    this.#recent.add(records, this.#step.now);
  }

  enqueue(peer: NodeId, records: readonly SignedRecord[]): void {
    const lane = this.#lanes.get(peer) ?? {
      waiting: new WaitingRecords(this.#options),
      isUnderWay: false,
      notBefore: -Infinity,
    };
    this.#lanes.set(peer, lane);
    lane.waiting.push(records);
  }

  /**
   * The pushes to send now. Each counts as under way until `answered` or `drop`.
   *
   * @param bytesMax of records in one push to this member, if that is less than usual
   */
  due(bytesMax: (peer: NodeId) => number): readonly (readonly [NodeId, readonly SignedRecord[]])[] {
    const { now, health } = this.#step;
    return this.#ready()
      .filter(([, lane]) => lane.notBefore <= now)
      .map(([peer, lane]) => {
        const records = lane.waiting.dequeue(Math.min(this.#options.batchBytesMax, bytesMax(peer)));
        const isFull = lane.waiting.length > 0;
        always(records.length > 0, 'a push carries a record');
        sometimes(isFull, 'a push is full');
        lane.isUnderWay = true;
        lane.notBefore = isFull ? now : now + gapMs(this.#options, this.#recent.at(now), health.multiplier);
        return [peer, records];
      });
  }

  /** Infinity: nothing waits for the end of a gap. */
  get dueInMs(): number {
    return Math.min(...this.#ready().map(([, lane]) => lane.notBefore)) - this.#step.now;
  }

  answered(peer: NodeId): void {
    const lane = this.#lanes.get(peer);
    if (lane !== undefined) lane.isUnderWay = false;
  }

  /** The push under way failed, or gossip reaches this member again. */
  drop(peer: NodeId): void {
    this.#lanes.delete(peer);
  }

  #ready(): readonly (readonly [NodeId, Lane])[] {
    return [...this.#lanes].filter(([, lane]) => !lane.isUnderWay && lane.waiting.length > 0);
  }
}
