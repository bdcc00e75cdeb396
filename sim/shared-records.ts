/**
 * One shared object for each record on any simulated disk. Hosts that store the record packed return this object
 * instead of each creating their own. A host whose bytes differ creates its own (packed-records.ts).
 */
import type { NodeId } from '../node/protocol/ids.ts';
import type { FindShared } from '../node/protocol/state/memory/packed-records.ts';
import type { SignedRecord } from '../node/protocol/state/record.ts';

/** An index by dot of the records on all simulated disks. */
export class SharedRecords {
  readonly #byAuthor = new Map<NodeId, Map<number, SignedRecord>>();

  /** If two records have the same dot, the first one is kept. */
  add(record: SignedRecord): void {
    const { author, sequence } = record.dot;
    let own = this.#byAuthor.get(author);
    if (own === undefined) this.#byAuthor.set(author, (own = new Map()));
    if (!own.has(sequence)) own.set(sequence, record);
  }

  readonly find: FindShared = ({ author, sequence }) => this.#byAuthor.get(author)?.get(sequence) ?? null;
}
