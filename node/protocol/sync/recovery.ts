/**
 * Decides when a node that has lost records may take part in the cluster again (ADR 90). Such a node has forgotten
 * writes that it acknowledged, so it regains its rights in two stages:
 *
 * - Stage 1 recovers the member list. Until then, the node trusts no peer and admits no other node. It accepts only
 *   certificates, which are the signed records that admit or revoke members. The stage is skipped if a current copy of
 *   the list has survived.
 * - Stage 2 recovers the records. Until then, the node does not count for a quorum. It acknowledges no write, and it
 *   refuses conditional writes and writes that wait for other members.
 *
 * A member is "intact" if it has lost no records, or has recovered them. A stage ends in either of two cases:
 *
 * - The node has fetched from enough intact members to overlap every majority that it can have been part of.
 * - The node has fetched from all members, intact or not. Nothing more can be recovered then. This rule keeps nodes
 *   that recover at the same time from waiting for each other.
 *
 * A cluster may have an operator, who holds the key that admits members. In such a cluster, a new node goes through
 * stage 1 too. It skips stage 2, because it has never been part of a quorum.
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
import { CertificateFetcher, type CertificateFetcherDependencies } from './certificate-fetcher.ts';
import { FetchProgress } from './fetch-progress.ts';
import type { OfferedRecordsOutcome, SyncResponse, SyncRequest } from './messages.ts';
import type { PeerSyncState } from './peer-state.ts';

export interface RecoveryDependencies extends CertificateFetcherDependencies {
  readonly roster: {
    readonly isMember: boolean;
    /** True if the operator has signed a member list that does not include this node. */
    readonly isUnadmitted: boolean;
    /** How many nodes have been revoked or removed from the member list, as far as this node knows. */
    readonly removedCount: number;
    /** Whether the member has been revoked or removed from the member list, or has left. */
    isRemoved(id: NodeId): boolean;
    /** Makes the roster reject every node that is not on the operator's list, if it does not do so already. */
    enforcePendingList(): void;
  };
  /** Returns the other members that currently count for quorums. */
  readonly getCountingMembers: () => readonly NodeId[];
  /** Whether a message from the peer has arrived recently. */
  readonly wasSeenRecently: (id: NodeId) => boolean;
  readonly listPeers: () => Iterable<PeerSyncState>;
  /** The dots (author and sequence number) of the records that this node has refused for now. */
  readonly refusals: { readonly dots: VersionVector };
  readonly isInitialSyncDone: () => boolean;
  /** Opens a temporary contact with a member, unless this node has a permanent link to that member. */
  readonly invite: (id: NodeId) => void;
}

/** What a peer's heartbeats report, and how far this node is with fetching that peer's records. */
interface SourcePeer {
  readonly isIntact: boolean;
  readonly progress: FetchProgress;
}

/** The members whose data can end a stage, and how many intact members among them are enough. */
interface StageRequirement {
  readonly members: readonly NodeId[];
  readonly requiredCount: number;
  /** True if the cluster probably has more members than `members` lists. */
  readonly isIncomplete?: boolean;
}

/** The members whose certificates or records this node has received. */
type Contributions = ReadonlyMap<NodeId, { readonly isIntact: boolean }>;

/** The contact that `invite` opens lasts only a few seconds, so `invite` is repeated at this interval. */
const INVITE_INTERVAL_MS = 1_000;

/**
 * Returns how many other members are needed to overlap every majority that includes this node. The result is 1 in a
 * cluster of 2, 2 in a cluster of 3 or 4, and 3 in a cluster of 5 or 6.
 */
export function computeRecoveryQuorum(otherMemberCount: number): number {
  const othersInMajority = Math.floor((otherMemberCount + 1) / 2);
  // A majority leaves out the remaining members. Any set that is larger than that remainder overlaps the majority.
  return Math.min(otherMemberCount, otherMemberCount - othersInMajority + 1);
}

