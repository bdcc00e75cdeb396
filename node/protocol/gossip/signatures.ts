/**
 * Collects the acknowledgements of one write, for a client that wants to verify them itself (ADR 33). An
 * acknowledgement is a member's signature over a list of record ids, by which the member states that those records are
 * on its disk. gossip.ts includes the collected signatures in its reply to the client.
 */
import type { Acknowledgement } from '../inputs-effects.ts';
import type { NodeId, RecordId } from '../ids.ts';

/** The signatures of several members over the same list of records. */
interface SignatureGroup {
  readonly recordIds: readonly RecordId[];
  readonly signatureByMember: Map<NodeId, Uint8Array>;
}

/** Holds the members' signatures for one write. Most members sign the same list of records, so they share a group. */
export class SignatureCollection {
  /** The key of a group is the concatenation of its record ids. */
  readonly #groups = new Map<string, SignatureGroup>();

  /** Adds the member's signature over these records. The caller must have verified the signature. */
  add(member: NodeId, recordIds: readonly RecordId[], signature: Uint8Array): this {
    const groupKey = recordIds.join('');
    const group = this.#groups.get(groupKey) ?? { recordIds, signatureByMember: new Map() };

    // The signature is copied, because it may be a view that would keep a large message in memory.
    group.signatureByMember.set(member, Uint8Array.from(signature));
    this.#groups.set(groupKey, group);
    return this;
  }

  /**
   * Lists the signatures of the given members, which should be the members that have the whole write. Other members
   * may have signed only a part of the write.
   */
  listAcknowledgements(members: ReadonlySet<NodeId>): readonly Acknowledgement[] {
    const acknowledgements: Acknowledgement[] = [];
    for (const { recordIds, signatureByMember } of this.#groups.values()) {
      const allSignatures = Array.from(signatureByMember, ([member, signature]) => ({ member, signature }));
      const signatures = allSignatures.filter(({ member }) => members.has(member));
      if (signatures.length > 0) acknowledgements.push({ records: recordIds, signatures });
    }
    return acknowledgements;
  }
}
