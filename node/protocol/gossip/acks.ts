/**
 * Tracks the writes that wait until enough members have stored them, as the `w=` parameter of a write demands.
 * gossip.ts uses this class. A member confirms with an acknowledgement, which is its signed statement that records are
 * on its disk.
 *
 * Gossip delivers the records to all members in batches. Each batch has a number, with which a member acknowledges the
 * whole batch at once (ADR 33). A member that gossip does not reach gets a direct request instead (ack-requests.ts).
 * So does a member whose acknowledgement is overdue (hedger.ts).
 */
import { always, sometimes } from '../assertions.ts';
import type { NodeId, RecordId } from '../ids.ts';
import type { WriteOutcome } from '../inputs-effects.ts';
import type { SignedRecord } from '../state/record.ts';
import { AckRequestQueues, type UnsentRecordsHandler } from './ack-requests.ts';
import { ACK_REQUEST_DEFAULTS, PASSIVE_REQUEST_INTERVAL_MS } from './options.ts';
import type { SignatureCollection } from './signatures.ts';

/** A write that is waiting for acknowledgements. Points in time are in ms on the monotonic clock. */
export interface WriteAwaitingAcks {
  /** The number of members that must have the write, including this node. */
  readonly requiredAcks: number;
  /** The number of zones (sites or racks) that those members must span, or 0 if zones do not matter. */
  readonly requiredZones: number;
  /** Whether the write succeeds with a shortfall once too few members can still acknowledge it. */
  readonly acceptsFewer: boolean;
  /** The members that have refused to store the write, for example because they are full or recovering. */
  readonly refusedBy: Set<NodeId>;
  /** The members that have the write, including this node. */
  readonly acknowledgedBy: Set<NodeId>;
  /** The description of the written keys, for the reply to the client. */
  readonly written: Extract<WriteOutcome, { readonly ok: true }>['written'];
  readonly records: readonly SignedRecord[];
  /** Collects the members' signatures for the reply. It is null if the client did not request them. */
  readonly signatures: SignatureCollection | null;
  /** The number of the write's records that gossip has not published yet. */
  unpublishedCount: number;
  /** The numbers of the batches that carried the published records. */
  readonly batchNumbers: Set<number>;
  /** From this time on, all members that have not acknowledged the write get direct requests, even without hedges. */
  readonly directRequestsDueAt: number;
  /** The members for which a direct request has been queued. */
  readonly requestedMembers: Set<NodeId>;
  /**
   * The next time at which requests go to passive members. In a large cluster, this node stays in contact with only
   * some members, and the others are called passive.
   */
  passiveRequestsDueAt: number;
}

/** The properties of a write that the caller supplies. */
type WriteRequirements = Pick<
  WriteAwaitingAcks,
  'requiredAcks' | 'requiredZones' | 'acceptsFewer' | 'written' | 'records' | 'signatures'
>;

/** A write that has enough acknowledgements. */
export interface CompletedWrite {
  /** The write's number, which is the number of the client's request. */
  readonly request: number;
  readonly write: WriteAwaitingAcks;
}

/** The part of a record that an acknowledgement signs. */
export type RecordReference = Pick<SignedRecord, 'id'>;

/** A batch that gossip has published, and whose acknowledgements some writes are waiting for. */
interface PublishedBatch {
  /** Only the ids are stored, so that a small pending write does not keep the values of other writes in memory. */
  readonly records: readonly RecordReference[];
  /** The request numbers of the pending writes that have records in this batch. */
  readonly writeNumbers: Set<number>;
  /** For each member that has sent an acknowledgement, whether its signature was valid. */
  readonly isAckValidByMember: Map<NodeId, boolean>;
  /** The members that have forwarded an invalid signature. Anything else that they forward is ignored. */
  readonly untrustedRelays: Set<NodeId>;
}

/** Returns the number of zones that these members span. */
export type ZoneCounter = (members: Iterable<NodeId>) => number;

/** Counts the acknowledgements of pending writes. A write is identified by the number of its client's request. */
export class AckTracker {
  /** The pending writes by their number, starting with the oldest. */
  readonly #pendingWrites = new Map<number, WriteAwaitingAcks>();
  readonly #batchesByNumber = new Map<number, PublishedBatch>();
  /** Maps each record of a pending write that has not been published yet to the number of its write. */
  readonly #unpublishedRecords = new Map<RecordId, number>();
  /** Maps each record of a write whose client wants the signatures to that write's collection of signatures. */
  readonly #signaturesByRecord = new Map<RecordId, SignatureCollection>();
  #lastBatchNumber: number;
  readonly #countZones: ZoneCounter;
  readonly directRequests: AckRequestQueues;