/** Whether this write must be refused while the node does not count for a quorum. */
export function needsQuorumMember(write: Pick<WriteRequest, 'precondition' | 'acks' | 'departure'>): boolean {
  const { precondition, acks, departure } = write;
  if (precondition !== null) return true;

  // A departure notice needs no quorum. It waits for members only so that it is delivered before the process ends.
  if (acks === null || departure !== undefined) return false;

  const demandsOtherMembers = acks.need !== 1 && acks.acceptsFewer !== true;
  return demandsOtherMembers || acks.withSignatures === true;
}

/** Decides whether this node trusts its peers, and whether it counts for a quorum. */
export class Recovery {
  readonly #dependencies: RecoveryDependencies;
  readonly #certificateFetcher: CertificateFetcher;
  readonly #sources = new Map<NodeId, SourcePeer>();
  /** The members whose records this node has fetched in the second stage. */
  readonly #fetchedMembers = new Map<NodeId, Pick<SourcePeer, 'isIntact'>>();
  /** What the node knows about its former quorums, or null if it has lost nothing or has recovered. */
  #plan: RecoveryPlan | null = null;
  #hasMemberList = true;
  #startedAtMs = 0;
  #lastInvitedAt = -Infinity;

  constructor(dependencies: RecoveryDependencies) {
    this.#dependencies = dependencies;
    this.#certificateFetcher = new CertificateFetcher(dependencies);
  }

  /** Whether this node may take records from peers, and admit peers. */
  get hasMemberList(): boolean {
    return this.#hasMemberList;
  }

  /** Whether this node may acknowledge writes, and evaluate their conditions. */
  get countsForQuorum(): boolean {
    return this.#plan === null;
  }

