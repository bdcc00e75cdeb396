/**
 * Verifies the signatures of the records in a peer's message, before intake.ts passes the records to the protocol core.
 * Records that this node already has are not verified again.
 *
 * A large message must not delay heartbeats, so it is split up twice. The records go to the verifier (see node/signing)
 * in *batches*, and the valid records then go to the core in *parts*.
 *
 * An author signs several records together, as one commit. Adjacent records of a commit share one signature object,
 * `record.signedStatement`, so the cost of a batch depends on its number of signatures rather than its number of
 * records.
 */
import type { Verifier } from '../ports.ts';
import type { LatticeEvent, LungName } from '../protocol/events.ts';
import type { NodeId } from '../protocol/ids.ts';
import type { StateView } from '../protocol/read-view.ts';
import { trustStoredRecord, type SignedRecord, type VerifiedRecord } from '../protocol/state/record.ts';
import type { Driver } from './driver.ts';
import { startCallbackTask, type Task } from './fair-scheduler.ts';

export interface MessageVerifierDependencies {
  /** The driver runs the core, and flushes the core's changes to the store on disk. */
  readonly driver: Pick<Driver, 'backlogBytes' | 'failure'>;
  readonly core: { readonly state: Pick<StateView, 'findRecord'> };
  readonly verifier: Verifier;
  /** Reports refused messages and records to the node's event log. */
  readonly emit: (event: LatticeEvent) => void;
}

/** The sizes of the batches in which a message is verified, and of the parts in which the core merges it. */
export interface MessageVerifierOptions {
  /**
   * The maximum number of signatures that go to the verifier in one batch. Default 64, which takes 4 ms in a worker
   * thread or in the main thread.
   */
  readonly maxSignaturesPerBatch: number;
  /**
   * The maximum number of batches of one message that are with the verifier at the same time. Default 8, which keeps
   * the verifier's threads busy while the core merges a part.
   */
  readonly maxBatchesInFlight: number;
  /**
   * The number of records that the core merges at once if this node has requested them. Default 1024, which takes 20
   * ms. Smaller parts are less efficient, because each flush to the disk computes a hash of the state (the Merkle
   * root).
   */
  readonly requestedRecordsPerPart: number;
  /**
   * The number of records that the core merges at once if this node has not requested them. Default 128, which normally
   * takes 5 ms, and 40 ms in the worst case. An honest peer rarely sends more records than this without a request.
   */
  readonly unsolicitedRecordsPerPart: number;
  /**
   * Unsolicited records are refused while the bytes that wait for the next flush exceed this limit. The node fetches
   * those records later. Requested records need no limit, because this node requests more only after the earlier
   * records are on disk.
   *
   * The default of 16 MiB is an estimate. Flushing a backlog takes four times its size in memory.
   */
  readonly maxBacklogBytes: number;
}

export const MESSAGE_VERIFIER_DEFAULTS: MessageVerifierOptions = {
  maxSignaturesPerBatch: 64,
  maxBatchesInFlight: 8,
  requestedRecordsPerPart: 1_024,
  unsolicitedRecordsPerPart: 128,
  maxBacklogBytes: 16_777_216,
};

/** The records of one message, and their origin. */
interface ReceivedRecords {
  /** The transport that delivered the message. */
  readonly lung: LungName;
  readonly peer: NodeId;
  /** Whether the records are the response to a request of this node. */
  readonly isRequested: boolean;
  readonly records: readonly SignedRecord[];
}

/** A task with one result for each record of a batch: the verified record, or null if its signature is invalid. */
type BatchTask = Task<readonly (VerifiedRecord | null)[]>;

/** Turns signed records into verified records, and reports forged records. */
export class MessageVerifier {
  readonly #dependencies: MessageVerifierDependencies;
  readonly #options: MessageVerifierOptions;

