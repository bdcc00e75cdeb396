/**
 * Queues the direct requests for acknowledgements. An acknowledgement is a member's signed statement that records are
 * on its disk. Members normally acknowledge a write in response to gossip. If an acknowledgement is missing, this node
 * sends the write's records to that member directly. acks.ts decides when that is needed, and gossip.ts sends the
 * requests.
 *
 * Each member has its own queues, and at most one request in flight. A queue pauses after a failure, so a failing
 * member costs only an occasional request. A request is obsolete when all its writes have succeeded or timed out. A
 * lost request can look like a slow transfer for a long time, so an old, obsolete request gives way to later writes.
 *
 * A request takes the place of a push, so that no record travels twice. The records of a write that finishes before its
 * turn in the queue are handed back, because the member may still need a push of them.
 *
 * A member acknowledges a request only if it accepts all the records in it. After a refusal, the writes of that request
 * are therefore sent one at a time. A write that is refused again moves to a second queue, where it cannot block other
 * writes. A member whose store is full can thus still acknowledge deletes.
 */
import type { NodeId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import { countRecordsThatFit } from './batch.ts';
import type { AckRequestOptions } from './options.ts';

/** The limits of one request to a particular member. */
export interface AckRequestLimits {
  /** The maximum size of the records in the request, in bytes. */
  readonly maxPushBytes: number;
  /** Returns false for a record that would not reach the member, or that the member would not accept. */
  readonly canPush: (record: SignedRecord) => boolean;
}

/** Receives queued records that were not sent to the member, because their writes have finished. */
export type UnsentRecordsHandler = (member: NodeId, records: readonly SignedRecord[]) => void;

/** The reason why a request was not acknowledged. */
export type AckRequestFailure =
  /** No valid response arrived. */
  | 'unanswered'
  /** This node gave up on the request, because it was obsolete or its transport is failing. No pause follows. */
  | 'abandoned'
  /** The member refused this many of the records. */
  | { readonly refused: number };

interface QueuedRecord {
  readonly record: SignedRecord;
  readonly writeNumber: number;
  /** Whether this is the last record of its write. */
  readonly completesWrite: boolean;
  /** Whether the record was in a request that was partly refused, so that its write must now be sent alone. */
  mustBeSentAlone: boolean;
}

/** All unacknowledged records of one write are in the same queue, in order. */
interface RetryQueue {
  entries: QueuedRecord[];
  /** No request is sent from this queue before this time. */
  pausedUntil: number;
  /** The length of the pause after the next failure. */
  nextPauseMs: number;
}

interface InFlightRequest {
  readonly entries: readonly QueuedRecord[];
  readonly sourceQueue: RetryQueue;
  readonly startedAt: number;
}

/** The queues for one member. */
interface MemberQueues {
  readonly mainQueue: RetryQueue;
  /** Holds the writes that the member has refused. */
  readonly refusedQueue: RetryQueue;
  inFlight: InFlightRequest | null;
  /** The number of bytes that were queued since the records of finished writes were last removed. */
  bytesSinceCleanup: number;
}

/**
 * Holds, for each member, the records whose acknowledgement must be requested directly. Each write is identified by a
 * number. The parameter `now` is in ms on the monotonic clock.
 */
export class AckRequestQueues {
  readonly #isWritePending: (writeNumber: number) => boolean;
  readonly #onUnsent: UnsentRecordsHandler;
  readonly #options: AckRequestOptions;
  readonly #queuesByMember = new Map<NodeId, MemberQueues>();

  /** @param isWritePending Returns whether the write is still waiting for acknowledgements. */
  constructor(
    isWritePending: (writeNumber: number) => boolean,
    onUnsent: UnsentRecordsHandler,
    options: AckRequestOptions,
  ) {
    this.#onUnsent = onUnsent;
    this.#isWritePending = isWritePending;
    this.#options = options;
  }

  /** Queues the records of a write for this member. The write is ignored if the member's queues are full. */
  enqueue(member: NodeId, writeNumber: number, records: readonly SignedRecord[]): void {
    const queues = this.#getOrCreateQueues(member);
    if (queues.bytesSinceCleanup > this.#options.cleanupAfterBytes) {
      this.#handBackFinishedWrites(member, queues);
      this.#removeFinishedWrites(queues);
    }

    const queuedCount = queues.mainQueue.entries.length + queues.refusedQueue.entries.length;
    if (queuedCount + records.length > this.#options.maxQueuedRecords) return;

    records.forEach((record, index) => {
      queues.mainQueue.entries.push({
        record,
        writeNumber,
        completesWrite: index === records.length - 1,
        mustBeSentAlone: false,
      });
      queues.bytesSinceCleanup += record.bytes.length;
    });
  }

  hasQueuedRecords(member: NodeId): boolean {
    const queues = this.#queuesByMember.get(member);
    return queues !== undefined && queues.mainQueue.entries.length + queues.refusedQueue.entries.length > 0;
  }

  /**
   * Takes the records for the next request to this member, and marks that request as in flight.
   *
   * @returns The records, or null if a request is already in flight or nothing is ready to be sent.
   */
  startNextRequest(member: NodeId, now: number, limits: AckRequestLimits): readonly SignedRecord[] | null {
    const queues = this.#queuesByMember.get(member);
    if (queues === undefined || queues.inFlight !== null) return null;
    const maxBytes = Math.min(this.#options.maxBatchBytes, limits.maxPushBytes);

    for (const sourceQueue of [queues.refusedQueue, queues.mainQueue]) {
      if (now < sourceQueue.pausedUntil) continue;
      const { entries } = sourceQueue;

      const droppedRecords = this.#dropObsoleteWrites(entries, limits);
      if (sourceQueue === queues.mainQueue && droppedRecords.length > 0)
        this.#onUnsent(member, droppedRecords);

      const sendsOneWrite = sourceQueue === queues.mainQueue && entries[0]?.mustBeSentAlone === true;
      const candidates = sendsOneWrite ? entries.slice(0, countRecordsOfFirstWrite(entries)) : entries;
      const recordCount = countRecordsThatFit(iterateRecords(candidates), maxBytes);
      if (recordCount === 0) continue;

      const requestEntries = entries.splice(0, recordCount);
      queues.inFlight = { entries: requestEntries, sourceQueue, startedAt: now };
      return requestEntries.map(({ record }) => record);
    }
    return null;
  }

  /** Returns whether a pending write is queued behind an old request for which no write waits any more. */
  isBlockedByObsoleteRequest(member: NodeId, now: number): boolean {
    const queues = this.#queuesByMember.get(member);
    if (queues === undefined || queues.inFlight === null) return false;

    const { inFlight, mainQueue, refusedQueue } = queues;
    if (now - inFlight.startedAt < this.#options.maxObsoleteRequestAgeMs) return false;

    const isPending = ({ writeNumber }: QueuedRecord): boolean => this.#isWritePending(writeNumber);
    if (inFlight.entries.some(isPending)) return false;
    return mainQueue.entries.some(isPending) || refusedQueue.entries.some(isPending);
  }

  /** Returns the records of the request in flight, or null if no write needs their acknowledgement any more. */
  findRecordsNeedingAck(member: NodeId): readonly SignedRecord[] | null {
    const entries = this.#queuesByMember.get(member)?.inFlight?.entries ?? [];
    const completesPendingWrite = entries.some(
      ({ completesWrite, writeNumber }) => completesWrite && this.#isWritePending(writeNumber),
    );

    // If the request ends in the middle of a write, a later request completes that write. The later acknowledgement
    // does not cover these records, so this acknowledgement is needed too.
    const endsWithinWrite = entries.at(-1)?.completesWrite === false;

    if (!completesPendingWrite && !endsWithinWrite) return null;
    return entries.map(({ record }) => record);
  }

  /**
   * Records that the member has acknowledged all records of the request in flight.
   *
   * @returns The numbers of the writes that the member now has completely.
   */
  handleSuccess(member: NodeId): readonly number[] {
    const queues = this.#queuesByMember.get(member);
    if (queues === undefined || queues.inFlight === null) return [];

    const { entries, sourceQueue } = queues.inFlight;
    queues.inFlight = null;
    sourceQueue.nextPauseMs = this.#options.minRetryDelayMs;

    const lastEntries = entries.filter(({ completesWrite }) => completesWrite);
    return lastEntries.map(({ writeNumber }) => writeNumber);
  }

  /**
   * Records that the request in flight was not acknowledged. The writes that are still pending will be sent again.
   *
   * @returns The numbers of the writes that the member is now known to have refused.
   */
  handleFailure(member: NodeId, now: number, failure: AckRequestFailure): readonly number[] {
    const queues = this.#queuesByMember.get(member);
    if (queues === undefined || queues.inFlight === null) return [];

    const { entries, sourceQueue } = queues.inFlight;
    queues.inFlight = null;
    if (failure === 'abandoned') this.#handBackFinishedWrites(member, queues);
    sourceQueue.entries = [...entries, ...sourceQueue.entries];

    const isRefusal = typeof failure === 'object';
    if (isRefusal && sourceQueue === queues.mainQueue)
      return this.#isolateRefusedWrites(queues, entries, failure.refused, now);

    if (failure !== 'abandoned') this.#pauseQueue(sourceQueue, now);
    this.#removeFinishedWrites(queues);
    return [];
  }

  forget(member: NodeId): void {
    this.#queuesByMember.delete(member);
  }

  /**
   * Divides up the writes of a refused request. The response contains only the number of refused records. The writes
   * that can be identified as refused move to the refused queue, and the other writes will be sent one at a time.
   *
   * @param requestEntries The records of the request, which are at the front of the main queue again.
   * @returns The numbers of the writes that have moved.
   */
  #isolateRefusedWrites(
    { mainQueue, refusedQueue }: MemberQueues,
    requestEntries: readonly QueuedRecord[],
    refusedCount: number,
    now: number,
  ): readonly number[] {
    // An empty refused queue starts with the shortest pause, so that the refused writes are not sent again at once.
    if (refusedQueue.entries.length === 0) {
      refusedQueue.nextPauseMs = this.#options.minRetryDelayMs;
      this.#pauseQueue(refusedQueue, now);
    }

    const hadOnlyOneWrite = countRecordsOfFirstWrite(mainQueue.entries) >= requestEntries.length;
    // A member with a full store refuses every record that has a value, and accepts only deletes. If the count of
    // refused records fits that pattern, all writes with a value count as refused.
    const wereAllValuesRefused = refusedCount >= requestEntries.filter(hasValue).length;
    const wasEverythingRefused = hadOnlyOneWrite || refusedCount >= requestEntries.length;

    const refusedWrites = new Set<number>();
    const entriesToSendAlone: QueuedRecord[] = [];
    let remainingCount = requestEntries.length;
    while (remainingCount > 0) {
      const writeEntries = mainQueue.entries.splice(0, countRecordsOfFirstWrite(mainQueue.entries));
      // The request may have contained only the beginning of its last write.
      const sentEntries = writeEntries.slice(0, remainingCount);
      const wasRefused = wasEverythingRefused || (wereAllValuesRefused && sentEntries.some(hasValue));

      if (wasRefused) {
        refusedQueue.entries.push(...writeEntries);
        for (const { writeNumber } of writeEntries) refusedWrites.add(writeNumber);
      } else {
        entriesToSendAlone.push(...writeEntries);
      }
      remainingCount -= writeEntries.length;
    }

    for (const entry of entriesToSendAlone) entry.mustBeSentAlone = true;
    mainQueue.entries = entriesToSendAlone.concat(mainQueue.entries);
    return [...refusedWrites];
  }

  /**
   * Drops the writes at the front of a queue that have finished, or whose next record cannot be delivered. A write of
   * the second kind times out, but delays no other write.
   *
   * @returns The dropped records.
   */
  #dropObsoleteWrites(entries: QueuedRecord[], limits: AckRequestLimits): readonly SignedRecord[] {
    const droppedRecords: SignedRecord[] = [];
    while (entries[0] !== undefined) {
      const { writeNumber, record } = entries[0];
      if (this.#isWritePending(writeNumber) && limits.canPush(record)) break;

      droppedRecords.push(...iterateRecords(entries.splice(0, countRecordsOfFirstWrite(entries))));
    }
    return droppedRecords;
  }

  /** Pauses the queue, and doubles the length of the next pause. */
  #pauseQueue(queue: RetryQueue, now: number): void {
    queue.pausedUntil = now + queue.nextPauseMs;
    queue.nextPauseMs = Math.min(2 * queue.nextPauseMs, this.#options.maxRetryDelayMs);
  }

  /** Call this before `#removeFinishedWrites`, and before the records in flight return to the queue. */
  #handBackFinishedWrites(member: NodeId, { mainQueue }: MemberQueues): void {
    const finishedEntries = mainQueue.entries.filter(({ writeNumber }) => !this.#isWritePending(writeNumber));
    if (finishedEntries.length > 0) this.#onUnsent(member, [...iterateRecords(finishedEntries)]);
  }

  /** Removes the records of the writes that have succeeded or timed out. */
  #removeFinishedWrites(queues: MemberQueues): void {
    for (const queue of [queues.mainQueue, queues.refusedQueue]) {
      queue.entries = queue.entries.filter(({ writeNumber }) => this.#isWritePending(writeNumber));
    }
    queues.bytesSinceCleanup = 0;
  }

  #getOrCreateQueues(member: NodeId): MemberQueues {
    const existingQueues = this.#queuesByMember.get(member);
    if (existingQueues !== undefined) return existingQueues;

    const queues: MemberQueues = {
      mainQueue: this.#createQueue(),
      refusedQueue: this.#createQueue(),
      inFlight: null,
      bytesSinceCleanup: 0,
    };
    this.#queuesByMember.set(member, queues);
    return queues;
  }

  #createQueue(): RetryQueue {
    return { entries: [], pausedUntil: 0, nextPauseMs: this.#options.minRetryDelayMs };
  }
}

/** Returns false for the record of a delete. */
function hasValue({ record }: QueuedRecord): boolean {
  return record.value !== null;
}

function countRecordsOfFirstWrite(entries: readonly QueuedRecord[]): number {
  const lastIndex = entries.findIndex(({ completesWrite }) => completesWrite);

  // The last record may be missing, because a clean-up can remove it while the write's earlier records are in flight.
  if (lastIndex === -1) return entries.length;
  return lastIndex + 1;
}

/** This function is a generator, because a queue may be long and a request takes only its first records. */
function* iterateRecords(entries: readonly QueuedRecord[]): Generator<SignedRecord, void, undefined> {
  for (const { record } of entries) yield record;
}
