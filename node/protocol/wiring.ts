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
import { Contact, type ContactListeners } from './contact/contact.ts';
import type { CoreModules, CoreOptions } from './defaults.ts';
import { needOf } from './gossip/acks.ts';
import { Gossip } from './gossip/gossip.ts';
import type { NodeId } from './ids.ts';
import { certificateKey } from './members/certificate.ts';
import { Roster } from './members/roster.ts';
import { Suspicions } from './members/suspicions.ts';
import { Zones } from './members/zones.ts';
import { CurrentMode } from './mode/current-mode.ts';
import { acknowledgerOf } from './state/acknowledgement.ts';
import { Bodies } from './state/memory/bodies.ts';
import { Replica } from './state/replica.ts';
import type { VersionVector } from './state/version-vector.ts';
import { Step } from './step.ts';
import { answer } from './sync/answer.ts';
import { Exchanges } from './sync/exchanges.ts';
import { InitialSync } from './sync/initial-sync.ts';
import type { Offered, SyncReply, SyncRequest } from './sync/messages.ts';
import { RateLimiter } from './sync/rate-limiter.ts';
import { Reconciler } from './sync/reconciler.ts';
import { Recovery } from './sync/recovery.ts';
import { RecordFilter } from './upkeep/record-filter.ts';
import { SiblingLimiter } from './upkeep/sibling-limiter.ts';
import { Expiries } from './upkeep/expiries.ts';
import { OwnClock } from './upkeep/own-clock.ts';
import { Repair } from './upkeep/repair.ts';
import { Refusals } from './upkeep/refusals.ts';
import { Scrub } from './upkeep/scrub.ts';
import { TombstoneCollector } from './upkeep/tombstones.ts';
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
  mergeOutcome: Offered,
  recordsToOmit: VersionVector,
  maxRecords?: number,
) => SyncReply;

/** The connected modules of one core. */
export interface Modules {
  /** Holds the time of the current step, and collects the step's effects. */
  readonly step: Step;
  /** Holds the records. */
  readonly replica: Replica;
  /** Tracks which peers are reachable over which lung, and sends heartbeats and polls. */
  readonly contact: Contact;
  /** Decides which nodes are members, and how many of them count towards write quorums. */
  readonly roster: Roster;
  /** Decides which lung carries the data. */
  readonly mode: CurrentMode;
  /** Remembers the records that were refused for now, so that they are not requested again. */
  readonly refusals: Refusals;
  /** Merges or refuses the records that peers send. */
  readonly filter: RecordFilter;
  /** Compares this node's wall clock with the clocks of its peers. */
  readonly clock: OwnClock;
  /** Stops this node's writes if an older process has the same identity. */
  readonly twin: DuplicateIdGuard;
  /** Garbage-collects tombstones, which are the records of deletes and expiries. */
  readonly tombstones: TombstoneCollector;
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
  readonly answerTo: ResponseFactory;
}

