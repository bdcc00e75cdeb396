/**
 * What each writer really knew of its key, taken from the disks. A record's context only claims that, and the code
 * under test makes the claim.
 *
 * @see Schwarz, Mattern: Detecting Causal Relationships in Distributed Computations, 1994 (causal histories)
 */
import type { NodeId, RecordId } from '../node/protocol/ids.ts';
import type { SignedRecord } from '../node/protocol/state/record.ts';

export class CausalHistory {
  /** by record: the records of its key that its author knew */
  readonly #before = new Map<RecordId, ReadonlySet<RecordId>>();
  /** by host and key: the records that its disk has had, and those before them */
  readonly #known = new Map<NodeId, Map<string, Set<RecordId>>>();

  /**
   * Notes a record on a host's disk. Call it in the order in which the host stored them.
   *
   * @returns the records of the key that the host knew, if this is a new write of its own; else null
   */
  add(host: NodeId, { id, key, dot }: SignedRecord): ReadonlySet<RecordId> | null {
    const byKey = this.#known.get(host) ?? new Map<string, Set<RecordId>>();
    const known = byKey.get(key) ?? new Set();
    this.#known.set(host, byKey.set(key, known));
    const before = dot.author === host && !this.#before.has(id) ? new Set(known) : null;
    if (before !== null) this.#before.set(id, before);
    for (const earlier of this.#before.get(id) ?? []) known.add(earlier);
    known.add(id);
    return before;
  }

  /** The host forgets all but the records of this backup. */
  restore(host: NodeId, records: Iterable<SignedRecord>): void {
    this.#known.delete(host);
    for (const record of records) this.add(host, record);
  }
}
