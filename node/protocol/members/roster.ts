/**
 * The roster decides which nodes are members of the cluster, all of which count towards write quorums. It is the
 * protocol core's only source of the cluster's size (ADR 35). It also admits new nodes that have proved their identity.
 *
 * This folder implements cluster membership. All of its data consists of signed, replicated records under reserved
 * keys, which clients cannot write. The member list follows from certificates, which are records that admit or remove a
 * node. If the cluster has an operator (the holder of a key that admits and revokes members), only the operator's
 * certificates count. Otherwise the members admit each other.
 *
 * Read these files next:
 *
 * - certificate.ts and certificate-index.ts define the certificates, and compute the member list from them.
 * - non-members.ts disconnects the nodes that are not on the list.
 * - suspicions.ts finds the members that are down in a large cluster, in which a node monitors only a few neighbours.
 * - zones.ts tracks each member's zone, which is a site or rack that may fail as a whole.
 *
 * In this folder, a member is *seen* when this node receives a message from it. A member is removed by being *revoked*
 * or *forgotten*. Without an operator, the difference is that a forgotten member may be admitted again.
 */
import { always, sometimes } from '../assertions.ts';
import type { Input, WriteOutcome, WriteRequest } from '../inputs-effects.ts';
import type { MemberCountChange, LungName } from '../events.ts';
import type { NodeId } from '../ids.ts';
import type { MembersReport, ZoneReport } from '../read-view.ts';
import type { SignedRecord } from '../state/record.ts';
import type { Replica } from '../state/replica.ts';
import { validateClientEntries } from '../state/reserved.ts';
import type { WriteEntry } from '../state/write.ts';
import { AdmissionLimiter } from './admission-limiter.ts';
import { createAuditEndEntry } from './audit-end.ts';
import { createCertificateEntry } from './certificate.ts';
import { findSuspiciousAdmitters, type SuspiciousAdmitter } from './sybil-detection.ts';
import { MIN_SUSPICIOUS_ADMISSIONS, REFUSAL_EVENT_INTERVAL_MS, type MembershipOptions } from './options.ts';
import { NonMembers, type NonMembersDependencies } from './non-members.ts';
import { CertificateIndex } from './certificate-index.ts';
import { createDepartureEntry } from './departure.ts';
import type { Suspicions } from './suspicions.ts';
import type { Zones } from './zones.ts';

type WriteRefusal = Extract<WriteOutcome, { readonly reason: 'members' | 'zones' | 'invalid' }>;

/** Stores the other members, and tracks how long each has been silent. contact/members.ts implements this interface. */
interface PresenceTracker {
  /** The number of members, not including this node. */
  readonly size: number;
  has(id: NodeId): boolean;
  listIds(): readonly NodeId[];
  /** Lists all tracked members with the time at which each was last seen, which is 0 if it was never seen. */
  listKnownMembers(): Iterable<{ readonly id: NodeId; readonly lastSeenAtMs: number }>;
  /** Starts to track a new member, which counts from now on. */
  admit(id: NodeId): void;
  /**
   * Stops tracking a former member.
   *
   * @param hasLeft Whether the member announced its own departure, as opposed to being removed.
   */
  dismiss(id: NodeId, hasLeft: boolean): void;
  /** @param isPresumedUp See `RosterDependencies.isPresumedUp`. */
  updateSilence(isPresumedUp: (id: NodeId) => boolean): void;
  /** Returns the members that were added or removed since the last call. */
  drainChanges(): readonly MemberCountChange[];
  /** Lists the members for which `isPresent` returns false, with the length of their silence. */
  listAbsentMembers(isPresent: (id: NodeId) => boolean): MembersReport['absent'];
}

/**
 * These fields are inherited:
 *
 * - `step` is the current step of the protocol core. It provides the time and emits events.
 * - `contact` holds the links to peers.
 * - `hasMemberList` returns false while this node is recovering a lost member list.
 */
