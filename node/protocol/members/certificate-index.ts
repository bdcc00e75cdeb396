/**
 * Indexes the replicated records about membership, and computes the member list from them for the roster (roster.ts).
 * These records are the certificates, by which one node admits or removes another (certificate.ts), and the departure
 * notices (departure.ts).
 *
 * A cluster may have an operator, who holds a key that admits and revokes members. Then only the operator's
 * certificates count.
 *
 * Without an operator, every member may admit nodes. A node then trusts the nodes that it has admitted, the nodes that
 * those have admitted, and so on. No member can remove a node on behalf of the others: each node applies only the
 * removals that it has signed itself, at an administrator's request (ADR 28).
 *
 * A node can be removed in two ways. A revoked node may not return by itself. A forgotten node is admitted again when
 * it reappears.
 */
import type { NodeId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import type { WriteEntry } from '../state/write.ts';
import {
  toCertificateKey,
  hasValidAdmission,
  parseCertificateKey,
  createCertificateEntry,
  parseCertificateAction,
  type MembershipDecision,
  type MemberAction,
} from './certificate.ts';
import { computeTrustClosure } from './trust-closure.ts';
import type { MembershipOptions } from './options.ts';
import { isDeparture, parseDepartureKey } from './departure.ts';

export interface CertificateIndexDependencies {
  readonly self: NodeId;
  readonly replica: { getLiveRecords(key: string): readonly SignedRecord[] };
}

type CertificateIndexOptions = Pick<MembershipOptions, 'operator' | 'maxMembers'>;

type RemovalAction = Exclude<MemberAction, 'admit'>;

/** An index of the certificates and departure notices in this node's replica. */
export class CertificateIndex {
  readonly #dependencies: CertificateIndexDependencies;
  readonly #options: CertificateIndexOptions;
  /** Maps each signer of certificates (an admitter) to the nodes that it has admitted. */
  readonly #admissions = new Map<NodeId, Set<NodeId>>();
  /** The members that have announced that they have left. */
  readonly #departedMembers = new Set<NodeId>();
  /** The nodes that this node has revoked or forgotten. */
  readonly #removals = new Map<NodeId, RemovalAction>();
  /**
   * The record keys of the decisions. A decision is a certificate that the operator has signed or, in a cluster without
   * an operator, that this node has signed.
   */
  readonly #decisionKeys = new Set<string>();
  #decisionsVersion = 0;

  constructor(dependencies: CertificateIndexDependencies, options: CertificateIndexOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  /** Updates the index after the records of this key have changed. The key is one of the cluster's internal keys. */
  indexKey(key: string): void {
    const liveRecords = this.#dependencies.replica.getLiveRecords(key);
    this.#indexDepartureNotice(key, liveRecords);
    this.#indexCertificate(key, liveRecords);
  }

  /** Does nothing unless the key belongs to a departure notice. */
  #indexDepartureNotice(key: string, liveRecords: readonly SignedRecord[]): void {
    const member = parseDepartureKey(key);
    if (member === null) return;

    if (isDeparture(liveRecords)) this.#departedMembers.add(member);
    else this.#departedMembers.delete(member);
  }

  /** Does nothing unless the key belongs to a certificate. */
  #indexCertificate(key: string, liveRecords: readonly SignedRecord[]): void {
    const parties = parseCertificateKey(key);
    if (parties === null) return;
    const { admitter, member } = parties;
    const { self } = this.#dependencies;

    const admittedNodes = this.#admissions.get(admitter) ?? new Set();
    this.#admissions.set(admitter, admittedNodes);
    if (hasValidAdmission(liveRecords)) admittedNodes.add(member);
    else admittedNodes.delete(member);

    const authority = this.#options.operator ?? self;
    if (admitter === authority) this.#indexDecision(key, liveRecords);

    if (admitter === self) {
      const action = parseCertificateAction(liveRecords);
      if (action === 'revoke' || action === 'forget') this.#removals.set(member, action);
      else this.#removals.delete(member);
    }
  }

  #indexDecision(key: string, liveRecords: readonly SignedRecord[]): void {
    if (liveRecords.length > 0) this.#decisionKeys.add(key);
    else this.#decisionKeys.delete(key);
    this.#decisionsVersion += 1;
  }

  /** A counter that increases whenever the result of `getDecisions` changes. */
  get decisionsVersion(): number {
    return this.#decisionsVersion;
  }

  /** The number of nodes for which `getDecisions` has a certificate. */
  get decisionCount(): number {
    return this.#decisionKeys.size;
  }

  /** Returns the operator's certificates or, in a cluster without an operator, this node's own certificates. */
  getDecisions(): readonly SignedRecord[] {
    return [...this.#decisionKeys].flatMap((key) => this.#dependencies.replica.getLiveRecords(key));
  }

  /**
   * Returns whether the key only repeats the admission of a node that is already on the member list. The list then need
   * not be computed again. The key must already have been indexed.
   */
  isRedundantAdmission(key: string, memberList: ReadonlySet<NodeId>): boolean {
    const parties = parseCertificateKey(key);
    if (parties === null) return false;
    const { admitter, member } = parties;
    if (admitter === this.#dependencies.self || !memberList.has(member)) return false;

    const isAdmission = this.#admissions.get(admitter)?.has(member) === true;
    // A full list keeps the nodes with the shortest chains of admissions from this node. A new certificate can shorten
    // a chain, and so change which nodes fit on the list.
    const listHasRoom = memberList.size < this.#options.maxMembers;
    return isAdmission && this.#options.operator === null && listHasRoom;
  }

  /** The nodes that the operator has admitted. Null if there is no operator, or none of its certificates is known. */
  get operatorAdmittedIds(): ReadonlySet<NodeId> | null {
    const { operator } = this.#options;
    if (operator === null) return null;

    const admittedNodes = this.#admissions.get(operator);
    return admittedNodes === undefined ? null : new Set(admittedNodes);
  }

  /** The nodes that this node has revoked or forgotten. */
  get removedIds(): Iterable<NodeId> {
    return this.#removals.keys();
  }

  /** The nodes that this node has revoked. */
  get revokedIds(): ReadonlySet<NodeId> {
    const revokedIds = [...this.#removals.keys()].filter((id) => this.isRevoked(id));
    return new Set(revokedIds);
  }

  isRevoked(id: NodeId): boolean {
    return this.#removals.get(id) === 'revoke';
  }

  /** Returns whether this node has revoked or forgotten the given node. */
  isRemoved(id: NodeId): boolean {
    return this.#removals.has(id);
  }

  /** Returns whether the member has announced that it has left the cluster permanently. */
  hasLeft(id: NodeId): boolean {
    return this.#departedMembers.has(id);
  }

  /** Computes which nodes are members now. Nodes that have left or were removed are not on the list. */
  computeMemberList(): ReadonlySet<NodeId> {
    // mutation point: list-of-operator
    if (this.#options.operator !== null) return this.#computeOperatorList();
    return this.#computeTrustedList(this.#removals);
  }

  #computeOperatorList(): ReadonlySet<NodeId> {
    const admittedNodes = [...(this.operatorAdmittedIds ?? [])];
    return new Set(admittedNodes.filter((id) => !this.hasLeft(id)));
  }

  /** Computes the member list of a cluster without an operator (trust-closure.ts), given these removals. */
  #computeTrustedList(removals: ReadonlyMap<NodeId, RemovalAction>): ReadonlySet<NodeId> {
    const { self } = this.#dependencies;
    const hasLeftOrIsRemoved = (id: NodeId): boolean => this.hasLeft(id) || removals.has(id);

    // A node that a revoked member admitted stays on the list only if another member admitted it too.
    const trustedEntries = [...this.#admissions].filter(([admitter]) => removals.get(admitter) !== 'revoke');
    const trustedAdmissions = new Map(trustedEntries);

    // The closure consists of all nodes that a chain of admissions leads to, starting at this node.
    const closure = computeTrustClosure(
      self,
      trustedAdmissions,
      this.#options.maxMembers,
      hasLeftOrIsRemoved,
    );
    return new Set([...closure].filter((id) => !hasLeftOrIsRemoved(id)));
  }

  /**
   * Creates the certificates that this node must write to carry out an administrator's decision.
   *
   * Revoking a member also invalidates that member's certificates, which can drop further nodes from the list. This
   * node admits such orphans itself if it has ever seen them. An unseen orphan may be fake, and is dropped.
   *
   * @param hasEverSeen Returns whether this node has ever received a message from a member.
   */
  createDecisionEntries(
    decision: MembershipDecision,
    hasEverSeen: (id: NodeId) => boolean,
  ): readonly WriteEntry[] {
    const { action, nodeIds } = decision;
    const { self } = this.#dependencies;
    const entries = nodeIds.map((id) => createCertificateEntry(self, id, action));
    if (action !== 'revoke') return entries;

    const futureRemovals = new Map(this.#removals);
    for (const id of nodeIds) futureRemovals.set(id, action);
    const futureList = this.#computeTrustedList(futureRemovals);

    const orphans = [...this.computeMemberList()].filter(
      (id) => !futureList.has(id) && !nodeIds.includes(id),
    );
    // mutation point: keep-orphans
    const orphansToKeep = orphans.filter((id) => hasEverSeen(id));
    const admissionEntries = orphansToKeep.map((id) => createCertificateEntry(self, id, 'admit'));
    return [...entries, ...admissionEntries];
  }

  getNodesAdmittedBy(admitter: NodeId): Iterable<NodeId> {
    return this.#admissions.get(admitter) ?? [];
  }

  /** Creates the deletes (null values) for those of this node's certificates that no longer affect the member list. */
  createCleanupEntries(): readonly WriteEntry[] {
    const { self } = this.#dependencies;
    const formerMembers = [...this.#listUnadmittedForgottenNodes(), ...this.#listUnneededDepartedMembers()];
    return formerMembers.map((id) => ({ key: toCertificateKey(self, id), value: null }));
  }

  /** Lists the nodes that this node has forgotten, and that no certificate admits any more. */
  #listUnadmittedForgottenNodes(): readonly NodeId[] {
    const admittedSets = [...this.#admissions.values()];
    const isAdmitted = (id: NodeId): boolean => admittedSets.some((admittedNodes) => admittedNodes.has(id));

    const nodeIds: NodeId[] = [];
    for (const [id, action] of this.#removals) {
      if (action === 'forget' && !isAdmitted(id)) nodeIds.push(id);
    }
    return nodeIds;
  }

  /**
   * Lists the members that this node admitted and that have since left the cluster.
   *
   * Deleting their certificates would also break the chains of admissions that run through them. If that would drop a
   * current member from the list, the result is empty.
   */
  #listUnneededDepartedMembers(): readonly NodeId[] {
    const { self } = this.#dependencies;
    const departedMembers = [...this.getNodesAdmittedBy(self)].filter((id) => this.hasLeft(id));
    if (departedMembers.length === 0) return [];

    const remainingEntries = [...this.#admissions].filter(([admitter]) => !this.hasLeft(admitter));
    const closure = computeTrustClosure(self, new Map(remainingEntries), this.#options.maxMembers);
    const wouldLoseMember = [...this.computeMemberList()].some((id) => !closure.has(id));
    return wouldLoseMember ? [] : departedMembers;
  }
}
