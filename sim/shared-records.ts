/**
 * Saves memory in a simulation by letting all simulated nodes share one object for each record.
 *
 * A real node keeps its records as packed bytes, and creates an object whenever it reads a record. A simulated node
 * first looks for the record in the index that this file defines. It creates its own object only if the index has none
 * with the same bytes (see node/protocol/state/memory/packed-records.ts).
 */
import type { NodeId } from '../node/protocol/ids.ts';
import type { SharedRecordLookup } from '../node/protocol/state/memory/packed-records.ts';
import type { SignedRecord } from '../node/protocol/state/record.ts';

/** Indexes the records of all simulated disks by their dot, which is a record's author and sequence number. */
export class SharedRecords {
  readonly #recordsByAuthor = new Map<NodeId, Map<number, SignedRecord>>();

  /** Adds a record to the index. If two records have the same dot, the first record is kept. */
  add(record: SignedRecord): void {
    const { author, sequence } = record.dot;
    let recordsBySequence = this.#recordsByAuthor.get(author);
    if (recordsBySequence === undefined) {
      recordsBySequence = new Map();
      this.#recordsByAuthor.set(author, recordsBySequence);
    }

    if (!recordsBySequence.has(sequence)) recordsBySequence.set(sequence, record);
  }

  /** Returns the record with the given dot, or null. It is an arrow function so that it can be passed as a callback. */
  readonly find: SharedRecordLookup = ({ author, sequence }) => {
    const recordsBySequence = this.#recordsByAuthor.get(author);
    return recordsBySequence?.get(sequence) ?? null;
  };
}
