/**
 * The rule for a node that has lost records (ADR 90). Such a node has forgotten promises that others rely on, so it
 * regains its rights in two stages:
 *
 * 1. Until the node has the member list, it trusts no member: it takes only certificates from peers, and admits nobody.
 *    The node skips this stage if a current copy of its list has survived the loss.
 * 2. Until the node has caught up with enough members, it does not count for a quorum: it acknowledges no write, and it
 *    refuses conditional writes and writes that wait for other members.
 *
 * Members are enough if they include another member of every majority that this node can have been part of. Members
 * that have lost records themselves prove nothing. But when the node has the records of all members, nothing more can
 * be recovered, so nodes that recover together do not wait for each other.
 *
 * A new node under an operator goes through the first stage only, because it has been part of no quorum.
 *
 * @see Liskov and Cowling, "Viewstamped Replication Revisited", 2012, section 4.3
 */
import { sometimes } from '../assertions.ts';
import type { LungName } from '../events.ts';
import type { NodeId } from '../ids.ts';
import type { Beacon, RecoveryPlan, WriteRequest } from '../inputs-effects.ts';
import type { RecoveryReport } from '../read-view.ts';
import type { SignedRecord, VerifiedRecord } from '../state/record.ts';
import type { VersionVector } from '../state/version-vector.ts';
import { CertificateFetcher, type CertificateFetcherModules } from './certificate-fetcher.ts';
import { FetchProgress } from './fetch-progress.ts';
import type { Offered, SyncReply, SyncRequest } from './messages.ts';
import type { PeerSyncState } from './peer-state.ts';

export interface RecoveryModules extends CertificateFetcherModules {
  readonly roster: {
    readonly isMember: boolean;
    /** The operator has signed a list, and this node is not on it. */
    readonly isUnadmitted: boolean;
    /** How many nodes were revoked or forgotten, as far as this node knows. */
    readonly removedCount: number;
    /** The member was revoked or forgotten, or has left. */
    isRemoved(id: NodeId): boolean;
    /** Keeps out every node that is not on the operator's list, if the roster does not do so yet. */
    enforceList(): void;
  };
  /** The other members that count for `w=` now. */
  readonly getCountingMembers: () => readonly NodeId[];
  /** The member has been silent for longer than the absence time. */
  readonly isAbsent: (id: NodeId) => boolean;
  readonly isHeard: (id: NodeId) => boolean;
  readonly peers: () => Iterable<PeerSyncState>;
  /** The dots of records that this node has refused for now. */
  readonly refusals: { readonly dots: VersionVector };
  readonly isInitialSyncDone: () => boolean;
  /** Makes contact with a member of a large cluster that is not a neighbour. Does nothing for other members. */
  readonly invite: (id: NodeId) => void;
}

/** What a peer's heartbeats say, and how far this node is with that peer's records. */
interface Source {
  readonly isIntact: boolean;
  readonly progress: FetchProgress;
}

/** The members that can end a stage, and how many intact members among them are enough. */
interface Requirement {
  readonly members: readonly NodeId[];
  readonly needed: number;
  /** There are probably more members than those that are named. */
  readonly isIncomplete?: boolean;
}

/** The members whose certificates or records this node has. */
type Contributions = ReadonlyMap<NodeId, { readonly isIntact: boolean }>;

/** An invitation lasts for a few seconds, so it is renewed at this interval. */
const INVITE_INTERVAL_MS = 1_000;

/**
 * Returns how many other members intersect every majority that includes this node: 1 in a cluster of 2, 2 in a cluster
 * of 3 or 4, and 3 in a cluster of 5 or 6.
 */
export function computeRecoveryQuorum(otherMembers: number): number {
  const othersInMajority = Math.floor((otherMembers + 1) / 2);
  return Math.min(otherMembers, otherMembers - othersInMajority + 1);
}

/** Whether only a node that counts for a quorum may accept this write. */
export function needsQuorumMember({
  precondition,
  acks,
  shutdown,
}: Pick<WriteRequest, 'precondition' | 'acks' | 'shutdown'>): boolean {
  if (precondition !== null) return true;
  // A shutdown notice waits for members only so that it reaches them before the process ends.
  if (acks === null || shutdown !== undefined) return false;
  return acks.need !== 1 || acks.withSignatures === true;
}

