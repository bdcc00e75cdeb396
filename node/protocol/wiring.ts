/**
 * Creates the modules of the protocol core (core.ts) and connects them. The modules do not import each other. Each
 * module declares the functions that it needs, and this file supplies them.
 *
 * Many modules depend on each other in cycles. They are therefore connected through arrow functions, which may refer to
 * a module that is created further down. Such a function is called only after all modules exist.
 *
 * In this file, a lung is one of the node's two transports (libp2p or HTTP), and a session is one run of anti-entropy,
 * in which two nodes compare their states and repair the difference.
 */
import { ContactManager, type ContactListeners } from './contact/contact.ts';
import { Decisions } from './decisions/decisions.ts';
import type { CoreDependencies, CoreOptions } from './defaults.ts';
import { computeRequiredAcks } from './gossip/acks.ts';
import { Gossip } from './gossip/gossip.ts';
import type { NodeId } from './ids.ts';
import { toCertificateKey } from './members/certificate.ts';
import { Roster } from './members/roster.ts';
import { Suspicions } from './members/suspicions.ts';
import { Zones } from './members/zones.ts';
import { CurrentMode } from './mode/current-mode.ts';
import { createAcknowledgementSigner } from './state/acknowledgement.ts';
import { RecordBodies } from './state/memory/record-bodies.ts';
import { MAX_COLLECTED_TOMBSTONES } from './state/options.ts';
import { Replica } from './state/replica.ts';
import type { VersionVector } from './state/version-vector.ts';
import { Step } from './step.ts';
import { createSyncResponse } from './sync/responder.ts';
import { Exchanges } from './sync/exchanges.ts';
import { InitialSync } from './sync/initial-sync.ts';
import type { OfferedRecordsOutcome, SyncResponse, SyncRequest } from './sync/messages.ts';
import { RateLimiter } from './sync/rate-limiter.ts';
import { Reconciler } from './sync/reconciler.ts';
import { Recovery } from './sync/recovery.ts';
import { TombstoneFetcher } from './sync/tombstone-fetcher.ts';
import { RecordFilter } from './upkeep/record-filter.ts';
import { SiblingLimiter } from './upkeep/sibling-limiter.ts';
import { Expiries } from './upkeep/expiries.ts';
import { OwnClock } from './upkeep/own-clock.ts';
import { Repair } from './upkeep/repair.ts';
import { Refusals } from './upkeep/refusals.ts';
import { Scrub } from './upkeep/scrub.ts';
import { TombstoneCollector } from './upkeep/tombstones.ts';
import { UnconfirmedWrites } from './upkeep/unconfirmed-writes.ts';
import { DuplicateIdGuard } from './upkeep/duplicate-id.ts';

/**
 * Creates the response to a member's request from the current state.
 *
 * @param mergeOutcome The result of merging the records that came with the request.
 * @param recordsToOmit The records that this node is already sending to the member.
 * @param maxRecords An additional limit on the number of records in the response.
 */
type ResponseFactory = (
  request: SyncRequest,
  mergeOutcome: OfferedRecordsOutcome,
  recordsToOmit: VersionVector,
  maxRecords?: number,
) => SyncResponse;

/** The connected modules of one core. */
export interface WiredModules {
  /** Holds the time of the current step, and collects the step's effects. */
  readonly step: Step;
  /** Holds the records. */
  readonly replica: Replica;
  /** Tracks which peers are reachable over which lung, and sends heartbeats and polls. */
  readonly contact: ContactManager;
  /** Decides which nodes are members. */
  readonly roster: Roster;
  /** Decides which lung carries the data. */
  readonly mode: CurrentMode;
  /** Remembers the records that were refused for now, so that they are not requested again. */
  readonly refusals: Refusals;
  /** Merges or refuses the records that peers send. */
  readonly recordFilter: RecordFilter;
  /** Compares this node's wall clock with the clocks of its peers. */
  readonly clock: OwnClock;
  /** Stops this node's writes if an older process has the same identity. */
  readonly duplicateIdGuard: DuplicateIdGuard;
  /** Garbage-collects tombstones, which are the records of deletes and expiries. */
  readonly tombstones: TombstoneCollector;
  /** Fetches the tombstones that other members have collected, and responds to such requests. */
  readonly tombstoneFetcher: TombstoneFetcher;
  /** Deletes the records whose time-to-live has ended. */
  readonly expiries: Expiries;
  /** Fetches values from other members if the local copies are damaged. */
  readonly repair: Repair;
  /** Sends requests to peers, and matches responses and failures to those requests. */
  readonly exchanges: Exchanges;
  /** Limits the rate of each peer's requests. */
  readonly rateLimiter: RateLimiter;
  /** Runs this node's anti-entropy sessions. */
  readonly reconciler: Reconciler;
  /** Decides when this node has caught up with the cluster after its start. */
  readonly initialSync: InitialSync;
  /** Restricts a node that has lost records until the node has fetched them again. */
  readonly recovery: Recovery;
  /** Sends new records to the members, and collects their acknowledgements. */
  readonly gossip: Gossip;
  /** Lets a majority of the members decide conditional writes. */
  readonly decisions: Decisions;
  /** Counts this node's writes that are not known to be on a majority of the members. */
  readonly unconfirmedWrites: UnconfirmedWrites;
  /** Returns false while this node is catching up or recovering, because it may not know all members then. */
  readonly isMemberCountKnown: () => boolean;
  /** Returns what an operator can do if the node is out of space. */
  readonly getFreeSpaceAdvice: () => string;
  readonly createResponse: ResponseFactory;
}