/** Creates all modules of one core, and gives each module the functions that it needs from the other modules. */
export function wireModules(dependencies: CoreModules, options: CoreOptions): Modules {
  const { self, rng } = dependencies;
  const { policy, aheadMaxMs } = options;
  const step = new Step();

  // These modules hold the records, and decide which records are accepted.
  const bodies = new Bodies(dependencies.bodies ?? null);
  const hasSyncedWithAllMembers = (): boolean =>
    members.size > 0 && members.every((id) => reconciler.stableSerialOf(id) > 0);
  const replica: Replica = new Replica(
    { ...dependencies, bodies, knowsOwnPast: hasSyncedWithAllMembers },
    {
      aheadMaxMs,
      bytesMax: options.stateBytesMax ?? Infinity,
      storeBytesMax: options.storeBytesMax ?? Infinity,
      disk: dependencies.disk ?? null,
    },
  );

  const refusals = new Refusals(aheadMaxMs);
  const duplicateIdGuard = new DuplicateIdGuard(step, self);
  const mayWrite = (): boolean =>
    duplicateIdGuard.retirement === null && clock.report().isSane && !initialSync.isHealing;
  const siblingLimiter = new SiblingLimiter({ step, replica, rng, mayWrite });
  const recordFilter: RecordFilter = new RecordFilter(step, replica, refusals, siblingLimiter, {
    isMet: (id) => contact.knows(id) || members.counts(id),
    lacksTombstone: (id) => reconciler.compareSoon(id),
  });

  // These modules track the peers and the lungs.
  const currentMode = new CurrentMode(step, options.mode);
  const getModeState = (): CurrentMode['state'] => currentMode.state;
  const zones: Zones = new Zones({ self, replica, changed: () => contact.zoneChanged() }, policy.zone);

  const getListeningModules = (): ListeningModules => ({
    contact,
    exchanges,
    rateLimiter,
    reconciler,
    recovery,
    gossip,
    clock,
  });
  const contact: Contact = new Contact(
    {
      step,
      self,
      rng,
      mode: getModeState,
      root: () => replica.root(),
      zoneOf: (id) => zones.of(id),
      isOutsider: (id) => roster.isOutsider(id),
      isSuspected: (id) => suspicions.isSuspected(id),
      isFed: () => gossip.isFed,
      beaconFor: (id) => ({ ...reconciler.beaconFor(id), ...initialSync.told }),
      listeners: createContactListeners(getListeningModules),
    },
    policy,
    options.detector,
  );
  const { reach, members, view } = contact;
  const wasSeenRecently = (id: NodeId): boolean => reach.isHeard(id);
  const requestTick = (): void => contact.cadence.requestTick();

  /**
   * In a large cluster, a node monitors only a few members directly. The other members are called passive. This
   * function lists the passive members that count towards quorums, have a known URL and are not reported as down.
   */
  const listMembersPresumedUp = (): readonly NodeId[] =>
    [...view.urls].filter((id) => members.counts(id) && contact.presumes(id));

  // These modules decide who is a member, and whether this node's clock can be trusted.
  const suspicions = new Suspicions({ self, step, replica, view, members, isHeard: wasSeenRecently }, policy);
  const clock = new OwnClock(
    {
      step,
      replica,
      hasMembers: () => members.size > 0,
      mayJudge: (id) => members.counting === 0 || members.counts(id),
      isRetired: () => duplicateIdGuard.retirement !== null || initialSync.isHealing,
    },
    policy,
    aheadMaxMs,
  );

  const isExpectedToRespond = (id: NodeId): boolean => {
    if (!reach.mayAnswer(id)) return false;

    // In a large cluster, a brief contact gives a passive member an HTTP link even if the member is reported as down.
    // The link alone is therefore not enough.
    const isReportedDown = view.active !== null && view.isDown(id);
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
      isPresumed: (id) => contact.presumes(id),
      contact,
      requestTick,
      isHeard: wasSeenRecently,
      mayAnswer: isExpectedToRespond,
      hasOurTime: (id) => clock.isSharedBy(id),
      hasCaughtUp: () => initialSync.state === 'done',
      hasMemberList: () => recovery.hasMemberList,
      countsForQuorum: () => recovery.countsForQuorum,
      majorityOf: (memberCount) => needOf('majority', memberCount),
      mayWrite,
    },
    policy,
  );

  // These modules exchange requests with peers in order to fetch and deliver missing records.
  const exchanges = new Exchanges({
    step,
    state: replica,
    unwanted: refusals,
    isTaken: (id, record) => clock.isTakenBy(id, record),
  });
  const rateLimiter = new RateLimiter(step, policy.questionsMax);
  const listPeerSyncStates = (): Reconciler['peers'] => reconciler.peers;

  // If the cluster has no operator, each node signs membership certificates itself.
  const certificateAuthority = policy.operator ?? self;
  const recovery: Recovery = new Recovery({
    step,
    self,
    authority: certificateAuthority,
    getCertificateKey: (id) => certificateKey(certificateAuthority, id),
    replica,
    roster,
    exchanges,
    refusals,
    peers: listPeerSyncStates,
    isHeard: wasSeenRecently,
    isAbsent: (id) => members.isAbsent(id),
    getCountingMembers: () => members.getCountingIds(),
    lungFor: (id) => reach.lungFor(id),
    merge: (records, sender, lung) => recordFilter.merge(records, sender, lung).refused,
    isInitialSyncDone: () => initialSync.state === 'done',
    invite: (id) => {
      if (view.urls.has(id) && contact.presumes(id)) contact.invite(id);
    },
  });

  const reconciler: Reconciler = new Reconciler(
    {
      step,
      self,
      rng,
      replica,
      exchanges,
      reach,
      onDifferentRoot: (divergenceMs) => contact.onDifferentRoot(divergenceMs),
      dependsOnPolls: (author) => contact.dependsOnPolls(author),
      isNeighbour: (id) => contact.isNeighbour(id),
      isFullMesh: () => view.active === null,
      rttMs: (id, lung) => contact.health(id, lung).rttMs ?? 0,
      refusals,
      recovery,
      announce: (records, sender) => gossip.announce(records, sender),
    },
    policy,
  );

  const listOperatorCertificatesForSelf = () => {
    if (policy.operator === null) return [];
    return replica.live(certificateKey(policy.operator, self));
  };
  const initialSync: InitialSync = new InitialSync({
    step,
    self,
    admissions: listOperatorCertificatesForSelf,
    replica,
    members,
    refusals,
    recovery,
    isHeard: wasSeenRecently,
    peers: listPeerSyncStates,
  });

  // The gossip module sends new records.
  const signAcknowledgement = acknowledgerOf(self, dependencies.sign);
  const gossip: Gossip = new Gossip(
    {
      step,
      self,
      rng,
      ids: () => contact.ids(),
      isMember: (id) => members.counts(id),
      zonesOf: (ids) => zones.tally(ids).size,
      passive: {
        isThere: () => view.active !== null,
        has: (id) => view.isPassive(id),
        count: () => members.counting,
        askable: listMembersPresumedUp,
        invite: (id) => contact.invite(id),
      },
      reach,
      exchanges,
      acknowledge: signAcknowledgement,
      isLacked: (record) => reconciler.isLacked(record.dot),
      mode: getModeState,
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
      stableSerialOf: (id) => reconciler.stableSerialOf(id),
    },
    policy,
  );

  const getAgreedWallMs = (): number | null => {
    const medianWallMs = clock.agreedMs();
    if (medianWallMs !== null) return medianWallMs;

    // No peer has reported its clock. Only a node without other members may rely on its own clock alone.
    return members.counting === 0 ? step.wallMs : null;
  };
  const listLiveMembers = (): readonly NodeId[] => {
    const recentlySeenPeers = [...contact.ids()].filter(wasSeenRecently);
    const uniqueIds = new Set([...recentlySeenPeers, ...listMembersPresumedUp()]);
    return [...uniqueIds];
  };
  const expiries = new Expiries({
    step,
    rng,
    self,
    replica,
    agreedMs: getAgreedWallMs,
    heard: listLiveMembers,
    mayWrite: () => mayWrite() && roster.isMember,
  });

  const scrub = new Scrub({ step, records: replica.large, bodies }, policy);
  const repair = new Repair({ step, bodies, scrub, exchanges, reach, ids: () => contact.ids() });

  const respondFromState: ResponseFactory = (request, mergeOutcome, recordsToOmit, maxRecords = Infinity) => {
    const limits = { ...policy.answer, recordsMax: Math.min(maxRecords, policy.answer.recordsMax) };
    return answer(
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
    filter: recordFilter,
    clock,
    twin: duplicateIdGuard,
    tombstones,
    expiries,
    repair,
    exchanges,
    rateLimiter,
    reconciler,
    initialSync,
    recovery,
    gossip,
    answerTo: respondFromState,
  };
}

