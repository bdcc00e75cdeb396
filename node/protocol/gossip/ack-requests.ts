/**
 * Direct requests to members whose acknowledgement did not arrive through gossip. A request carries the records. Each
 * member has a lane: a queue of the writes' records, with one request in flight. A lane pauses after a failure, so a
 * member that fails costs only an occasional request.
 *
 * A member acknowledges a request only if it takes all records. After a refusal, the writes of that request are sent
 * one by one. Those that are refused again move to a second queue, so that a full member still acknowledges deletes.
 */
import type { NodeId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import { countThatFits } from './batch.ts';
import type { AckRequestsOptions } from './options.ts';

/** What may go to a member in one question. */
export interface AckLimits {
  readonly push: number;
  readonly mayPush: (record: SignedRecord) => boolean;
}

/** `refused`: how many records the member did not take. `abandoned`: the other lung is better, so there is no pause. */
export type AckFailure = 'unanswered' | 'abandoned' | { readonly refused: number };

interface Asked {
  readonly record: SignedRecord;
  /** the write whose last record this is; null for a write's earlier records */
  readonly completes: number | null;
  /** it was in a request with a refused record */
  isSuspect: boolean;
}

/** The unacknowledged records of a write are always in one queue, in order. */
interface Queue {
  asked: Asked[];
  notBefore: number;
  /** the next pause, ms */
  pauseMs: number;
}

interface Lane {
  readonly fresh: Queue;
  readonly refused: Queue;
  underWay: { readonly asked: readonly Asked[]; readonly from: Queue } | null;
  /** queued since the last sweep */
  unsweptBytes: number;
}

/** Per member, the queue of records whose acknowledgement must be requested directly. */
export class AckRequests {
  readonly #isWaited: (request: number) => boolean;
  readonly #options: AckRequestsOptions;
  readonly #lanes = new Map<NodeId, Lane>();

  /** @param isWaited whether this write still waits for members */
  constructor(isWaited: (request: number) => boolean, options: AckRequestsOptions) {
    this.#isWaited = isWaited;
    this.#options = options;
  }

  /** Queues a request that this member acknowledge the records of this write. */
  offer(member: NodeId, request: number, records: readonly SignedRecord[]): void {
    const lane = this.#lane(member);
    if (lane.unsweptBytes > this.#options.sweepBytes) this.#sweep(lane);
    if (lane.fresh.asked.length + lane.refused.asked.length + records.length > this.#options.waitingMax)
      return;
    records.forEach((record, i) => {
      lane.fresh.asked.push({
        record,
        completes: i === records.length - 1 ? request : null,
        isSuspect: false,
      });
      lane.unsweptBytes += record.bytes.length;
    });
  }

  /** @returns the records to send to this member now, or null */
  next(member: NodeId, now: number, { push, mayPush }: AckLimits): readonly SignedRecord[] | null {
    const lane = this.#lanes.get(member);
    if (lane === undefined || lane.underWay !== null) return null;
    for (const from of [lane.refused, lane.fresh]) {
      if (now < from.notBefore) continue;
      const { asked } = from;
      // A record that would not arrive, or not be accepted, is skipped: its write times out and delays no other.
      while (asked[0] !== undefined && !mayPush(asked[0].record)) asked.splice(0, endOfFirstWrite(asked));
      const isAlone = from === lane.fresh && asked[0]?.isSuspect === true;
      const ready = isAlone ? asked.slice(0, endOfFirstWrite(asked)) : asked;
      const count = countThatFits(recordsOf(ready), Math.min(this.#options.batchBytesMax, push));
      if (count === 0) continue;
      lane.underWay = { asked: asked.splice(0, count), from };
      return [...recordsOf(lane.underWay.asked)];
    }
    return null;
  }

  /** The records of the question under way; null when no write waits for them any more. */
  awaited(member: NodeId): readonly SignedRecord[] | null {
    const underWay = this.#lanes.get(member)?.underWay?.asked ?? [];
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
    if (lane === undefined || lane.underWay === null) return [];
    const { asked, from } = lane.underWay;
    lane.underWay = null;
    from.pauseMs = this.#options.pauseMs;
    return asked.flatMap(({ completes }) => completes ?? []);
  }

  /** The question under way was not acknowledged. Writes that still wait are sent again. */
  failed(member: NodeId, now: number, failure: AckFailure): void {
    const lane = this.#lanes.get(member);
    if (lane === undefined || lane.underWay === null) return;
    const { asked, from } = lane.underWay;
    lane.underWay = null;
    from.asked = [...asked, ...from.asked];
    if (typeof failure === 'object' && from === lane.fresh)
      return this.#isolate(lane, asked, failure.refused, now);
    if (failure !== 'abandoned') this.#pause(from, now);
    this.#sweep(lane);
  }

  forget(member: NodeId): void {
    this.#lanes.delete(member);
  }

  /** @param question the first records of `fresh`, of which `count` were refused */
  #isolate({ fresh, refused }: Lane, question: readonly Asked[], count: number, now: number): void {
    if (refused.asked.length === 0) {
      refused.pauseMs = this.#options.pauseMs;
      this.#pause(refused, now);
    }
    const isSingle = endOfFirstWrite(fresh.asked) >= question.length;
    // A full member refuses all values, and then nobody needs to ask which.
    const areValuesRefused = count >= question.filter(isValue).length;
    const suspects: Asked[] = [];
    for (let left = question.length; left > 0;) {
      const write = fresh.asked.splice(0, endOfFirstWrite(fresh.asked));
      const isRefused = isSingle || (areValuesRefused && write.slice(0, left).some(isValue));
      (isRefused ? refused.asked : suspects).push(...write);
      left -= write.length;
    }
    for (const asked of suspects) asked.isSuspect = true;
    fresh.asked = suspects.concat(fresh.asked);
  }

  #pause(queue: Queue, now: number): void {
    queue.notBefore = now + queue.pauseMs;
    queue.pauseMs = Math.min(2 * queue.pauseMs, this.#options.pauseMaxMs);
  }

  /** Drops the records of ended writes. It walks backwards, because only a write's last record names the write. */
  #sweep(lane: Lane): void {
    for (const queue of [lane.fresh, lane.refused]) {
      const kept: Asked[] = [];
      let isWaited = false;
      for (const asked of queue.asked.toReversed()) {
        if (asked.completes !== null) isWaited = this.#isWaited(asked.completes);
        if (isWaited) kept.push(asked);
      }
      queue.asked = kept.toReversed();
    }
    lane.unsweptBytes = 0;
  }

  #lane(member: NodeId): Lane {
    let lane = this.#lanes.get(member);
    const queue = (): Queue => ({ asked: [], notBefore: 0, pauseMs: this.#options.pauseMs });
    if (lane === undefined)
      this.#lanes.set(member, (lane = { fresh: queue(), refused: queue(), underWay: null, unsweptBytes: 0 }));
    return lane;
  }
}

function isValue({ record }: Asked): boolean {
  return record.value !== null;
}

/** If a sweep has dropped the rest of the only write, that write ends with the queue. */
function endOfFirstWrite(asked: readonly Asked[]): number {
  return 1 + asked.findIndex(({ completes }) => completes !== null) || asked.length;
}

/** A generator, because a lane may be long and a message takes only its beginning. */
function* recordsOf(asked: readonly Asked[]): Generator<SignedRecord, void, undefined> {
  for (const { record } of asked) yield record;
}