  get #isRecovering(): boolean {
    return !this.#hasMemberList || !this.countsForQuorum;
  }

  get #hasOperator(): boolean {
    // The authority is the signer of the certificates. It is the operator if there is one, and otherwise this node.
    return this.#dependencies.authority !== this.#dependencies.self;
  }

  /**
   * Sets the initial stage. Call this once, when the node starts.
   *
   * @param plan What the node knows about its former quorums, or null if it has lost no records.
   * @param savedCertificates The copy of the member list that was kept outside the store.
   */
  start(plan: RecoveryPlan | null, savedCertificates: readonly VerifiedRecord[]): void {
    const { step, self, mergeRecords } = this.#dependencies;
    this.#startedAtMs = step.wallMs;
    this.#plan = plan;

    // The certificates come from the local disk, so the sender and the transport are placeholders. They appear only in
    // the events that report refused records.
    // mutation point: saved-certificates
    const refusedCount = mergeRecords(savedCertificates, self, 'http');
    if (plan !== null) this.#hasMemberList = plan.isMemberListCurrent && refusedCount === 0;
  }

  /**
   * Puts a new node into the first stage if the cluster has an operator. Call this twice when the node starts, before
   * and after the roster has read the member list from the store.
   *
   * @param isJoining True if the node has never caught up with the cluster.
   */
  checkForNewcomer(isJoining: boolean): void {
    const isNewcomer = isJoining || this.#dependencies.roster.isUnadmitted;
    // mutation point: newcomer-member-list
    if (this.#hasOperator && isNewcomer) this.#hasMemberList = false;
  }

  /**
   * Processes a peer's beacon, which is the summary of its state in each heartbeat. `records` is the peer's number of
   * records, and `isHealing` means that the peer has lost records itself.
   */
  onBeacon(id: NodeId, { records, isHealing = false, isCatchingUp = false }: Beacon): void {
    if (!this.#isRecovering) return;

    // A peer that is recovering reports that it is catching up, so it does not count as intact.
    const isIntact = !isHealing && !isCatchingUp;
    if (this.#sources.get(id)?.isIntact === isIntact) return;
    this.#sources.set(id, { isIntact, progress: new FetchProgress(this.#dependencies.replica, records) });
  }

  /** Processes a peer's sync request. In the first stage, this is how a peer without heartbeats is tracked. */
  onRequest(id: NodeId, request: SyncRequest): void {
    const hasSentNoBeacon = !this.#sources.has(id);
    if (!this.#hasMemberList && hasSentNoBeacon) this.#certificateFetcher.onRequest(id, request);
  }

  /**
   * Merges the certificates among the records that a peer pushes during the first stage. A peer that can only dial out
   * has no other way to deliver them.
   */
  onUntrustedRecords(id: NodeId, lung: LungName, records: readonly VerifiedRecord[]): void {
    this.#certificateFetcher.mergeCertificates(id, lung, records);
  }

  /** Processes the response to a request for certificates. `response` is null if the request failed. */
  onCertificateResponse(id: NodeId, lung: LungName, response: SyncResponse<VerifiedRecord> | null): void {
    this.#certificateFetcher.onResponse(id, lung, response);
  }

  /** Whether a peer's request may be a fetch of certificates. The response to such a request must omit no record. */
  mayBeCertificateFetch(id: NodeId, request: SyncRequest): boolean {
    const authority = this.#hasOperator ? this.#dependencies.authority : id;
    // A fetch of certificates requests a page of records that starts within the records of the authority.
    return request.type === 'delta' && request.after?.author === authority;
  }

  forget(id: NodeId): void {
    this.#sources.delete(id);
    this.#certificateFetcher.forget(id);
  }

  /**
   * Returns the outcome to report to a node that has sent new records. A recovering node stores the records, but
   * reports them as refused, so that they do not count as acknowledged. Senders of all versions understand a refusal.
   * They request the acknowledgement again later, and do not suspect that this node has failed.
   */
  withholdAcknowledgementIfRecovering(
    outcome: OfferedRecordsOutcome,
    recordCount: number,
  ): OfferedRecordsOutcome {
    return this.countsForQuorum ? outcome : { refused: recordCount, covered: [] };
  }

  /** Whether the second stage still needs to fetch the records of this member. */
  needsRecordsFrom(id: NodeId): boolean {
    const source = this.#sources.get(id);
    if (this.#plan === null || source === undefined) return false;

    const earlierFetch = this.#fetchedMembers.get(id);
    if (earlierFetch === undefined) return true;

    // The records are fetched again if the member has become intact since the earlier fetch.
    return source.isIntact && !earlierFetch.isIntact;
  }

  /** Advances the recovery. Call this after each input to the core, once the roster has applied new certificates. */
  update(): void {
    if (!this.#hasMemberList) this.#recoverMemberList();
    if (this.#hasMemberList && this.#plan !== null) this.#recoverRecords(this.#plan);
  }

  /** Returns the current stage and its progress, or null if the node is under no restriction. */
  getReport(): RecoveryReport | null {
    if (!this.#hasMemberList) {
      const progress = describeProgress(this.#getMemberListRequirement(), this.#getMemberListContributions());
      return { stage: 'member_list', ...progress };
    }
    if (this.#plan === null) return null;

    const progress = describeProgress(this.#getRecordsRequirement(this.#plan), this.#fetchedMembers);
    return { stage: 'records', ...progress };
  }

  #recoverMemberList(): void {
    const { step, roster, listPeers, wasSeenRecently } = this.#dependencies;
    for (const { id, root, beaconAt } of listPeers()) {
      if (root === null) continue;
      const source = this.#sources.get(id);
      // A peer without a source entry has sent no heartbeat. It can only make outgoing connections.
      if (source === undefined) this.#certificateFetcher.checkOutboundOnlyPeer(id, root);
      else if (wasSeenRecently(id))
        this.#certificateFetcher.refresh(id, { root, beaconAt, isIntact: source.isIntact });
    }

    const requirement = this.#getMemberListRequirement();
    const contributions = this.#getMemberListContributions();
    this.#inviteMissingMembers(requirement, contributions);

    // A list that lacks this node is older than the node's admission, and may lack revocations too.
    if (this.#hasOperator && !roster.isMember) return;
    // `seedNodeCount` is the number of peer addresses in the settings and in DNS. A node with such addresses must get a
    // list from at least one peer, even if it knows no members.
    const expectsPeers = requirement.members.length === 0 && step.seedNodeCount > 0;
    if (expectsPeers && contributions.size === 0) return;
    if (!isSatisfied(requirement, contributions)) return;

    // `sometimes` only marks a case that the tests should reach, for a coverage report.
    sometimes(true, 'a node recovers the member list from its peers');
    this.#hasMemberList = true;
    roster.enforcePendingList();
  }

  #recoverRecords(plan: RecoveryPlan): void {
    const { step, listPeers, isInitialSyncDone } = this.#dependencies;
    for (const peer of listPeers()) this.#updateFetchProgress(peer);

    const requirement = this.#getRecordsRequirement(plan);
    this.#inviteMissingMembers(requirement, this.#fetchedMembers);
    if (!isInitialSyncDone() || !isSatisfied(requirement, this.#fetchedMembers)) return;

    sometimes(true, 'a node that has lost records counts for a quorum again');
    const members = requirement.members.filter((id) => this.#fetchedMembers.has(id));
    step.emit({ type: 'recovered', members: members.length });
    this.#plan = null;
    this.#sources.clear();
    this.#fetchedMembers.clear();
  }

  #updateFetchProgress(peer: PeerSyncState): void {
    const { replica, refusals } = this.#dependencies;
    if (this.#fetchedMembers.get(peer.id)?.isIntact === true) return;

    const source = this.#sources.get(peer.id);
    if (source === undefined) {
      // A member that can only make outgoing connections sends no heartbeats, so only its Merkle root is known.
      if (peer.root === replica.getRoot()) this.#fetchedMembers.set(peer.id, { isIntact: false });
      return;
    }
    if (!this.needsRecordsFrom(peer.id)) return;

    // `fetchedVector` also includes records that arrived but that this node refused. The fetch is complete only if it
    // includes none of those.
    const fetchedVector = source.progress.findFetchedVector(peer);
    const hasAllRecords = fetchedVector !== null && fetchedVector.intersect(refusals.dots).rangeCount === 0;
    if (hasAllRecords) this.#fetchedMembers.set(peer.id, source);
  }

  #getMemberListRequirement(): StageRequirement {
    const requirement =
      this.#plan === null ? this.#getNewcomerRequirement() : this.#getLossRequirement(this.#plan);

    // Any peer could present a list that names no other member. If this node has addresses of other nodes, it therefore
    // keeps waiting: nothing can satisfy the requirement that is returned below.
    const isUnconfirmable =
      this.#hasOperator && requirement.members.length === 0 && this.#dependencies.step.seedNodeCount > 0;
    if (!isUnconfirmable) return requirement;

    return { members: [], requiredCount: Math.max(1, requirement.requiredCount), isIncomplete: true };
  }

  #getLossRequirement(plan: RecoveryPlan): StageRequirement {
    if (plan.formerMembers.length === 0) return this.#estimateMemberListRequirement();

    const members = this.#getFormerMembers(plan).filter((id) => this.#canContribute(id));
    return { members, requiredCount: computeRecoveryQuorum(members.length) };
  }

  #getNewcomerRequirement(): StageRequirement {
    const { step, roster } = this.#dependencies;
    const members = this.#getFormerMembers(null).filter((id) => this.#canContribute(id));
    if (members.some((id) => this.#hasSuppliedCurrentList(id))) return { members, requiredCount: 1 };

    // A revoked member could hide the rest of the cluster by presenting only two admissions: its own and this node's.
    // If the configured addresses suggest a larger cluster, a second member must therefore supply its list too.
    const expectedPeerCount = step.seedNodeCount - roster.removedCount;
    if (members.length === 1 && expectedPeerCount > 1)
      return { members, requiredCount: 2, isIncomplete: true };

    // A new node has forgotten nothing. It is enough if the node and the members that it fetches from form a majority.
    return { members, requiredCount: Math.floor((members.length + 1) / 2) };
  }

  /**
   * Whether this one member's list is enough to end the first stage. The operator must have admitted this node after
   * this node started. In addition, one of these conditions must hold:
   *
   * - The member was the first to deliver this node's admission. It then also knows all revocations from before this
   *   node started.
   * - The member was itself admitted after this node started. It has then not been revoked.
   *
   * Any other member may have been revoked without knowing it.
   */
  #hasSuppliedCurrentList(id: NodeId): boolean {
    if (!this.#certificateFetcher.completedPeers.has(id)) return false;

    const admission = this.#findRecentAdmission(this.#dependencies.self);
    if (admission === undefined) return false;

    return (
      this.#certificateFetcher.isFirstSender(id, admission) || this.#findRecentAdmission(id) !== undefined
    );
  }

  /** Finds a certificate about the given node that was signed after this node's start. */
  #findRecentAdmission(id: NodeId): SignedRecord | undefined {
    const { replica, getCertificateKey } = this.#dependencies;
    const certificates = replica.getLiveRecords(getCertificateKey(id));
    return certificates.find(({ stamp }) => stamp.wallMs >= this.#startedAtMs);
  }

  /**
   * Estimates the requirement if the node no longer knows its former members. The number of configured peer addresses
   * then serves as a lower bound for the number of peers.
   *
   * - Without an operator, the bound applies in full. This node's certificates name only the members that it admitted
   *   itself.
   * - With an operator, the certificates name all members, so the bound is capped at two. It is not dropped, because a
   *   single peer may be a revoked member that hides some certificates.
   */
  #estimateMemberListRequirement(): StageRequirement {
    const { step, roster, getCountingMembers } = this.#dependencies;
    const unlistedPeers = this.#hasOperator ? [] : this.#certificateFetcher.completedPeers.keys();
    const candidates = new Set([...getCountingMembers(), ...unlistedPeers]);
    const members = [...candidates].filter((id) => this.#canContribute(id));

    const expectedPeerCount = step.seedNodeCount - roster.removedCount;
    const minPeerCount = this.#hasOperator ? Math.min(expectedPeerCount, 2) : expectedPeerCount;
    const peerCount = Math.max(members.length, minPeerCount);
    return {
      members,
      requiredCount: computeRecoveryQuorum(peerCount),
      isIncomplete: members.length < peerCount,
    };
  }

  #getMemberListContributions(): Contributions {
    const { completedPeers } = this.#certificateFetcher;
    if (this.#plan !== null) return completedPeers;

    // For a new node, every peer counts as intact. Otherwise a whole cluster could not start for the first time,
    // because all of its nodes would still be catching up.
    return new Map(Array.from(completedPeers.keys(), (id) => [id, { isIntact: true }]));
  }

  /**
   * The quorum is computed from all former members. That includes those removed since, because they were part of
   * earlier majorities.
   */
  #getRecordsRequirement(plan: RecoveryPlan): StageRequirement {
    const formerMembers = this.#getFormerMembers(plan);
    const members = formerMembers.filter((id) => this.#canContribute(id));
    const requiredCount = Math.min(members.length, computeRecoveryQuorum(formerMembers.length));
    return { members, requiredCount };
  }

  /**
   * Lists the members that may have formed a quorum with this node. If a current member list has survived the loss,
   * these are exactly the members on that list. Otherwise all present members are included too, because this node
   * cannot tell which of them joined after the loss.
   */
  #getFormerMembers(plan: RecoveryPlan | null): readonly NodeId[] {
    if (plan?.isMemberListCurrent === true) return plan.formerMembers;

    const knownFormerMembers = plan?.formerMembers ?? [];
    const candidates = new Set([...knownFormerMembers, ...this.#dependencies.getCountingMembers()]);
    return [...candidates];
  }

  #canContribute(id: NodeId): boolean {
    return !this.#dependencies.roster.isRemoved(id);
  }

  #inviteMissingMembers({ members }: StageRequirement, contributions: Contributions): void {
    const { step, invite } = this.#dependencies;
    if (step.now - this.#lastInvitedAt < INVITE_INTERVAL_MS) return;

    this.#lastInvitedAt = step.now;
    for (const id of members) {
      if (contributions.get(id)?.isIntact !== true) invite(id);
    }
  }
}

/** Whether enough intact members have contributed, or else all members. */
function isSatisfied(requirement: StageRequirement, contributions: Contributions): boolean {
  const { members, isIncomplete = false } = requirement;
  const hasAllMembers = !isIncomplete && members.every((id) => contributions.has(id));
  return hasAllMembers || describeProgress(requirement, contributions).received >= requirement.requiredCount;
}

function describeProgress(
  { members, requiredCount }: StageRequirement,
  contributions: Contributions,
): Omit<RecoveryReport, 'stage'> {
  const awaited = members.filter((id) => contributions.get(id)?.isIntact !== true);
  return { received: members.length - awaited.length, needed: requiredCount, awaited };
}