/** Decides whether this node trusts its peers, and whether it counts for a quorum. */
export class Recovery {
  readonly #modules: RecoveryModules;
  readonly #certificates: CertificateFetcher;
  readonly #sources = new Map<NodeId, Source>();
  readonly #fetched = new Map<NodeId, Pick<Source, 'isIntact'>>();
  /** Null if the node has lost nothing, or has recovered. */
  #plan: RecoveryPlan | null = null;
  #hasMemberList = true;
  #startedAtMs = 0;
  #invitedAt = -Infinity;

  constructor(modules: RecoveryModules) {
    this.#modules = modules;
    this.#certificates = new CertificateFetcher(modules);
  }

  /** Whether this node may take records from peers, and admit peers. */
  get hasMemberList(): boolean {
    return this.#hasMemberList;
  }

  /** Whether this node may acknowledge writes, and evaluate their conditions. */
  get countsForQuorum(): boolean {
    return this.#plan === null;
  }

  get #isActive(): boolean {
    return !this.#hasMemberList || !this.countsForQuorum;
  }

  get #hasOperator(): boolean {
    return this.#modules.authority !== this.#modules.self;
  }

  /**
   * @param plan null if the node has lost no records
   * @param savedCertificates the copy of the member list that was kept outside the store
   */
  start(plan: RecoveryPlan | null, savedCertificates: readonly VerifiedRecord[]): void {
    const { step, self, merge } = this.#modules;
    this.#startedAtMs = step.wallMs;
    this.#plan = plan;

    // mutation point: saved-certificates
    const refused = merge(savedCertificates, self, 'http');
    if (plan !== null) this.#hasMemberList = plan.isMemberListCurrent && refused === 0;
  }

  /**
   * Call it at the start, both before and after the roster has read the store.
   *
   * @param isJoining the node has never caught up
   */
  checkForNewcomer(isJoining: boolean): void {
    const isNewcomer = isJoining || this.#modules.roster.isUnadmitted;
    // mutation point: newcomer-member-list
    if (this.#hasOperator && isNewcomer) this.#hasMemberList = false;
  }

  onBeacon(id: NodeId, { records, isHealing = false, isCatchingUp = false }: Beacon): void {
    if (!this.#isActive) return;

    // A recovering node reports that it is catching up.
    const isIntact = !isHealing && !isCatchingUp;
    if (this.#sources.get(id)?.isIntact === isIntact) return;
    this.#sources.set(id, { isIntact, progress: new FetchProgress(this.#modules.replica, records) });
  }

  onRequest(id: NodeId, request: SyncRequest): void {
    if (!this.#hasMemberList && !this.#sources.has(id)) this.#certificates.onRequest(id, request);
  }

  /**
   * Takes the certificates from records that a peer sends during the first stage. A node of release 2.0 leaves the
   * records that it is pushing out of its responses, so a fetch alone could miss a revocation.
   */
  onUntrustedRecords(id: NodeId, lung: LungName, records: readonly VerifiedRecord[]): void {
    this.#certificates.mergeCertificates(id, lung, records);
  }

  /** @param response null if the request for certificates failed */
  onCertificates(id: NodeId, lung: LungName, response: SyncReply<VerifiedRecord> | null): void {
    this.#certificates.onResponse(id, lung, response);
  }

  /** Whether a peer's request may be a fetch of certificates. The response to such a request must leave nothing out. */
  mayBeCertificateFetch(id: NodeId, request: SyncRequest): boolean {
    const authority = this.#hasOperator ? this.#modules.authority : id;
    return request.type === 'delta' && request.after?.author === authority;
  }

  forget(id: NodeId): void {
    this.#sources.delete(id);
    this.#certificates.forget(id);
  }

  /**
   * Returns what to tell a writer about its records. A recovering node stores the records but reports them as refused,
   * because writers of all versions then request the acknowledgement again later, and do not suspect the node.
   */
  withholdAcknowledgement(outcome: Offered, recordCount: number): Offered {
    return this.countsForQuorum ? outcome : { refused: recordCount, covered: [] };
  }

  /** Whether the second stage still needs a session with this member. */
  needsRecordsFrom(id: NodeId): boolean {
    const source = this.#sources.get(id);
    if (this.#plan === null || source === undefined) return false;

    const fetched = this.#fetched.get(id);
    return fetched === undefined || (source.isIntact && !fetched.isIntact);
  }

  /** Call it at the end of each step, after the roster has applied new certificates. */
  update(): void {
    if (!this.#hasMemberList) this.#recoverMemberList();
    if (this.#hasMemberList && this.#plan !== null) this.#recoverRecords(this.#plan);
  }

  /** Returns null if the node is under no restriction. */
  report(): RecoveryReport | null {
    if (!this.#hasMemberList) {
      const progress = describeProgress(this.#getListRequirement(), this.#getListContributions());
      return { stage: 'member_list', ...progress };
    }
    if (this.#plan === null) return null;
    return { stage: 'records', ...describeProgress(this.#getRecordsRequirement(this.#plan), this.#fetched) };
  }

  #recoverMemberList(): void {
    const { step, roster, peers, isHeard } = this.#modules;
    for (const { id, root, beaconAt } of peers()) {
      if (root === null) continue;
      const source = this.#sources.get(id);
      if (source === undefined) this.#certificates.checkCaller(id, root);
      else if (isHeard(id)) this.#certificates.refresh(id, { root, beaconAt, isIntact: source.isIntact });
    }

    const requirement = this.#getListRequirement();
    const contributions = this.#getListContributions();
    this.#inviteMissing(requirement, contributions);

    // A list that lacks this node is older than the node's admission, and may lack revocations too.
    if (this.#hasOperator && !roster.isMember) return;
    const expectsPeers = requirement.members.length === 0 && step.seeds > 0;
    if (expectsPeers && contributions.size === 0) return;
    if (!isSatisfied(requirement, contributions)) return;

    sometimes(true, 'a node recovers the member list from its peers');
    this.#hasMemberList = true;
    roster.enforceList();
  }

  #recoverRecords(plan: RecoveryPlan): void {
    const { step, peers, isInitialSyncDone } = this.#modules;
    for (const peer of peers()) this.#checkProgress(peer);

    const requirement = this.#getRecordsRequirement(plan);
    this.#inviteMissing(requirement, this.#fetched);
    if (!isInitialSyncDone() || !isSatisfied(requirement, this.#fetched)) return;

    sometimes(true, 'a node that has lost records counts for a quorum again');
    const members = requirement.members.filter((id) => this.#fetched.has(id));
    step.emit({ type: 'recovered', members: members.length });
    this.#plan = null;
    this.#sources.clear();
    this.#fetched.clear();
  }

  #checkProgress(peer: PeerSyncState): void {
    const { replica, refusals } = this.#modules;
    if (this.#fetched.get(peer.id)?.isIntact === true) return;

    const source = this.#sources.get(peer.id);
    if (source === undefined) {
      // A member that can only dial out sends no heartbeats, so only its root is known.
      if (peer.root === replica.root()) this.#fetched.set(peer.id, { isIntact: false });
      return;
    }
    if (!this.needsRecordsFrom(peer.id)) return;

    // A session counts a refused record as fetched, but this node does not have the record.
    const vector = source.progress.findFetchedVector(peer);
    if (vector?.intersection(refusals.dots).size === 0) this.#fetched.set(peer.id, source);
  }

  #getListRequirement(): Requirement {
    const requirement =
      this.#plan === null ? this.#getNewcomerRequirement() : this.#getLossRequirement(this.#plan);

    // A list that names no other member can come from any peer, so it is never enough for a node that knows of others.
    const isUnconfirmable =
      this.#hasOperator && requirement.members.length === 0 && this.#modules.step.seeds > 0;
    return isUnconfirmable
      ? { members: [], needed: Math.max(1, requirement.needed), isIncomplete: true }
      : requirement;
  }

  #getLossRequirement(plan: RecoveryPlan): Requirement {
    if (plan.formerMembers.length === 0) return this.#estimateListRequirement();

    const members = this.#getFormerMembers(plan).filter((id) => this.#canContribute(id));
    return { members, needed: computeRecoveryQuorum(members.length) };
  }

  #getNewcomerRequirement(): Requirement {
    const { step, roster } = this.#modules;
    const members = this.#getFormerMembers(null).filter((id) => this.#canContribute(id));
    if (members.some((id) => this.#hasSuppliedCurrentList(id))) return { members, needed: 1 };

    // A single peer may be a revoked member that presents only its own admission and that of this node.
    if (members.length === 1 && step.seeds - roster.removedCount > 1)
      return { members, needed: 2, isIncomplete: true };

    // A newcomer has forgotten nothing, so it only has to form a majority together with its sources.
    return { members, needed: Math.floor((members.length + 1) / 2) };
  }

  /**
   * A member that has brought an admission from after this node's start also knows all revocations from before the
   * start. A member that was admitted since then is not revoked. Any other member may be, and may not know it.
   */
  #hasSuppliedCurrentList(id: NodeId): boolean {
    if (!this.#certificates.completed.has(id)) return false;
    const admission = this.#findRecentAdmission(this.#modules.self);
    if (admission === undefined) return false;
    return this.#certificates.isFirstSender(id, admission) || this.#findRecentAdmission(id) !== undefined;
  }

  #findRecentAdmission(id: NodeId): SignedRecord | undefined {
    const { replica, getCertificateKey } = this.#modules;
    return replica.live(getCertificateKey(id)).find(({ stamp }) => stamp.wallMs >= this.#startedAtMs);
  }

  /**
   * If no copy names the former members, the configured addresses are the best estimate of the cluster's size. Without
   * an operator, this node's own certificates name only the members that it admitted itself. An operator's certificates
   * name all members, but a single peer may be a revoked member that presents only a part of them.
   */
  #estimateListRequirement(): Requirement {
    const { step, roster, getCountingMembers } = this.#modules;
    const unlistedPeers = this.#hasOperator ? [] : this.#certificates.completed.keys();
    const candidates = new Set([...getCountingMembers(), ...unlistedPeers]);
    const members = [...candidates].filter((id) => this.#canContribute(id));
    const expectedPeers = step.seeds - roster.removedCount;
    const sizeMin = this.#hasOperator ? Math.min(expectedPeers, 2) : expectedPeers;
    const size = Math.max(members.length, sizeMin);
    return { members, needed: computeRecoveryQuorum(size), isIncomplete: members.length < size };
  }

  #getListContributions(): Contributions {
    const { completed } = this.#certificates;
    if (this.#plan !== null) return completed;

    // When a whole cluster starts for the first time, all nodes are still catching up.
    return new Map(Array.from(completed.keys(), (id) => [id, { isIntact: true }]));
  }

  /** A member that was removed after the loss does not lower the quorum, because earlier majorities included it. */
  #getRecordsRequirement(plan: RecoveryPlan): Requirement {
    const formerMembers = this.#getFormerMembers(plan);
    const members = formerMembers.filter((id) => this.#canContribute(id));
    return { members, needed: Math.min(members.length, computeRecoveryQuorum(formerMembers.length)) };
  }

  /** Members that joined after the loss were in no quorum with this node. Only a current list tells them apart. */
  #getFormerMembers(plan: RecoveryPlan | null): readonly NodeId[] {
    if (plan?.isMemberListCurrent === true) return plan.formerMembers;
    return [...new Set([...(plan?.formerMembers ?? []), ...this.#modules.getCountingMembers()])];
  }

  #canContribute(id: NodeId): boolean {
    const { roster, isAbsent } = this.#modules;
    return !roster.isRemoved(id) && !isAbsent(id);
  }

  #inviteMissing({ members }: Requirement, contributions: Contributions): void {
    const { step, invite } = this.#modules;
    if (step.now - this.#invitedAt < INVITE_INTERVAL_MS) return;

    this.#invitedAt = step.now;
    for (const id of members) if (contributions.get(id)?.isIntact !== true) invite(id);
  }
}

function isSatisfied(requirement: Requirement, contributions: Contributions): boolean {
  const { members, isIncomplete = false } = requirement;
  const hasAllMembers = !isIncomplete && members.every((id) => contributions.has(id));
  return hasAllMembers || describeProgress(requirement, contributions).received >= requirement.needed;
}

function describeProgress(
  { members, needed }: Requirement,
  contributions: Contributions,
): Omit<RecoveryReport, 'stage'> {
  const awaited = members.filter((id) => contributions.get(id)?.isIntact !== true);
  return { received: members.length - awaited.length, needed, awaited };
}
