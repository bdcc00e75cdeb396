/**
 * Simulates the encoding of the messages between two hosts. In a realistic run, each message is encoded with the node's
 * real codec, and is decoded and verified by the receiver. A run that needs speed passes the message object instead,
 * and only computes its encoded size. The simulated transports (p2p.ts and exchanges.ts) use this class.
 */
import { decodeBatch } from '../node/protocol/gossip/batch.ts';
import type { RecordId } from '../node/protocol/ids.ts';
import { verifyRecord, type SignedRecord, type VerifiedRecord } from '../node/protocol/state/record.ts';
import {
  decodeSyncResponse,
  decodeSyncRequest,
  encodeSyncResponse,
  encodeSyncRequest,
  computeSyncResponseBytes,
  computeSyncRequestBytes,
} from '../node/protocol/sync/codec.ts';
import type { SyncResponse, SyncRequest } from '../node/protocol/sync/messages.ts';
import type { Batch } from './batch-registry.ts';

/** A message in transit. */
export interface Packet<Message> {
  /** The size of the encoded message. */
  readonly sizeBytes: number;
  /** Returns the message as the receiver sees it, or null if one of its records fails verification. */
  readonly unpack: () => Message | null;
}

/** The size limit of the verification cache. A simulation of one minute creates some hundreds of records. */
const MAX_CACHED_RECORDS = 100_000;

export class Wire {
  readonly #usesRealCodecs: boolean;
  /**
   * The encoding of each record that has passed verification. This cache saves time, because every host receives every
   * record, and verifying an Ed25519 signature takes 70 µs.
   */
  readonly #verifiedBytesById = new Map<RecordId, Uint8Array>();

  constructor(usesRealCodecs: boolean) {
    this.#usesRealCodecs = usesRealCodecs;
  }

  /** Packs a request of anti-entropy ("sync"), in which two hosts compare their states and repair the difference. */
  packRequest(message: SyncRequest): Packet<SyncRequest<VerifiedRecord>> {
    if (!this.#usesRealCodecs) {
      return {
        sizeBytes: computeSyncRequestBytes(message),
        unpack: () => message as SyncRequest<VerifiedRecord>,
      };
    }

    const encodedMessage = encodeSyncRequest(message);
    return {
      sizeBytes: encodedMessage.length,
      unpack: () => this.#verifyMessage(decodeSyncRequest(encodedMessage)),
    };
  }

  packResponse(message: SyncResponse): Packet<SyncResponse<VerifiedRecord>> {
    if (!this.#usesRealCodecs) {
      return {
        sizeBytes: computeSyncResponseBytes(message),
        unpack: () => message as SyncResponse<VerifiedRecord>,
      };
    }

    const encodedMessage = encodeSyncResponse(message);
    return {
      sizeBytes: encodedMessage.length,
      unpack: () => this.#verifyMessage(decodeSyncResponse(encodedMessage)),
    };
  }

  /** Returns the records of a gossip batch as the receiver sees them, or null if a record fails verification. */
  unpackBatch(batch: Batch): readonly VerifiedRecord[] | null {
    if (!this.#usesRealCodecs) return batch.records as readonly VerifiedRecord[];

    const { records } = decodeBatch(batch.bytes);
    return this.verifyAll(records);
  }

  /** Verifies the records. Like a real node, it rejects all of them if any record is invalid, and then returns null. */
  verifyAll(records: readonly SignedRecord[]): readonly VerifiedRecord[] | null {
    const verifiedRecords: VerifiedRecord[] = [];
    for (const record of records) {
      const verifiedRecord = this.#verifyWithCache(record);
      if (verifiedRecord === null) return null;
      verifiedRecords.push(verifiedRecord);
    }
    return verifiedRecords;
  }

  /**
   * Returns the message with its records verified, or null if a record is invalid. The casts are needed because the
   * compiler cannot see that `VerifiedMessage` differs from `Message` only in the type of its records.
   */
  #verifyMessage<Message extends object, VerifiedMessage extends Message>(
    message: Message,
  ): VerifiedMessage | null {
    if (!('records' in message)) return message as VerifiedMessage;

    const records = this.verifyAll(message.records as readonly SignedRecord[]);
    if (records === null) return null;
    return { ...message, records } as unknown as VerifiedMessage;
  }

  #verifyWithCache(record: SignedRecord): VerifiedRecord | null {
    // The bytes must be compared, because a forged record can have a genuine id but a different signature.
    const cachedBytes = this.#verifiedBytesById.get(record.id);
    const isAlreadyVerified = cachedBytes !== undefined && Buffer.compare(cachedBytes, record.bytes) === 0;
    if (isAlreadyVerified) return record as VerifiedRecord;

    const verifiedRecord = verifyRecord(record);
    if (verifiedRecord !== null && this.#verifiedBytesById.size < MAX_CACHED_RECORDS) {
      this.#verifiedBytesById.set(record.id, record.bytes);
    }
    return verifiedRecord;
  }
}
