/**
 * Queues the new records that are pushed over HTTP to members that P2P gossip does not reach. gossip.ts sends the
 * pushes.
 *
 * Each member has at most one push in flight, and later records wait for the response. A slow or dead member therefore
 * costs only one request and a bounded queue. Records that overflow the queue, or whose push fails, are delivered later
 * by anti-entropy (the comparison and repair of two nodes' states).
 *
 * Regardless of its size, a push costs both nodes a request, and costs the receiver a flush to disk. A node therefore
 * also pauses between pushes while the cluster has many writes, or while the node is short of processor time.
 */
import { always, sometimes } from '../assertions.ts';
import type { NodeId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import type { Step } from '../step.ts';
import { computeSendPauseMs } from './send-pause.ts';
import { PUSH_RATE_WINDOW_MS, type PushQueueOptions } from './options.ts';
import { SlidingWindowCounter } from './sliding-window-counter.ts';
import { RecordQueue } from './record-queue.ts';

/** The pushes to one member. */
interface MemberQueue {
  readonly records: RecordQueue;
  isPushInFlight: boolean;
  /** No push is sent before this time, in ms on the monotonic clock. */
  pausedUntil: number;
}

type DuePush = readonly [peer: NodeId, records: readonly SignedRecord[]];

/** Holds a bounded queue of records for each member that gets pushes. */
export class PushQueues {
  /** Provides the current time, and the health multiplier that lengthens pauses while this node is overloaded. */
  readonly #step: Step;
  readonly #options: PushQueueOptions;
  /** Counts the recent new records, to estimate the cluster's write rate. */
  readonly #recentRecords = new SlidingWindowCounter(PUSH_RATE_WINDOW_MS);
  readonly #queuesByPeer = new Map<NodeId, MemberQueue>();

  constructor(step: Step, options: PushQueueOptions) {
    this.#step = step;
    this.#options = options;
  }

  /** Adds records that were written on this node, or pushed by other members, to the measured write rate. */
  addToWriteRate(recordCount: number): void {
    this.#recentRecords.add(recordCount, this.#step.now);
  }

  enqueue(peer: NodeId, records: readonly SignedRecord[]): void {
    let queue = this.#queuesByPeer.get(peer);
    if (queue === undefined) {
      queue = { records: new RecordQueue(this.#options), isPushInFlight: false, pausedUntil: -Infinity };
      this.#queuesByPeer.set(peer, queue);
    }
    queue.records.push(records);
  }

  /**
   * Takes the pushes that must be sent now from the queues. Each push is then in flight until `handleResponse` or
   * `drop` is called for its peer.
   *
   * @param getMaxBytes Returns a peer's own limit on the size of the records in one push. It applies if it is lower
   *   than the general limit.
   */
  takeDuePushes(getMaxBytes: (peer: NodeId) => number): readonly DuePush[] {
    const duePushes: DuePush[] = [];
    for (const [peer, queue] of this.#queuesByPeer) {
      if (!isWaitingToSend(queue) || queue.pausedUntil > this.#step.now) continue;

      const maxBytes = Math.min(this.#options.maxBatchBytes, getMaxBytes(peer));
      duePushes.push([peer, this.#startPush(queue, maxBytes)]);
    }
    return duePushes;
  }

  /** The time until the next push is due, or Infinity if no queue is waiting for the end of its pause. */
  get timeUntilDueMs(): number {
    let earliestDueAt = Infinity;
    for (const queue of this.#queuesByPeer.values()) {
      if (isWaitingToSend(queue)) earliestDueAt = Math.min(earliestDueAt, queue.pausedUntil);
    }
    return earliestDueAt - this.#step.now;
  }

  handleResponse(peer: NodeId): void {
    const queue = this.#queuesByPeer.get(peer);
    if (queue !== undefined) queue.isPushInFlight = false;
  }

  /** Discards the peer's queue, because a push has failed or gossip reaches the peer again. */
  drop(peer: NodeId): void {
    this.#queuesByPeer.delete(peer);
  }

  /** Takes the records for one push from the queue, and starts the pause before the next push. */
  #startPush(queue: MemberQueue, maxBytes: number): readonly SignedRecord[] {
    const { now, health } = this.#step;
    const records = queue.records.dequeue(maxBytes);
    // If records remain in the queue, they did not fit into this push.
    const isPushFull = queue.records.length > 0;
    // `always` asserts an invariant. `sometimes` marks a case that the tests should reach.
    always(records.length > 0, 'a push carries a record');
    sometimes(isPushFull, 'a push is full');

    // A pause only serves to collect more records for the next push, so a full push is not followed by a pause.
    const pauseMs = isPushFull
      ? 0
      : computeSendPauseMs(this.#options, this.#recentRecords.estimateCount(now), health.multiplier);
    queue.isPushInFlight = true;
    queue.pausedUntil = now + pauseMs;
    return records;
  }
}

function isWaitingToSend(queue: MemberQueue): boolean {
  return !queue.isPushInFlight && queue.records.length > 0;
}