  /**
   * @param lastBatchNumber The numbering of batches continues after this number. It should be random, so that
   *   acknowledgements that were meant for an earlier process of this node match no batch.
   */
  constructor(lastBatchNumber: number, countZones: ZoneCounter, onUnsent: UnsentRecordsHandler) {
    const isWritePending = (writeNumber: number): boolean => this.#pendingWrites.has(writeNumber);
    this.directRequests = new AckRequestQueues(isWritePending, onUnsent, ACK_REQUEST_DEFAULTS);
    this.#countZones = countZones;
    this.#lastBatchNumber = lastBatchNumber;
  }

  /** Whether no write is waiting for acknowledgements. */
  get isIdle(): boolean {
    return this.#pendingWrites.size === 0;
  }

  /**
   * Whether gossip should publish its next batch without the usual pause. This is the case if pending writes have
   * unpublished records, and no earlier batch is still waiting for acknowledgements.
   */
  get needsImmediateBatch(): boolean {
    return this.#unpublishedRecords.size > 0 && this.#batchesByNumber.size === 0;
  }

  /** Returns whether the record belongs to a pending write, and has not been published yet. */
  isAwaitedAndUnpublished({ id }: RecordReference): boolean {
    return this.#unpublishedRecords.has(id);
  }

  /**
   * Starts tracking a write. This node's own copy counts as the first acknowledgement.
   *
   * @param directRequestsDueAt The time at which the write stops relying on gossip, and all members get requests.
   */
  addWrite(
    writeNumber: number,
    requirements: WriteRequirements,
    selfId: NodeId,
    directRequestsDueAt: number,
  ): void {
    // `always` asserts an invariant.
    always(!this.#pendingWrites.has(writeNumber), 'a write waits only once');
    const { requiredAcks, requiredZones, acceptsFewer, written, records, signatures } = requirements;

    this.#pendingWrites.set(writeNumber, {
      requiredAcks,
      requiredZones,
      written,
      records,
      signatures,
      acceptsFewer,
      refusedBy: new Set(),
      acknowledgedBy: new Set([selfId]),
      unpublishedCount: records.length,
      batchNumbers: new Set(),
      directRequestsDueAt,
      passiveRequestsDueAt: directRequestsDueAt,
      requestedMembers: new Set(),
    });