/** The modules that the listeners of the contact module use. */
type ListeningModules = Pick<
  Modules,
  'contact' | 'exchanges' | 'rateLimiter' | 'reconciler' | 'recovery' | 'gossip' | 'clock'
>;

/**
 * Creates the callbacks by which the contact module notifies the other modules of changes to the peers.
 *
 * @param getModules Returns the modules. They do not exist yet when the callbacks are created, but they do by the time
 *   of the first call.
 */
function createContactListeners(getModules: () => ListeningModules): ContactListeners {
  return {
    met: (id) => {
      const { exchanges, rateLimiter, reconciler } = getModules();
      exchanges.meet(id);
      rateLimiter.meet(id);
      reconciler.meet(id);
    },

    forgot: (id) => {
      const { exchanges, rateLimiter, reconciler, recovery, gossip, clock } = getModules();
      reconciler.forget(id);
      recovery.forget(id);
      exchanges.forget(id);
      rateLimiter.forget(id);
      gossip.forget(id);
      clock.forget(id);
    },

    changed: ({ peer, lung, from, to }) => {
      const { contact, exchanges, reconciler, gossip } = getModules();
      gossip.doubtFeed();
      if (from === 'dead') exchanges.renew(peer, lung);

      // A session on a suspect link is aborted only if the other lung is usable. Otherwise the session may yet finish.
      const preferredLung = to === 'alive' ? null : contact.reach.lungFor(peer);
      const shouldSwitchLung = preferredLung !== null && preferredLung !== lung;
      if (to === 'dead' || shouldSwitchLung) reconciler.giveUp(peer, lung, 'lung_in_doubt');

      // A pending request for an acknowledgement is repeated over the other lung.
      if (shouldSwitchLung) {
        const hadPendingAckRequest = exchanges.abandonAck(peer, lung);
        if (hadPendingAckRequest) gossip.askAgain(peer, 'abandoned');
      }

      const wasUnreachable = from === 'dead' || from === 'unknown';
      reconciler.startOver(peer, wasUnreachable);
    },

    unassisted: (id) => getModules().gossip.stopPushing(id),

    consider: (id) => getModules().reconciler.consider(id),
  };
}
