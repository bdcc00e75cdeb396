/**
 * Exchanges the records that a comparison of the Merkle tries (descent.ts) has found on only one of two nodes. It pulls
 * the peer's records and pushes this node's records, as many per request as the limits allow. Each anti-entropy session
 * (session.ts) has one instance.
 *
 * The peer may respond that a pushed record has already been replaced or deleted. This class only collects the ids of
 * such records. When the session ends, reconciler.ts decides whether to remove them from this node.
 */
import type { RecordId } from '../ids.ts';
import { RecordListSizeEstimator } from '../record-list.ts';
import { isBodyAvailable } from '../state/memory/record-bodies.ts';
import type { Replica } from '../state/replica.ts';
import { RECORD_LIMITS, type SignedRecord } from '../state/record.ts';
import { selectRecordsThatFit } from './responder.ts';
import { NO_TRANSFER_LIMITS, type TransferLimits } from './transfer-limits.ts';
import { MIN_SHARED_LINK_CAPACITY_BYTES, type TransferOptions } from './options.ts';
import type { SyncResponse, SyncRequest } from './messages.ts';
import { needsSpace, PushRejections } from './push-rejections.ts';

/** The request that is waiting for its response. The response removes the request's ids from the queues. */
interface PendingTransfer {
  /** How many ids from the front of the pull queue were requested. */
  readonly pullCount: number;
  /** How many ids from the front of the push queue were sent or skipped. */
  readonly pushCount: number;
  readonly pushedRecords: readonly SignedRecord[];
}

/** The number of requested records grows by at most this factor from one request to the next. */
const MAX_PULL_GROWTH_FACTOR = 2;

/** The records that a session still has to pull and to push. */
export class Transfers {
  readonly #options: TransferOptions;
  readonly #limits: TransferLimits;
  /**
   * Messages never exceed the sizes that applied when the session began. Otherwise they would grow until a request
   * fails, which would end the session and discard its queues.
   */
  readonly #initialLimits: Pick<TransferLimits, 'maxPullBytes' | 'maxPushBytes'>;
  #pullQueue: RecordId[] = [];
  #pushQueue: RecordId[] = [];
  readonly #rejections = new PushRejections();
  /** All ids that have ever been in either queue. */
  readonly #everQueuedIds = new Set<RecordId>();
  #pendingTransfer: PendingTransfer | null = null;
  /**
   * How many requested ids the peer looked up for the last response, and the total size of the records that it sent.
   */
  #lastResponse = { idCount: 0, bytes: 0 };
  /** True if either node has withheld or refused a record. */
  hasSkippedRecords = false;
  /** The records that the peer listed but did not send, because it has replaced them since or cannot read them. */
  readonly undeliveredIds = new Set<RecordId>();
  /** True if the peer has a record that this node refuses. */
  hasRefusedRecords = false;
  /** The pushed records that the peer has reported as already replaced. */
  readonly idsReplacedOnPeer: RecordId[] = [];
  pulledCount = 0;
  pushedCount = 0;

  constructor(options: TransferOptions, limits: TransferLimits) {
    this.#options = options;
    this.#limits = limits;
    this.#initialLimits = { maxPullBytes: limits.maxPullBytes, maxPushBytes: limits.maxPushBytes };
  }

  /** Queues a record that only the peer has, unless the record has been queued before. */
  queuePull(id: RecordId): void {
    this.#enqueueOnce(this.#pullQueue, id);
  }

  /** Queues a record that only this node has, unless the record has been queued before. */
  queuePush(id: RecordId): void {
    this.#enqueueOnce(this.#pushQueue, id);
  }

  get hasPendingRequest(): boolean {
    return this.#pendingTransfer !== null;
  }