/** Creates all modules of one core, and gives each module the functions that it needs from the other modules. */
export function wireModules(dependencies: CoreDependencies, options: CoreOptions): WiredModules {
  const { self, rng } = dependencies;
  const { policy, maxTimestampLeadMs, maxCollectedTombstones = MAX_COLLECTED_TOMBSTONES } = options;
  const step = new Step();

  // These modules hold the records, and decide which records are accepted.
  const bodies = new RecordBodies(dependencies.bodies ?? null);
  // `getStableSerial` returns 0 until the member has been found in sync with this node. After a sync with every member,
  // this node has got back any of its own writes that it had lost.
  const hasSyncedWithAllMembers = (): boolean =>
    members.size > 0 && members.every((id) => reconciler.getStableSerial(id) > 0);
  const replica: Replica = new Replica(
    {
      ...dependencies,
      bodies,
      hasAllOwnWrites: hasSyncedWithAllMembers,
      readClocks: () => expiries.readClocks(),
      maxCollectedTombstones,
    },
    {
      maxTimestampLeadMs,
      maxMemoryBytes: options.maxStateBytes ?? Infinity,
      maxStoreBytes: options.maxStoreBytes ?? Infinity,
      disk: dependencies.disk ?? null,
    },
  );

  const refusals = new Refusals(maxTimestampLeadMs);
  const duplicateIdGuard = new DuplicateIdGuard(step, self);
  // A node may not write if another process has its identity, if its clock is wrong, or while it fetches lost records.
  const canWrite = (): boolean =>
    duplicateIdGuard.writeStopReason === null && clock.getReport().isSane && !initialSync.isHealing;
  // Siblings are the concurrent records of one key. This module limits their number.
  const siblingLimiter = new SiblingLimiter({ step, replica, rng, canWrite });
  const recordFilter: RecordFilter = new RecordFilter(step, replica, refusals, siblingLimiter, {
    isKnownNode: (id) => contact.hasPeer(id) || members.has(id),
    onPeerLacksTombstone: (id) => reconciler.requestFullComparison(id),
    canWrite: () => canWrite() && roster.isMember,
  });

  // These modules track the peers and the lungs.
  const currentMode = new CurrentMode(step, options.mode);
  const getModeState = (): CurrentMode['state'] => currentMode.state;
  const zones: Zones = new Zones(
    { self, replica, onZoneChanged: () => contact.handleZoneChange() },
    policy.zone,
  );

  const getListeningModules = (): ListeningModules => ({
    contact,
    exchanges,
    rateLimiter,
    reconciler,
    recovery,
    gossip,
    decisions,
    clock,
  });
  const contact: ContactManager = new ContactManager(
    {
      step,
      self,
      rng,
      getModeState,
      getRoot: () => replica.getRoot(),
      findZone: (id) => zones.findZone(id),
      isNonMember: (id) => roster.isNonMember(id),
      hasLeft: (id) => roster.certificates.hasLeft(id),
      isSuspected: (id) => suspicions.isSuspected(id),
      isReceivingRecordsWithoutPolling: () => gossip.isReceivingRecordsWithoutPolling,
      createStateSummary: (id) => ({ ...reconciler.createBeaconState(id), ...initialSync.beaconFlags }),
      listeners: createContactListeners(getListeningModules),
    },
    policy,
    options.detector,
  );
  const { reachability, members, view } = contact;
  const wasSeenRecently = (id: NodeId): boolean => reachability.wasSeenRecently(id);
  const requestTick = (): void => contact.timerScheduler.requestTick();

  /**
   * In a large cluster, a node monitors only a few members directly. The other members are called passive. This
   * function lists the passive members that have a known URL and are not reported as down.
   */
  const listMembersPresumedUp = (): readonly NodeId[] =>
    [...view.membersWithUrl].filter((id) => members.has(id) && contact.isPresumedUp(id));

  // These modules decide who is a member, and whether this node's clock can be trusted.
  const suspicions = new Suspicions({ self, step, replica, view, members, wasSeenRecently }, policy);
  const clock = new OwnClock(
    {
      step,
      replica,
      hasMembers: () => members.size > 0,
      countMembers: () => members.size + 1,
      // Only members vote on the correct time. If there are none, all peers vote.
      canVote: (id) => members.size === 0 || members.has(id),
      areWritesStopped: () => duplicateIdGuard.writeStopReason !== null || initialSync.isHealing,
    },
    policy,
    maxTimestampLeadMs,
  );

  const isExpectedToRespond = (id: NodeId): boolean => {
    if (!reachability.isExpectedToRespond(id)) return false;

    // In a large cluster, a passive member passes the check above even if it is reported as down. Such a member must
    // also have been seen recently. `activeMembers` is null in a small cluster.
    const isReportedDown = view.activeMembers !== null && view.isDown(id);
    return !isReportedDown || wasSeenRecently(id);
  };
  const roster: Roster = new Roster(
    {
      step,
      self,
      replica,
      presence: members,
      zones,
      suspicions,
      view,
      isPresumedUp: (id) => contact.isPresumedUp(id),
      contact,
      requestTick,
      wasSeenRecently,
      isExpectedToRespond,
      isClockInSync: (id) => clock.isInSyncWithPeer(id),
      hasCaughtUp: () => initialSync.state === 'done',
      hasMemberList: () => recovery.hasMemberList,
      countsForQuorum: () => recovery.countsForQuorum,
      computeMajoritySize: (memberCount) => computeRequiredAcks('majority', memberCount),
      mayWrite: canWrite,
    },
    policy,
  );

  // These modules exchange requests with peers in order to fetch and deliver missing records.
  const exchanges = new Exchanges({
    step,
    state: replica,
    unwantedRecords: refusals,
    isAcceptedByPeer: (id, record) => clock.isAcceptedByPeer(id, record),
  });
  const rateLimiter = new RateLimiter(step, policy.maxPeerRequestsPerSecond);
  const listPeerSyncStates = (): Reconciler['peers'] => reconciler.peers;

  // If the cluster has no operator, each node signs membership certificates itself.
  const certificateAuthority = policy.operator ?? self;
  const recovery: Recovery = new Recovery({
    step,
    self,
    authority: certificateAuthority,
    getCertificateKey: (id) => toCertificateKey(certificateAuthority, id),
    replica,
    roster,
    exchanges,
    refusals,
    listPeers: listPeerSyncStates,
    wasSeenRecently,
    getCountingMembers: () => members.listIds(),
    chooseLung: (id) => reachability.chooseLung(id),
    mergeRecords: (records, sender, lung) => recordFilter.merge(records, sender, lung).refused,
    isInitialSyncDone: () => initialSync.state === 'done',
    invite: (id) => {
      if (view.membersWithUrl.has(id) && contact.isPresumedUp(id)) contact.openTemporaryContact(id);
    },
  });

  const reconciler: Reconciler = new Reconciler(
    {
      step,
      self,
      rng,
      replica,
      exchanges,
      reach: reachability,
      onDifferentRoot: (divergenceMs) => contact.onDifferentRoot(divergenceMs),
      dependsOnPolls: (author) => contact.dependsOnPolls(author),
      isNeighbour: (id) => contact.isNeighbour(id),
      isFullMesh: () => view.activeMembers === null,
      getRttMs: (id, lung) => contact.getLinkHealth(id, lung).rttMs ?? 0,
      refusals,
      recovery,
      announce: (records, sender) => gossip.announce(records, sender),
    },
    policy,
  );

  // These certificates show that the operator has admitted this node to the cluster.
  const listOperatorCertificatesForSelf = () => {
    if (policy.operator === null) return [];
    return replica.getLiveRecords(toCertificateKey(policy.operator, self));
  };
  const initialSync: InitialSync = new InitialSync({
    step,
    self,
    listAdmissions: listOperatorCertificatesForSelf,
    replica,
    members,
    refusals,
    recovery,
    wasSeenRecently,
    listPeers: listPeerSyncStates,
  });

  const isMemberCountKnown = (): boolean =>
    initialSync.state === 'done' && recovery.hasMemberList && recovery.countsForQuorum;
  const unconfirmedWrites = new UnconfirmedWrites({
    self,
    step,
    isLargeCluster: () => view.activeMembers !== null,
    replica,
    getStableSerial: (id) => reconciler.getStableSerial(id),
    isMajority: (hasWrite) => isMemberCountKnown() && roster.isMajority(hasWrite),
  });

  // A member whose P2P link is only suspect is not given up, because HTTP may be about to take over.
  const mayStillRespond = (id: NodeId): boolean =>
    isExpectedToRespond(id) || contact.getLinkHealth(id, 'p2p').state === 'suspect';

  // The gossip module sends new records.
  const signAcknowledgement = createAcknowledgementSigner(self, dependencies.sign);
  const gossip: Gossip = new Gossip(
    {
      step,
      self,
      rng,
      listPeerIds: () => contact.listPeerIds(),
      isCountedMember: (id) => members.has(id),
      listPossibleResponders: () => roster.listReachableMembers(mayStillRespond),
      onAcknowledged: (records, ackCount) => {
        if (2 * ackCount > roster.count) unconfirmedWrites.confirm(records);
      },
      countZones: (ids) => zones.countMembersByZone(ids).size,
      partialView: {
        isLargeCluster: () => view.activeMembers !== null,
        isPassive: (id) => view.isPassive(id),
        countMembers: () => members.size,
        listAvailablePassiveMembers: listMembersPresumedUp,
        openTemporaryContact: (id) => contact.openTemporaryContact(id),
      },
      reachability,
      getP2pRttMs: (id) => contact.getLinkHealth(id, 'p2p').rttMs ?? 0,
      exchanges,
      abandonAckRequest: (id) => {
        if (exchanges.releaseSlowAck(id)) return;

        exchanges.abandonAck(id, 'p2p');
        // Over HTTP, the request may have carried the records in place of a push, so anti-entropy must deliver them.
        if (exchanges.abandonAck(id, 'http')) reconciler.markUrgent(id);
      },
      signAcknowledgement,
      mayBeMissingElsewhere: (record) => reconciler.isMissingOnAnyPeer(record.dot),
      getModeState,
      requestTick,
    },
    policy,
  );

  // These modules do background work on the stored records.
  const tombstones = new TombstoneCollector(
    {
      step,
      replica,
      members,
      view,
      pruner: reconciler.pruner,
      getStableSerial: (id) => reconciler.getStableSerial(id),
    },
    policy,
  );

  const tombstoneFetcher = new TombstoneFetcher({
    step,
    replica,
    exchanges,
    hasCaughtUp: () => initialSync.state === 'done' && recovery.hasMemberList,
    listPeerIds: () => contact.listPeerIds(),
    chooseLung: (id) => (contact.isNeighbour(id) && wasSeenRecently(id) ? reachability.chooseLung(id) : null),
  });

  // The clock module supplies the median of the clocks in the cluster.
  const getAgreedWallMs = (): number | null => {
    const medianWallMs = clock.getClusterTimeMs();
    if (medianWallMs !== null) return medianWallMs;

    // No peer has reported its clock. Only a node without other members may rely on its own clock alone.
    return members.size === 0 ? step.wallMs : null;
  };
  const listLiveMembers = (): readonly NodeId[] => {
    const recentlySeenPeers = [...contact.listPeerIds()].filter(wasSeenRecently);
    const uniqueIds = new Set([...recentlySeenPeers, ...listMembersPresumedUp()]);
    return [...uniqueIds];
  };
  const expiries: Expiries = new Expiries({
    step,
    rng,
    self,
    replica,
    getClusterTimeMs: getAgreedWallMs,
    clockJumpMs: dependencies.clockJumpMs ?? 0,
    getClockComparison: () => clock.comparison,
    listOnlineMembers: listLiveMembers,
    canSign: () => duplicateIdGuard.writeStopReason === null && !initialSync.isHealing && roster.isMember,
    canWrite: () => canWrite() && roster.isMember,
  });

  // The scrub reads the large values on disk in the background, in order to find damaged ones.
  const scrub = new Scrub({ step, records: replica.largeRecords, bodies }, policy);
  const repair = new Repair({
    step,
    bodies,
    scrub,
    exchanges,
    reach: reachability,
    listPeerIds: () => contact.listPeerIds(),
  });

  const getFreeSpaceAdvice = (): string => tombstones.getFreeSpaceAdvice(roster.createReport().absent);
  const decisions: Decisions = new Decisions(
    {
      step,
      self,
      rng,
      replica,
      members,
      canWrite,
      getFreeSpaceAdvice,
      hasLeft: (id) => roster.certificates.hasLeft(id),
      isIntactMember: () => roster.isMember && recovery.hasMemberList && recovery.countsForQuorum,
      hasCaughtUp: () => initialSync.state === 'done',
      isLargeCluster: () => view.activeMembers !== null,
      listPossibleResponders: () => roster.listReachableMembers(mayStillRespond),
      listLungs: (id) => reachability.listLungs(id),
      getStableSerial: (id) => reconciler.getStableSerial(id),
      applyTtl: (entry) => expiries.applyTtls([entry])[0] ?? entry,
      merge: (records, sender, lung) => recordFilter.merge(records, sender, lung).refused === 0,
      spread: (records) => {
        replica.seal();
        gossip.spread(records, 'write', null);
      },
      sendRequest: (id, lung, request, round) => {
        gossip.countIfHedged(id, lung, request.records);
        exchanges.sendRequest(id, lung, request, { kind: 'vote', round });
      },
      confirm: ({ request, acks }, result, records) => {
        const requiredAcks = acks === null ? 1 : computeRequiredAcks(acks.need, roster.count);
        const write = {
          request,
          requiredAcks,
          shortfall: null,
          acks,
          result: { written: [result], records },
        };
        if (requiredAcks > 1) gossip.startWaitingForAcks(write);
        else gossip.replyWithoutWaiting(write);
      },
    },
    { ...policy, maxTimestampLeadMs, maxStateBytes: options.maxStateBytes ?? Infinity },
  );

  const respondFromState: ResponseFactory = (request, mergeOutcome, recordsToOmit, maxRecords = Infinity) => {
    const limits = { ...policy.response, maxRecords: Math.min(maxRecords, policy.response.maxRecords) };
    return createSyncResponse(
      request,
      { ...mergeOutcome, acknowledge: signAcknowledgement },
      recordsToOmit,
      replica,
      limits,
    );
  };

  return {
    step,
    replica,
    contact,
    roster,
    mode: currentMode,
    refusals,
    recordFilter,
    clock,
    duplicateIdGuard,
    tombstones,
    tombstoneFetcher,
    expiries,
    repair,
    exchanges,
    rateLimiter,
    reconciler,
    initialSync,
    recovery,
    gossip,
    decisions,
    unconfirmedWrites,
    isMemberCountKnown,
    getFreeSpaceAdvice,
    createResponse: respondFromState,
  };
}