export interface RosterDependencies extends NonMembersDependencies {
  readonly self: NodeId;
  readonly replica: Pick<Replica, 'getLiveRecords' | 'hasValue' | 'reservedKeys' | 'write'>;
  readonly presence: PresenceTracker;
  readonly zones: Zones;
  readonly suspicions: Suspicions;
  readonly view: {
    /** The neighbours, which this node monitors closely. Null in a small cluster, where it monitors all members. */
    readonly activeMembers: ReadonlySet<NodeId> | null;
    isDown(id: NodeId): boolean;
  };
  /** Returns whether a member that is not a neighbour is presumed to be up, because nobody reports it as down. */
  readonly isPresumedUp: (id: NodeId) => boolean;
  /** Returns whether this node has recently received a message from the member. */
  readonly wasSeenRecently: (id: NodeId) => boolean;
  /** Returns whether the member would respond to a request now, as far as this node knows. */
  readonly isExpectedToRespond: (id: NodeId) => boolean;
  /** Returns whether the peer's clock agrees with this node's clock, or null if the peer has not reported its time. */
  readonly isClockInSync: (id: NodeId) => boolean | null;
  /** Returns whether this node has fetched the other members' records since it started. */
  readonly hasCaughtUp: () => boolean;
  /** Returns false while this node is recovering from a loss of records. */
  readonly countsForQuorum: () => boolean;
  /** Returns how many members form a majority in a cluster of the given size. */
  readonly computeMajoritySize: (memberCount: number) => number;
  /** Returns whether this node may write records now. */
  readonly mayWrite: () => boolean;
}

const NO_RECORDS: readonly SignedRecord[] = [];

export class Roster {
  readonly zones: Zones;
  readonly #dependencies: RosterDependencies;
  readonly #options: MembershipOptions;
  #memberList: ReadonlySet<NodeId>;
  /**
   * Excludes nodes by a *rule*, which is a function that tells whether a node may take part. It starts without a rule.
   */
  readonly #nonMembers: NonMembers;
  readonly #admissionLimiter: AdmissionLimiter;
  readonly #certificateIndex: CertificateIndex;
  /** Whether this node has looked for obsolete certificates of its own since the membership records last changed. */
  #isCleanupDone = true;
  /** Whether the node may still have a departure notice that an earlier process has written. */
  #mayHaveStaleNotice = true;
  /** When the last event about a refused newcomer was emitted, on the monotonic clock. */
  #lastRefusalEventMs = -Infinity;
  /**
   * The operator's member list while it may still be incomplete, and is therefore not yet used to exclude nodes. Null
   * if no list is waiting to be enforced.
   */
  #pendingOperatorList: ReadonlySet<NodeId> | null = null;

  constructor(dependencies: RosterDependencies, options: MembershipOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
    // Without an operator, a node starts as the only member. With an operator, it first needs a certificate.
    this.#memberList = new Set(options.operator === null ? [dependencies.self] : []);
    this.#nonMembers = new NonMembers(dependencies);
    this.#admissionLimiter = new AdmissionLimiter(options);
    this.#certificateIndex = new CertificateIndex(dependencies, options);
    this.zones = dependencies.zones;
  }

  /** The number of members that count towards write quorums now, including this node. */
  get count(): number {
    return 1 + this.#dependencies.presence.size;
  }

  /** Whether this node is on the member list. */
  get isMember(): boolean {
    return this.#memberList.has(this.#dependencies.self);
  }