  get #areQueuesEmpty(): boolean {
    return this.#pullQueue.length + this.#pushQueue.length === 0;
  }

  /** Returns the next request, or null if nothing remains to be pulled or pushed. */
  createNextRequest(replica: Replica): (SyncRequest & { type: 'transfer' }) | null {
    this.#dequeueReceivedRecords(replica);
    this.#dequeueUnwantedRecords();
    if (this.#areQueuesEmpty) return null;

    const maxIdCount = Math.min(this.#options.maxRequestedIds, this.#estimateRecordsPerResponse());
    const requestedIds = this.#pullQueue.slice(0, maxIdCount);

    const maxBytes = Math.min(
      this.#options.maxPushBytes,
      this.#limits.maxPushBytes,
      this.#initialLimits.maxPushBytes,
    );
    const selection = selectRecordsThatFit(this.#readPushCandidates(replica), maxBytes);
    const records = selection.records;

    // `consumedCount` counts the queued records that were either selected or skipped. If all were skipped, the queue is
    // cleared in order to avoid an empty request.
    const hasSkippedWholeQueue = records.length === 0 && selection.consumedCount === this.#pushQueue.length;
    if (this.hasSkippedRecords && hasSkippedWholeQueue) this.#pushQueue = [];
    if (this.#areQueuesEmpty) return null;

    this.#pendingTransfer = {
      pullCount: requestedIds.length,
      pushCount: selection.consumedCount,
      pushedRecords: records,
    };
    return { type: 'transfer', root: replica.getRoot(), want: requestedIds, records };
  }

  /** Processes a response. Returns a code for what is wrong with the response, or null if the response is valid. */
  onResponse(response: SyncResponse): string | null {
    const transfer = this.#pendingTransfer;
    this.#pendingTransfer = null;
    if (transfer === null || response.type !== 'transferred') return 'wrong_reply_type';

    // The peer looks up the requested ids in order, and may stop early. `answered` tells how far it got.
    const lookedUpCount = response.answered;
    if (lookedUpCount > transfer.pullCount || response.records.length > lookedUpCount)
      return 'wrong_answered_count';
    if (transfer.pullCount > 0 && lookedUpCount === 0) return 'no_progress';

    // `covered` lists the positions of the pushed records that the peer has already replaced.
    const replacedPositions = new Set(response.covered);
    const replacedRecords = transfer.pushedRecords.filter((_record, position) =>
      replacedPositions.has(position),
    );
    // The counts differ if a position is repeated or out of range.
    if (replacedRecords.length !== response.covered.length) return 'wrong_covered_position';

    this.#recordPullOutcome(lookedUpCount, response.records);
    this.#recordPushOutcome(transfer, replacedRecords, response.refused);
    return null;
  }

  #recordPullOutcome(lookedUpCount: number, receivedRecords: readonly SignedRecord[]): void {
    const lookedUpIds = this.#pullQueue.splice(0, lookedUpCount);
    for (const id of lookedUpIds) this.undeliveredIds.add(id);
    for (const { id } of receivedRecords) this.undeliveredIds.delete(id);

    const sizeCounter = new RecordListSizeEstimator();
    const receivedBytes = receivedRecords.reduce((total, record) => total + sizeCounter.add(record), 0);
    this.#lastResponse = { idCount: lookedUpCount, bytes: receivedBytes };
    this.pulledCount += receivedRecords.length;
  }

  #recordPushOutcome(
    transfer: PendingTransfer,
    replacedRecords: readonly SignedRecord[],
    refusedCount: number,
  ): void {
    this.#pushQueue.splice(0, transfer.pushCount);
    this.pushedCount += transfer.pushedRecords.length - replacedRecords.length;
    if (refusedCount > 0) this.hasSkippedRecords = true;

    // A peer that is full refuses every record that needs space. The response gives only the number of refusals, so the
    // peer is assumed to be full if that number covers all such records. `#rejections` then stops further such pushes.
    const recordsNeedingSpace = transfer.pushedRecords.filter(needsSpace);
    if (refusedCount >= recordsNeedingSpace.length) this.#rejections.add(recordsNeedingSpace);

    for (const { id } of replacedRecords) this.idsReplacedOnPeer.push(id);
  }

  /**
   * Estimates how many records to request so that the response stays within the page size (`maxPullBytes`). The sizes
   * of the records are unknown, so the first request assumes the largest possible size. The count then doubles while
   * the responses have room.
   */
  #estimateRecordsPerResponse(): number {
    const maxBytes = Math.min(this.#limits.maxPullBytes, this.#initialLimits.maxPullBytes);
    // No estimate is needed for the largest page size, because the responder enforces that size itself.
    if (maxBytes >= NO_TRANSFER_LIMITS.maxPullBytes) return Infinity;

    const worstCaseCount = Math.max(1, maxBytes / RECORD_LIMITS.maxValueBytes);
    // The page size is this small only after messages have been cut off, so a larger count would be too risky.
    if (maxBytes < MIN_SHARED_LINK_CAPACITY_BYTES) return Math.floor(worstCaseCount);

    // Before the first response, `idCount` is 0, so the worst-case count is used.
    const growthFactor = Math.min(MAX_PULL_GROWTH_FACTOR, maxBytes / this.#lastResponse.bytes);
    const extrapolatedCount = this.#lastResponse.idCount * growthFactor;
    return Math.floor(Math.max(worstCaseCount, extrapolatedCount));
  }

  /**
   * Removes the records that gossip or another session has delivered since they were queued. Only the ids that could be
   * part of the next request are checked. Looking up a 'stub' avoids reading a large value from the disk.
   */
  #dequeueReceivedRecords(replica: Replica): void {
    const { maxRequestedIds } = this.#options;
    this.#pullQueue = this.#pullQueue.filter(
      (id, index) => index >= maxRequestedIds || replica.findRecord(id, 'stub') === null,
    );
  }

  /** Removes the records that this node would refuse. A later session requests them. */
  #dequeueUnwantedRecords(): void {
    const { isUnwanted } = this.#limits;
    if (!this.#pullQueue.some(isUnwanted)) return;

    this.#pullQueue = this.#pullQueue.filter((id) => !isUnwanted(id));
    this.hasRefusedRecords = true;
    this.hasSkippedRecords = true;
  }

  /** Reads the queued records one at a time. Yields null for a record that no longer exists or may not be sent. */
  *#readPushCandidates(replica: Replica): Generator<SignedRecord | null, void, undefined> {
    for (const id of this.#pushQueue) {
      // A stub is a record whose value, if it is large, has not been read from the disk.
      const stub = replica.findRecord(id, 'stub');
      if (stub === null) {
        yield null;
        continue;
      }

      const record = this.#loadIfSendable(stub, replica);
      if (record === null) this.hasSkippedRecords = true;
      yield record;
    }
  }

  /** Returns the complete record, or null if it is unreadable, would not arrive, or would not be accepted. */
  #loadIfSendable(stub: SignedRecord, replica: Replica): SignedRecord | null {
    if (this.#rejections.shouldSkip(stub)) return null;

    const record = isBodyAvailable(stub) ? stub : replica.findRecord(stub.id);
    return record !== null && this.#limits.canPush(record) ? record : null;
  }

  #enqueueOnce(queue: RecordId[], id: RecordId): void {
    if (this.#everQueuedIds.has(id)) return;

    this.#everQueuedIds.add(id);
    queue.push(id);
  }
}
