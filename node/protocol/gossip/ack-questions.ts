/**
 * Direct requests to members whose acknowledgement did not arrive through gossip. A request carries the records. Each
 * member has a lane: a queue of the writes' records, with one request in flight. A lane pauses after a failure, so a
 * member that refuses costs only an occasional request.
 */
import type { NodeId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import { countThatFits } from './batch.ts';
import type { AckQuestionsOptions } from './knobs.ts';

/** What may go to a member in one question. */
export interface AckFreight {
  readonly push: number;
  readonly mayPush: (record: SignedRecord) => boolean;
}

interface Asked {
  readonly record: SignedRecord;
  /** the write whose last record this is; null for a write's earlier records */
  readonly completes: number | null;
}

interface Lane {
  waiting: Asked[];
  underWay: readonly Asked[] | null;
  /** queued since the last sweep */
  unsweptBytes: number;
  notBefore: number;
  /** the next pause, ms */
  restMs: number;
}

export class AckQuestions {
  readonly #isWaited: (request: number) => boolean;
  readonly #options: AckQuestionsOptions;
  readonly #lanes = new Map<NodeId, Lane>();

  /** @param isWaited whether this write still waits for members */
  constructor(isWaited: (request: number) => boolean, options: AckQuestionsOptions) {
    this.#isWaited = isWaited;
    this.#options = options;
  }

  /** Queues a request that this member acknowledge the records of this write. */
  offer(member: NodeId, request: number, records: readonly SignedRecord[]): void {
    const lane = this.#lane(member);
    if (lane.unsweptBytes > this.#options.sweepBytes) this.#sweep(lane);
    if (lane.waiting.length + records.length > this.#options.waitingMax) return;
    records.forEach((record, i) => {
      lane.waiting.push({ record, completes: i === records.length - 1 ? request : null });
      lane.unsweptBytes += record.bytes.length;
    });
  }

  /** @returns the records to send to this member now, or null */
  next(member: NodeId, now: number, { push, mayPush }: AckFreight): readonly SignedRecord[] | null {
    const lane = this.#lanes.get(member);
    if (lane === undefined || lane.underWay !== null || now < lane.notBefore) return null;
    // A record that would not arrive, or not be accepted, is skipped: its write times out and delays no other.
    while (lane.waiting[0] !== undefined && !mayPush(lane.waiting[0].record))
      lane.waiting.splice(0, 1 + lane.waiting.findIndex(({ completes }) => completes !== null));
    const count = countThatFits(recordsOf(lane.waiting), Math.min(this.#options.batchBytesMax, push));
    if (count === 0) return null;
    lane.underWay = lane.waiting.splice(0, count);
    return [...recordsOf(lane.underWay)];
  }

  /** The records of the question under way; null when no write waits for them any more. */
  awaited(member: NodeId): readonly SignedRecord[] | null {
    const underWay = this.#lanes.get(member)?.underWay ?? [];
    const isWaited = underWay.some(({ completes }) => completes !== null && this.#isWaited(completes));
    // The next question completes this write, and its answer says nothing about these records.
    const isContinued = underWay.at(-1)?.completes === null;
    return isWaited || isContinued ? [...recordsOf(underWay)] : null;
  }

  /**
   * All records of the question under way are on that member's disk.
   *
   * @returns the writes that the member now has in full
   */
  answered(member: NodeId): readonly number[] {
    const lane = this.#lanes.get(member);
    if (lane === undefined) return [];
    const requests = (lane.underWay ?? []).flatMap(({ completes }) => completes ?? []);
    lane.underWay = null;
    lane.restMs = this.#options.restMs;
    return requests;
  }

  /** The question failed, or some records were refused: writes that still wait are retried after a pause. */
  failed(member: NodeId, now: number): void {
    const lane = this.#lanes.get(member);
    if (lane === undefined || lane.underWay === null) return;
    lane.waiting = [...lane.underWay, ...lane.waiting];
    this.#sweep(lane);
    lane.underWay = null;
    lane.notBefore = now + lane.restMs;
    lane.restMs = Math.min(2 * lane.restMs, this.#options.restMaxMs);
  }

  forget(member: NodeId): void {
    this.#lanes.delete(member);
  }

  /** Drops the records of ended writes. It walks backwards, because only a write's last record names the write. */
  #sweep(lane: Lane): void {
    const kept: Asked[] = [];
    let isWaited = false;
    for (const asked of lane.waiting.toReversed()) {
      if (asked.completes !== null) isWaited = this.#isWaited(asked.completes);
      if (isWaited) kept.push(asked);
    }
    lane.waiting = kept.toReversed();
    lane.unsweptBytes = 0;
  }

  #lane(member: NodeId): Lane {
    let lane = this.#lanes.get(member);
    const { restMs } = this.#options;
    if (lane === undefined)
      this.#lanes.set(
        member,
        (lane = { waiting: [], underWay: null, unsweptBytes: 0, notBefore: 0, restMs }),
      );
    return lane;
  }
}

/** A generator, because a lane may be long and a message takes only its beginning. */
function* recordsOf(asked: readonly Asked[]): Generator<SignedRecord, void, undefined> {
  for (const { record } of asked) yield record;
}