/** The modules that the listeners of the contact module use. */
type ListeningModules = Pick<
  WiredModules,
  'contact' | 'exchanges' | 'rateLimiter' | 'reconciler' | 'recovery' | 'gossip' | 'decisions' | 'clock'
>;

/**
 * Creates the callbacks by which the contact module notifies the other modules of changes to the peers.
 *
 * @param getModules Returns the modules. They do not exist yet when the callbacks are created, but they do by the time
 *   of the first call.
 */
function createContactListeners(getModules: () => ListeningModules): ContactListeners {
  return {
    onPeerAdded: (id) => {
      const { exchanges, rateLimiter, reconciler } = getModules();
      exchanges.addPeer(id);
      rateLimiter.addPeer(id);
      reconciler.addPeer(id);
    },

    onPeerForgotten: (id) => {
      const { exchanges, rateLimiter, reconciler, recovery, gossip, decisions, clock } = getModules();
      reconciler.forget(id);
      recovery.forget(id);
      exchanges.forget(id);
      rateLimiter.forget(id);
      gossip.forget(id);
      decisions.forget(id);
      clock.forget(id);
    },

    onHealthChanged: ({ peer, lung, from, to }) => {
      const { contact, exchanges, reconciler, gossip } = getModules();
      gossip.handlePeerHealthChange();
      if (from === 'dead') exchanges.onLungRecovered(peer, lung);

      // The preferred lung is looked up only if the link is no longer alive. A session on a dead link is always
      // aborted. A session on a suspect link may yet finish, so it is aborted only if the other lung is now preferred.
      const preferredLung = to === 'alive' ? null : contact.reachability.chooseLung(peer);
      const shouldSwitchLung = preferredLung !== null && preferredLung !== lung;
      if (to === 'dead' || shouldSwitchLung) reconciler.abortSession(peer, lung, 'lung_in_doubt');

      // A pending request for an acknowledgement is repeated over the other lung.
      if (shouldSwitchLung) {
        const hadPendingAckRequest = exchanges.abandonAck(peer, lung);
        if (hadPendingAckRequest) gossip.repeatAckRequest(peer, lung);
      }

      const wasUnreachable = from === 'dead' || from === 'unknown';
      reconciler.resetSchedule(peer, wasUnreachable);
    },

    onHttpNotNeeded: (id) => getModules().gossip.stopPushing(id),

    onSessionMayBeDue: (id) => getModules().reconciler.startSessionIfDue(id),
  };
}