  /** Whether this node knows certificates of the operator, and none of them admits this node. */
  get isUnadmitted(): boolean {
    const admittedIds = this.#certificateIndex.operatorAdmittedIds;
    return admittedIds !== null && !admittedIds.has(this.#dependencies.self);
  }

  /** Gives access to the operator's certificates or, without an operator, to this node's own certificates. */
  get certificates(): Pick<CertificateIndex, 'decisionsVersion' | 'getDecisions' | 'hasLeft'> {
    return this.#certificateIndex;
  }

  /** The number of nodes that were revoked or forgotten, as far as this node knows. */
  get removedCount(): number {
    if (this.#options.operator === null) return [...this.#certificateIndex.removedIds].length;
    // Every node about which the operator has decided is either on the member list or removed.
    return this.#certificateIndex.decisionCount - this.#memberList.size;
  }

  /** Returns whether a former member was revoked or forgotten, or has left. */
  isRemoved(id: NodeId): boolean {
    // An empty list means that the operator's certificates have not arrived, and not that everybody was removed.
    if (this.#options.operator !== null) return this.#memberList.size > 0 && !this.#memberList.has(id);
    return this.#certificateIndex.isRemoved(id) || this.#certificateIndex.hasLeft(id);
  }

  /** Returns whether the node is excluded from the cluster, so that its messages are ignored (non-members.ts). */
  isNonMember(id: NodeId): boolean {
    // mutation point: is-outsider
    return this.#nonMembers.has(id);
  }

  /** Returns a refusal if too few members are reachable to store a write, or null if the write may proceed. */
  checkReachableMembers(requiredMembers: number): WriteRefusal | null {
    const reachableCount = this.#countReachableMembers();
    if (reachableCount < requiredMembers) {
      return { ok: false, reason: 'members', reachable: reachableCount, need: requiredMembers };
    }
    return null;
  }

  /** Returns a refusal if too few zones are reachable to store a write, or null if the write may proceed. */
  checkReachableZones(requiredZones: number): WriteRefusal | null {
    if (this.#options.zone === null) {
      return { ok: false, reason: 'invalid', detail: 'w=zones needs a node with a zone; set AETHEL_ZONE.' };
    }

    const reachableByZone = this.zones.countMembersByZone(this.listReachableMembers());
    if (reachableByZone.size >= requiredZones) return null;

    const allZones = this.#createZoneReports().map(({ name }) => name);
    const reachable = [...reachableByZone.keys()].sort();
    const unreachable = allZones.filter((zone) => !reachableByZone.has(zone));
    return { ok: false, reason: 'zones', reachable, unreachable, need: requiredZones };
  }

  /** Returns whether this node forms a majority together with the other members that pass the test. */
  isMajority(passes: (id: NodeId) => boolean): boolean {
    const { presence, view, computeMajoritySize } = this.#dependencies;
    const majority = computeMajoritySize(this.count);
    if (view.activeMembers === null) return 1 + presence.listIds().filter(passes).length >= majority;

    // In a large cluster, this node knows only about its neighbours. They stand for all reachable members if they all
    // pass.
    const liveNeighbours = [...view.activeMembers].filter((id) => !view.isDown(id));
    return (
      liveNeighbours.length > 0 && liveNeighbours.every(passes) && this.#countReachableMembers() >= majority
    );
  }

  #countReachableMembers(): number {
    return this.listReachableMembers().length;
  }

  /**
   * Lists the members that would respond now, including this node.
   *
   * @param isReachable Decides about a member with which this node is in contact.
   */
  listReachableMembers(isReachable = this.#dependencies.isExpectedToRespond): readonly NodeId[] {
    const { self, contact, presence, view, isPresumedUp } = this.#dependencies;
    const isSmallCluster = view.activeMembers === null;
    const candidates = isSmallCluster ? contact.listPeerIds() : presence.listIds();

    const reachableMembers = [self];
    for (const id of candidates) {
      if (presence.has(id) && (isReachable(id) || isPresumedUp(id))) reachableMembers.push(id);
    }
    return reachableMembers;
  }

  /** Reports for each zone how many of its members count and how many are reachable, sorted by the zone's name. */
  #createZoneReports(): readonly ZoneReport[] {
    const { self, presence } = this.#dependencies;
    const reachableByZone = this.zones.countMembersByZone(this.listReachableMembers());
    const countedByZone = this.zones.countMembersByZone([self, ...presence.listIds()]);

    const reports = Array.from(countedByZone, ([name, counted]) => ({
      name,
      counted,
      reachable: reachableByZone.get(name) ?? 0,
    }));
    return reports.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** Describes the membership for the node's status and health checks. */
  createReport(): MembersReport {
    const { presence, view, wasSeenRecently, isPresumedUp, computeMajoritySize } = this.#dependencies;
    const admitted = this.#options.admission === 'open' ? null : this.#memberList.size;
    const absent = presence.listAbsentMembers((id) => wasSeenRecently(id) || isPresumedUp(id));
    const reachableMembers = new Set(this.listReachableMembers());

    return {
      admitted,
      isMember: this.isMember,
      counted: this.count,
      reachable: reachableMembers.size,
      unreachable: presence.listIds().filter((id) => !reachableMembers.has(id)),
      majority: computeMajoritySize(this.count),
      absent,
      activeView: view.activeMembers === null ? null : [...view.activeMembers],
      zones: this.#createZoneReports(),
      suspects: this.#findSuspiciousAdmitters(),
    };
  }

  /**
   * Finds the members that have admitted many nodes that this node has never seen, and that may therefore be fake. The
   * result is empty if the cluster has an operator, or as long as a majority is reachable.
   */
  #findSuspiciousAdmitters(): readonly SuspiciousAdmitter[] {
    const { self, computeMajoritySize } = this.#dependencies;
    if (this.#options.operator !== null) return [];
    if (this.#countReachableMembers() >= computeMajoritySize(this.count)) return [];

    const everSeenMembers = this.#collectEverSeenMembers();
    const seenMembers = new Set([self]);
    const unseenMembers = new Set<NodeId>();
    for (const id of this.#memberList) {
      if (id === self || everSeenMembers.has(id)) seenMembers.add(id);
      else unseenMembers.add(id);
    }

    const getNodesAdmittedBy = (admitter: NodeId): Iterable<NodeId> =>
      this.#certificateIndex.getNodesAdmittedBy(admitter);
    const admitters = findSuspiciousAdmitters(
      { seenMembers, unseenMembers, getNodesAdmittedBy },
      MIN_SUSPICIOUS_ADMISSIONS,
    );
    return admitters.filter(({ id }) => id !== self);
  }

  /**
   * Returns the entries to write for a request. These are either a client's entries, or this node's own records: the
   * latest hash of its audit log, certificates, or a departure notice.
   */
  createWriteEntries(request: WriteRequest): readonly WriteEntry[] {
    const { entries, departure, verdict: membershipDecision, auditEnd } = request;
    const { self } = this.#dependencies;

    if (auditEnd !== undefined) return [createAuditEndEntry(self, auditEnd)];

    if (membershipDecision !== undefined) {
      const everSeenMembers = this.#collectEverSeenMembers();
      return this.#certificateIndex.createDecisionEntries(membershipDecision, (id) =>
        everSeenMembers.has(id),
      );
    }

    if (departure !== undefined) {
      this.#mayHaveStaleNotice = false;
      return [createDepartureEntry(self, departure)];
    }

    return validateClientEntries(entries);
  }

  /**
   * Checks which members are silent, and brings this node's own membership records up to date. The core calls this
   * method on every tick of its periodic timer.
   *
   * @returns The records that were written, which the caller must send to the other members.
   */
  onTick(): readonly SignedRecord[] {
    const { presence, suspicions, isPresumedUp, mayWrite } = this.#dependencies;

    presence.updateSilence(isPresumedUp);
    const suspicionEntries = suspicions.evaluate();
    if (!mayWrite()) return NO_RECORDS;

    const entries = [...this.#listNoticeWithdrawals()];
    if (this.isMember) entries.push(...this.zones.pendingEntries, ...suspicionEntries);
    entries.push(...this.#takeCleanupEntries());

    return entries.length === 0 ? NO_RECORDS : this.#writeEntries(entries);
  }

  /** Withdraws a notice from before the last restart, to announce that this node is a member again. */
  #listNoticeWithdrawals(): readonly WriteEntry[] {
    if (!this.#mayHaveStaleNotice) return [];

    const { self, replica } = this.#dependencies;
    const withdrawal = createDepartureEntry(self, null);
    return replica.hasValue(withdrawal.key) ? [withdrawal] : [];
  }

  /** Returns the new records, or no records if the replica refuses the write. */
  #writeEntries(entries: readonly WriteEntry[]): readonly SignedRecord[] {
    const { replica, step } = this.#dependencies;
    const noPrecondition = null;
    const result = replica.write(entries, noPrecondition, step.wallMs);
    return result.ok ? result.records : NO_RECORDS;
  }

  /** Returns the deletes of this node's obsolete certificates, once after each change of the membership records. */
  #takeCleanupEntries(): readonly WriteEntry[] {
    if (this.#isCleanupDone || this.#options.operator !== null) return [];
    // A recovery from lost records waits for the members. It needs the certificates that remove members, or it would
    // wait for those former members too. The cleanup is therefore postponed during a recovery.
    if (!this.#dependencies.countsForQuorum()) return [];

    this.#isCleanupDone = true;
    return this.#certificateIndex.createCleanupEntries();
  }

  /**
   * Applies the membership records that have changed, and emits an event for each member that has started or stopped
   * counting. The core calls this method at the end of each step.
   */
  onStepEnd(): void {
    const { step, presence } = this.#dependencies;
    this.#applyChangedRecords();

    const pendingList = this.#pendingOperatorList;
    if (pendingList !== null && this.#canEnforceList(pendingList)) this.#enforceOperatorList(pendingList);
    this.#nonMembers.disconnectIfDue();

    for (const { id, ...change } of presence.drainChanges()) {
      step.emit({ type: 'member', peer: id, ...change, members: this.count });
    }
  }

  /**
   * Enforces the operator's member list now, even if it may still be incomplete. A recovering node calls this method
   * before it begins to trust its peers.
   */
  enforcePendingList(): void {
    if (this.#pendingOperatorList !== null) this.#enforceOperatorList(this.#pendingOperatorList);
  }

  /**
   * Rejects an input if it comes from a non-member.
   *
   * @returns Whether the input was rejected, in which case no other module may receive it.
   */
  rejectIfFromNonMember(input: Input): boolean {
    if (!('peer' in input)) return false;
    // An input of the type 'twin' reports that another process runs with this node's identity. It is never rejected.
    if (input.type === 'twin' || !this.isNonMember(input.peer)) return false;

    // `sometimes` only marks a rare case that the tests should reach.
    sometimes(true, 'a node that is no member is turned away');
    this.#nonMembers.reject(input);
    return true;
  }

  /**
   * Admits a peer if it is not yet a member and may become one now. The caller has established that the peer has the
   * cluster's key and has proved its identity.
   *
   * @param lung The transport over which the peer made contact.
   * @returns The new certificate, which the caller must send to the other members. Empty if the peer was not admitted.
   */
  admitIfEligible(id: NodeId, lung: LungName): readonly SignedRecord[] {
    const { self, step, mayWrite, isClockInSync, hasMemberList } = this.#dependencies;
    // With open admission, every node that makes contact is a member, and nobody signs certificates.
    if (this.#options.admission === 'open' || this.#memberList.has(id)) return NO_RECORDS;
    if (this.#certificateIndex.hasLeft(id) || this.#certificateIndex.isRevoked(id)) return NO_RECORDS;
    // While the member list is being recovered, an admission could overrule a revocation that this node has lost.
    if (!hasMemberList()) return NO_RECORDS;

    const refusalReason = this.#findReasonToRefuseAdmission(id);
    if (refusalReason !== null) {
      this.#reportRefusedAdmission(id, lung, refusalReason);
      return NO_RECORDS;
    }

    if (!mayWrite()) return NO_RECORDS;
    const isPeerClockUnknown = isClockInSync(id) === null;
    if (isPeerClockUnknown) return NO_RECORDS;

    if (!this.#admissionLimiter.tryAcquire(id, this.#countTurnsAhead(), step.now)) return NO_RECORDS;
    return this.#writeEntries([createCertificateEntry(self, id, 'admit')]);
  }

  /** Passes the reserved keys that have changed to the indexes, and updates the member list if necessary. */
  #applyChangedRecords(): void {
    const { replica, suspicions } = this.#dependencies;
    const changedKeys = replica.reservedKeys.drainChanged();
    if (changedKeys.size === 0) return;

    const membershipKeys: string[] = [];
    for (const key of changedKeys) {
      // `indexKey` returns whether the key holds suspicions, which do not affect the member list.
      if (!suspicions.indexKey(key)) membershipKeys.push(key);
    }
    for (const key of membershipKeys) this.zones.indexKey(key);
    if (membershipKeys.length === 0 || this.#options.admission === 'open') return;

    for (const key of membershipKeys) this.#certificateIndex.indexKey(key);
    this.#isCleanupDone = false;

    // Computing the list reads all certificates, so it is skipped if the new certificates only admit existing members.
    // That is common in a large cluster. Once a rule excludes nodes, the list is always computed.
    const isRedundant = (key: string): boolean =>
      this.#certificateIndex.isRedundantAdmission(key, this.#memberList);
    if (!this.#nonMembers.hasRule && membershipKeys.every(isRedundant)) return;
    this.#updateMemberList();
  }

  /** Computes the member list again, and passes the changes to the presence tracker and to `NonMembers`. */
  #updateMemberList(): void {
    const { self, presence } = this.#dependencies;
    const index = this.#certificateIndex;
    const newList = index.computeMemberList();
    const { operatorAdmittedIds, revokedIds } = index;

    for (const id of newList) {
      if (id !== self && !this.#memberList.has(id)) presence.admit(id);
    }

    // The presence tracker may have loaded members from disk whose certificates are missing. They continue to count,
    // unless there is an operator's list that does not contain them.
    const previousMembers = operatorAdmittedIds === null ? this.#memberList : presence.listIds();
    const formerMembers = [...previousMembers, ...index.removedIds].filter((id) => !newList.has(id));
    // mutation point: dismiss-members
    for (const id of formerMembers) presence.dismiss(id, index.hasLeft(id));

    this.#memberList = newList;
    always(
      operatorAdmittedIds !== null || [...revokedIds].every((id) => !newList.has(id)),
      'a revoked member is not on the list',
    );

    // The rule is based on admissions and revocations, and not on `newList`. A member that has left is missing from
    // `newList`, but must be able to come back.
    if (operatorAdmittedIds !== null) {
      this.#onOperatorListChanged(operatorAdmittedIds);
    } else if (this.#options.operator === null) {
      const needsRule = revokedIds.size > 0 || this.#nonMembers.hasRule;
      if (needsRule) this.#nonMembers.setRule((id) => !revokedIds.has(id));
    }
  }

  /** Enforces the operator's new list at once if that is safe, and otherwise keeps it pending. */
  #onOperatorListChanged(operatorList: ReadonlySet<NodeId>): void {
    const { self, contact, wasSeenRecently, hasMemberList } = this.#dependencies;

    // If no peer was seen recently, the list cannot be arriving piecemeal from a peer. It must have come from this
    // node's disk, or directly from the operator.
    const isIsolated = ![...contact.listPeerIds()].some(wasSeenRecently);
    // A newcomer that has only its own certificate must not enforce the list. It would exclude all other members, and
    // could then never fetch their certificates.
    const knowsOnlyOwnAdmission = !hasMemberList() && operatorList.size === 1 && operatorList.has(self);
    const isListComplete = isIsolated && !knowsOnlyOwnAdmission;

    if (this.#nonMembers.hasRule || isListComplete) this.#enforceOperatorList(operatorList);
    else this.#pendingOperatorList = operatorList;
  }

  /**
   * Returns whether a pending list is safe to enforce. A newcomer receives the certificates in any order. If it
   * enforced the first few, it could permanently cut off all members that have the rest. It therefore waits until it
   * has caught up, or until it has recently seen a member that is on the list.
   */
  #canEnforceList(operatorList: ReadonlySet<NodeId>): boolean {
    const { contact, wasSeenRecently, hasCaughtUp, hasMemberList } = this.#dependencies;
    // `hasCaughtUp` alone is not enough, because two empty nodes can catch up with each other without meeting a member.
    if (hasCaughtUp() && hasMemberList()) return true;
    return [...contact.listPeerIds()].some((id) => operatorList.has(id) && wasSeenRecently(id));
  }

  #enforceOperatorList(operatorList: ReadonlySet<NodeId>): void {
    this.#pendingOperatorList = null;
    this.#nonMembers.setRule((id) => operatorList.has(id));
  }

  /** Returns the members from which this node has ever received a message. */
  #collectEverSeenMembers(): ReadonlySet<NodeId> {
    const seenMembers = new Set<NodeId>();
    for (const member of this.#dependencies.presence.listKnownMembers()) {
      if (member.lastSeenAtMs > 0) seenMembers.add(member.id);
    }
    return seenMembers;
  }

  /** Returns null if there is no reason to refuse the newcomer. */
  #findReasonToRefuseAdmission(newcomer: NodeId): string | null {
    if (this.#options.operator !== null) return 'not_admitted';
    if (this.#memberList.size >= this.#options.maxMembers) return 'too_many_members';
    if (this.#dependencies.isClockInSync(newcomer) === false) return 'wrong_clock';
    return null;
  }

  /**
   * In a large cluster, members take turns to admit a newcomer, so that they do not all write a certificate. Members
   * with smaller ids go first. This method counts the members that come before this node.
   */
  #countTurnsAhead(): number {
    const { self, wasSeenRecently } = this.#dependencies;
    if (this.#memberList.size <= this.#options.maxSimultaneousAdmitters) return 0;

    const membersAhead = [...this.#memberList].filter((member) => member < self && wasSeenRecently(member));
    return membersAhead.length;
  }

  /** Emits an event about a refused newcomer, unless such an event was emitted recently. */
  #reportRefusedAdmission(peer: NodeId, lung: LungName, reason: string): void {
    const { step } = this.#dependencies;
    if (step.now - this.#lastRefusalEventMs < REFUSAL_EVENT_INTERVAL_MS) return;

    this.#lastRefusalEventMs = step.now;
    step.emit({ type: 'refused', peer, lung, what: 'peer', reason });
  }
}