  constructor(dependencies: MessageVerifierDependencies, options: MessageVerifierOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  /**
   * Verifies the records of a message. The valid records keep their order, because acknowledgements and responses
   * depend on it. The method is a `Task`: a generator that yields whenever the scheduler may run other work.
   *
   * @param onPartVerified receives valid records in parts while the rest is still being verified. Merging a large
   *   message at once would delay heartbeats.
   * @returns the valid records that were not passed to `onPartVerified`, or null if the whole message is refused
   */
  *verify(
    { lung, peer, isRequested, records }: ReceivedRecords,
    onPartVerified?: (records: readonly VerifiedRecord[]) => void,
  ): Task<readonly VerifiedRecord[] | null> {
    if (records.length === 0) return [];
    const { driver, emit } = this.#dependencies;
    const { maxBatchesInFlight, maxBacklogBytes, requestedRecordsPerPart, unsolicitedRecordsPerPart } =
      this.#options;

    // After a failure, the store refuses writes, so new records would only fill the memory.
    if (driver.failure !== null) return null;
    if (!isRequested && driver.backlogBytes > maxBacklogBytes) {
      emit({ type: 'refused', peer, lung, what: 'message', reason: 'disk_behind' });
      return null;
    }

    const partSize = isRequested ? requestedRecordsPerPart : unsolicitedRecordsPerPart;
    const batchesInFlight: BatchTask[] = [];
    let validRecords: VerifiedRecord[] = [];
    let batchStart = 0;
    // Each iteration collects the results of one batch. The loop ends when no batch is left.
    for (;;) {
      // Keep the verifier supplied with batches.
      while (batchStart < records.length && batchesInFlight.length < maxBatchesInFlight) {
        const batchEnd = this.#findBatchEnd(records, batchStart, partSize);
        batchesInFlight.push(this.#startBatch(records.slice(batchStart, batchEnd)));
        batchStart = batchEnd;
        yield;
      }

      const oldestBatch = batchesInFlight.shift();
      if (oldestBatch === undefined) return validRecords;

      // Hand over a full part while the verifier works on the batches in flight.
      if (onPartVerified !== undefined && validRecords.length >= partSize) {
        onPartVerified(validRecords);
        validRecords = [];
        yield;
      }

      const results = yield* oldestBatch;
      for (const verifiedRecord of results) {
        if (verifiedRecord !== null) validRecords.push(verifiedRecord);
        else emit({ type: 'refused', peer, lung, what: 'record', reason: 'bad_signature' });
      }
    }
  }

  /** Returns the index after the last record of the batch that begins at `start`. */
  #findBatchEnd(records: readonly SignedRecord[], start: number, maxRecords: number): number {
    const maxEnd = Math.min(records.length, start + maxRecords);
    let signatureCount = 0;
    let previousSignature: SignedRecord['signedStatement'];

    for (let index = start; index < maxEnd; index += 1) {
      const signature = records[index]?.signedStatement;
      const isSharedWithPrevious = signature !== undefined && signature === previousSignature;
      if (!isSharedWithPrevious) signatureCount += 1;
      if (signatureCount > this.#options.maxSignaturesPerBatch) return index;
      previousSignature = signature;
    }
    return maxEnd;
  }

  /** Starts to verify a batch at once. The verifier gets only those records that this node does not have yet. */
  #startBatch(records: readonly SignedRecord[]): BatchTask {
    const localCopies = this.#findLocalCopies(records);
    const recordsToVerify = records.filter((_record, index) => localCopies[index] === null);

    return startCallbackTask((onResults) => {
      if (recordsToVerify.length === 0) {
        onResults(localCopies);
        return;
      }

      this.#dependencies.verifier.verify(recordsToVerify, (verifierResults) => {
        // The verifier's results fill the gaps between the local copies, in order.
        const resultIterator = verifierResults.values();
        const takeNextResult = (): VerifiedRecord | null => resultIterator.next().value ?? null;
        onResults(localCopies.map((localCopy) => localCopy ?? takeNextResult()));
      });
    });
  }

  /** Returns, for each record, this node's verified copy of it, or null if the record goes to the verifier. */
  #findLocalCopies(records: readonly SignedRecord[]): readonly (VerifiedRecord | null)[] {
    let lastSignatureToVerify: SignedRecord['signedStatement'];
    return records.map((record) => {
      // An earlier record with the same signature already goes to the verifier, so a lookup would save nothing.
      const isVerifiedAnyway =
        record.signedStatement !== undefined && record.signedStatement === lastSignatureToVerify;
      if (isVerifiedAnyway) return null;

      const localCopy = this.#findLocalCopy(record);
      if (localCopy === null) lastSignatureToVerify = record.signedStatement;
      return localCopy;
    });
  }

  /**
   * Returns the record with the same id from the local state, or null if there is none. That record was verified when
   * it arrived. Records with the same id have the same content, whatever their signatures are.
   */
  #findLocalCopy({ id }: SignedRecord): VerifiedRecord | null {
    const localRecord = this.#dependencies.core.state.findRecord(id);
    return localRecord === null ? null : trustStoredRecord(localRecord);
  }
}