    for (const { id } of records) {
      this.#unpublishedRecords.set(id, writeNumber);
      if (signatures !== null) this.#signaturesByRecord.set(id, signatures);
    }
  }

  /**
   * Adds a valid signature to the writes whose clients want the signatures. This must be called before the member's
   * acknowledgement is counted, because counting it may complete the write.
   */
  collectSignature(member: NodeId, records: readonly RecordReference[], signature: Uint8Array): void {
    if (this.#signaturesByRecord.size === 0) return;

    const recordIds = records.map(({ id }) => id);
    const affectedCollections = new Set(recordIds.map((id) => this.#signaturesByRecord.get(id)));
    for (const collection of affectedCollections) collection?.add(member, recordIds, signature);
  }

  /**
   * Records that gossip is publishing these records as one batch.
   *
   * @returns The number of the batch, or null if no write waits for any of the records.
   */
  registerBatch(records: readonly SignedRecord[]): number | null {
    if (this.#unpublishedRecords.size === 0) return null;

    const batchNumber = this.#lastBatchNumber + 1;
    const writeNumbers = new Set<number>();
    for (const { id } of records) {
      const writeNumber = this.#unpublishedRecords.get(id);
      if (writeNumber === undefined) continue;
      const write = this.#pendingWrites.get(writeNumber);
      if (write === undefined) continue;

      this.#unpublishedRecords.delete(id);
      write.unpublishedCount -= 1;
      always(
        write.unpublishedCount >= 0,
        "a waiting write's records are counted once when they are published",
      );
      write.batchNumbers.add(batchNumber);
      // `sometimes` only marks a rare case for the coverage report.
      sometimes(write.batchNumbers.size > 1, 'a write waits for the acknowledgements of several batches');
      writeNumbers.add(writeNumber);
    }
    if (writeNumbers.size === 0) return null;

    this.#lastBatchNumber = batchNumber;
    this.#batchesByNumber.set(batchNumber, {
      records: records.map(({ id }) => ({ id })),
      writeNumbers,
      isAckValidByMember: new Map(),
      untrustedRelays: new Set(),
    });
    return batchNumber;
  }

  /**
   * Returns the records that the member's acknowledgement of this batch must sign. Returns null if no write waits for
   * the batch any more, or if the member has already sent an acknowledgement.
   */
  findRecordsToAcknowledge(member: NodeId, batchNumber: number): readonly RecordReference[] | null {
    const batch = this.#batchesByNumber.get(batchNumber);
    if (batch === undefined || batch.isAckValidByMember.has(member)) return null;
    return batch.records;
  }

  /** Returns whether the acknowledgements that the member `relay` forwards for this batch are worth verifying. */
  isRelayTrusted(relay: NodeId, batchNumber: number): boolean {
    const batch = this.#batchesByNumber.get(batchNumber);
    return batch !== undefined && !batch.untrustedRelays.has(relay);
  }

  /** Records that the member `relay` has forwarded an invalid signature. The alleged signer is not blamed. */
  recordBadRelay(relay: NodeId, batchNumber: number): void {
    this.#batchesByNumber.get(batchNumber)?.untrustedRelays.add(relay);
  }

  /** Records the member's acknowledgement of a batch, and returns the writes that are now complete. */
  handleBatchAck(member: NodeId, batchNumber: number, isSignatureValid: boolean): readonly CompletedWrite[] {
    const batch = this.#batchesByNumber.get(batchNumber);
    if (batch === undefined) return [];
    batch.isAckValidByMember.set(member, isSignatureValid);

    // The set is copied, because completing a write removes the write from the set.
    return [...batch.writeNumbers].flatMap((writeNumber) => {
      if (!this.#hasAcknowledgedAllBatches(member, writeNumber)) return [];
      return this.#countAcknowledgement(writeNumber, member);
    });
  }

  /** Queues a direct request for this member's acknowledgement of this write. */
  queueRequest(member: NodeId, writeNumber: number): void {
    const write = this.#pendingWrites.get(writeNumber);
    if (write === undefined) return;

    write.requestedMembers.add(member);
    this.directRequests.enqueue(member, writeNumber, write.records);
  }

  /**
   * Queues direct requests for the writes that this member has not acknowledged.
   *
   * @param dueBy Only the writes whose requests are due by this time are included. Infinity includes all writes.
   */
  queueMissingRequests(member: NodeId, dueBy: number): void {
    this.#queueRequestsWhere(member, (write) => write.directRequestsDueAt <= dueBy);
  }

  /** Queues direct requests for the writes that contain any of these records, unless the member has responded. */
  queueRequestsForRecords(member: NodeId, records: readonly RecordReference[]): void {
    const recordIds = new Set(records.map(({ id }) => id));
    this.#queueRequestsWhere(member, (write) => write.records.some(({ id }) => recordIds.has(id)));
  }

  /**
   * Returns the writes whose acknowledgements are overdue, so that the caller can send requests to passive members. A
   * write is returned again after `PASSIVE_REQUEST_INTERVAL_MS`.
   */
  collectOverdueWrites(now: number): readonly (readonly [writeNumber: number, write: WriteAwaitingAcks])[] {
    const overdueWrites: [number, WriteAwaitingAcks][] = [];
    for (const [writeNumber, write] of this.#pendingWrites) {
      if (write.passiveRequestsDueAt > now) continue;

      write.passiveRequestsDueAt = now + PASSIVE_REQUEST_INTERVAL_MS;
      overdueWrites.push([writeNumber, write]);
    }
    return overdueWrites;
  }

  /** Records that the member has acknowledged its direct request, and returns the writes that are now complete. */
  handleRequestSuccess(member: NodeId): readonly CompletedWrite[] {
    const writeNumbers = this.directRequests.handleSuccess(member);
    return writeNumbers.flatMap((writeNumber) => this.#countAcknowledgement(writeNumber, member));
  }

  /** Records that the member has refused this many records of its direct request. */
  handleRequestRefusal(member: NodeId, now: number, refused: number): void {
    const refusedWrites = this.directRequests.handleFailure(member, now, { refused });
    for (const writeNumber of refusedWrites) this.#pendingWrites.get(writeNumber)?.refusedBy.add(member);
  }

  /**
   * Lists the writes that accept fewer acknowledgements, and that cannot get enough of them any more.
   *
   * @param responders The members that may still respond, including this node.
   */
  listHopelessWrites(responders: readonly NodeId[]): readonly number[] {
    const writeNumbers: number[] = [];
    for (const [
      writeNumber,
      { acceptsFewer, acknowledgedBy, refusedBy, requiredAcks },
    ] of this.#pendingWrites) {
      if (!acceptsFewer) continue;

      const awaitedMembers = responders.filter((id) => !acknowledgedBy.has(id) && !refusedBy.has(id));
      if (acknowledgedBy.size + awaitedMembers.length < requiredAcks) writeNumbers.push(writeNumber);
    }
    return writeNumbers;
  }

  /** Drops the direct requests to this member. The member may get new requests for the same writes later. */
  forget(member: NodeId): void {
    this.directRequests.forget(member);
    for (const write of this.#pendingWrites.values()) write.requestedMembers.delete(member);
  }

  /** Stops tracking a write that no longer waits. Returns the write, or null if it was no longer pending. */
  expire(writeNumber: number): WriteAwaitingAcks | null {
    const write = this.#pendingWrites.get(writeNumber);
    if (write === undefined) return null;

    this.#removeWrite(writeNumber, write);
    return write;
  }

  #queueRequestsWhere(member: NodeId, isSelected: (write: WriteAwaitingAcks) => boolean): void {
    for (const [writeNumber, write] of this.#pendingWrites) {
      const isMissing = !write.acknowledgedBy.has(member) && !write.requestedMembers.has(member);
      if (isMissing && isSelected(write)) this.queueRequest(member, writeNumber);
    }
  }

  /** Returns whether all records of the write are published, and the member has acknowledged each of their batches. */
  #hasAcknowledgedAllBatches(member: NodeId, writeNumber: number): boolean {
    const write = this.#pendingWrites.get(writeNumber);
    if (write === undefined || write.unpublishedCount > 0) return false;

    return [...write.batchNumbers].every((batchNumber) => {
      const batch = this.#batchesByNumber.get(batchNumber);
      return batch?.isAckValidByMember.get(member) === true;
    });
  }

  /** Records that the member has the whole write. The result contains the write if it is now complete, or is empty. */
  #countAcknowledgement(writeNumber: number, member: NodeId): readonly CompletedWrite[] {
    const write = this.#pendingWrites.get(writeNumber);
    if (write === undefined) return [];
    write.acknowledgedBy.add(member);

    // mutation point: wait-for-acknowledgements
    if (write.acknowledgedBy.size < write.requiredAcks) return [];
    const lacksZones =
      write.requiredZones > 0 && this.#countZones(write.acknowledgedBy) < write.requiredZones;
    if (lacksZones) return [];

    this.#removeWrite(writeNumber, write);
    return [{ request: writeNumber, write }];
  }

  #removeWrite(writeNumber: number, write: WriteAwaitingAcks): void {
    this.#pendingWrites.delete(writeNumber);

    for (const { id } of write.records) {
      this.#unpublishedRecords.delete(id);
      if (write.signatures !== null) this.#signaturesByRecord.delete(id);
    }

    for (const batchNumber of write.batchNumbers) {
      const batch = this.#batchesByNumber.get(batchNumber);
      if (batch === undefined) continue;

      batch.writeNumbers.delete(writeNumber);
      if (batch.writeNumbers.size === 0) this.#batchesByNumber.delete(batchNumber);
    }

    if (this.isIdle) {
      const leftoverCount =
        this.#batchesByNumber.size + this.#unpublishedRecords.size + this.#signaturesByRecord.size;
      always(leftoverCount === 0, 'nothing is kept for writes that no longer wait');
    }
  }
}

/**
 * Converts the `w=` parameter of a write into a number of members.
 *
 * @param memberCount The number of members that count towards quorums, including this node.
 */
export function computeRequiredAcks(requirement: number | 'majority' | 'all', memberCount: number): number {
  switch (requirement) {
    case 'majority':
      return Math.floor(memberCount / 2) + 1;
    case 'all':
      return memberCount;
    default:
      return requirement;
  }
}
