/** Keeps the acknowledgements of one write, for a client that wants to check them itself (ADR 33). */
import type { Acknowledgement } from '../inputs-effects.ts';
import type { NodeId, RecordId } from '../ids.ts';

/** The members' signatures for one write, grouped by the records that they cover. */
export class Signatures {
  /** by the joined ids: most members sign for the same batch */
  readonly #kept = new Map<string, { records: readonly RecordId[]; by: Map<NodeId, Uint8Array> }>();

  /** @param signature a genuine one of `member` over `records` */
  add(member: NodeId, records: readonly RecordId[], signature: Uint8Array): this {
    const name = records.join('');
    const kept = this.#kept.get(name) ?? { records, by: new Map() };
    // A copy, because the signature may be a view of a large message.
    kept.by.set(member, Uint8Array.from(signature));
    this.#kept.set(name, kept);
    return this;
  }

  /** What these members signed. Other members may have signed for a part of the write only. */
  of(members: ReadonlySet<NodeId>): readonly Acknowledgement[] {
    return [...this.#kept.values()].flatMap(({ records, by }) => {
      const signatures = [...by].flatMap(([member, signature]) =>
        members.has(member) ? [{ member, signature }] : [],
      );
      return signatures.length === 0 ? [] : [{ records, signatures }];
    });
  }
}
