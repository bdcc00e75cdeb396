/** The composition root of the core: creates the modules and wires them together. */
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

/** Answers a member's request from the current state; the parameters are those of `answer`. */
type AnswerTo = (
  message: SyncRequest,
  offered: Offered,
  onTheirWay: VersionVector,
  recordsMax?: number,
) => SyncReply;

/** The modules of one core, connected with each other. */
export interface Modules {
  readonly step: Step;
  readonly replica: Replica;
  readonly contact: Contact;
  readonly roster: Roster;
  readonly mode: CurrentMode;
  readonly refusals: Refusals;
  readonly filter: RecordFilter;
  readonly clock: OwnClock;
  readonly twin: DuplicateIdGuard;
  readonly tombstones: TombstoneCollector;
  readonly expiries: Expiries;
  readonly repair: Repair;
  readonly exchanges: Exchanges;
  readonly rateLimiter: RateLimiter;
  readonly reconciler: Reconciler;
  readonly initialSync: InitialSync;
  readonly recovery: Recovery;
  readonly gossip: Gossip;
  readonly answerTo: AnswerTo;
}

/** Creates all modules. Each gets only the functions of the others that it declares. */
export function wireModules(modules: CoreModules, options: CoreOptions): Modules {
  const { self, rng } = modules;
  const { policy, aheadMaxMs, stateBytesMax: bytesMax = Infinity, storeBytesMax = Infinity } = options;
  const step = new Step();
  const bodies = new Bodies(modules.bodies ?? null);
  const knowsOwnPast = (): boolean =>
    members.size > 0 && members.every((id) => reconciler.stableSerialOf(id) > 0);
  const replica: Replica = new Replica(
    { ...modules, bodies, knowsOwnPast },
    { aheadMaxMs, bytesMax, storeBytesMax, disk: modules.disk ?? null },
  );
  const refusals = new Refusals(aheadMaxMs);
  const twin = new DuplicateIdGuard(step, self);
  const mayWrite = (): boolean => twin.retirement === null && clock.report().isSane && !initialSync.isHealing;
  const siblingLimiter = new SiblingLimiter({ step, replica, rng, mayWrite });
  const filter: RecordFilter = new RecordFilter(step, replica, refusals, siblingLimiter, {
    isMet: (id) => contact.knows(id) || members.counts(id),
    lacksTombstone: (id) => reconciler.compareSoon(id),
  });
  const current = new CurrentMode(step, options.mode);
  const mode = (): CurrentMode['state'] => current.state;

  const zones: Zones = new Zones({ self, replica, changed: () => contact.zoneChanged() }, policy.zone);
  const contact: Contact = new Contact(
    {
      step,
      self,
      rng,
      mode,
      root: () => replica.root(),
      zoneOf: (id) => zones.of(id),
      isOutsider: (id) => roster.isOutsider(id),
      isSuspected: (id) => suspicions.isSuspected(id),
      isFed: () => gossip.isFed,
      beaconFor: (id) => ({ ...reconciler.beaconFor(id), ...initialSync.told }),
      listeners: listenersIn(() => ({
        contact,
        exchanges,
        rateLimiter,
        reconciler,
        recovery,
        gossip,
        clock,
      })),
    },
    policy,
    options.detector,
  );
  const { reach, members, view } = contact;
  const isHeard = (id: NodeId): boolean => reach.isHeard(id);
  const presumed = (): readonly NodeId[] =>
    [...view.urls].filter((id) => members.counts(id) && contact.presumes(id));
  const suspicions = new Suspicions({ self, step, replica, view, members, isHeard }, policy);
  const requestTick = (): void => contact.cadence.requestTick();

  const clock = new OwnClock(
    {
      step,
      replica,
      hasMembers: () => members.size > 0,
      mayJudge: (id) => members.counting === 0 || members.counts(id),
      isRetired: () => twin.retirement !== null || initialSync.isHealing,
    },
    policy,
    aheadMaxMs,
  );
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
      isHeard,
      // A visited member has an HTTP link, even if the rumours say that it is down.
      mayAnswer: (id) => reach.mayAnswer(id) && (view.active === null || !view.isDown(id) || isHeard(id)),
      hasOurTime: (id) => clock.isSharedBy(id),
      hasCaughtUp: () => initialSync.state === 'done',
      hasMemberList: () => recovery.hasMemberList,
      countsForQuorum: () => recovery.countsForQuorum,
      majorityOf: (count) => needOf('majority', count),
      mayWrite,
    },
    policy,
  );
  const exchanges = new Exchanges({
    step,
    state: replica,
    unwanted: refusals,
    isTaken: (id, record) => clock.isTakenBy(id, record),
  });
  const rateLimiter = new RateLimiter(step, policy.questionsMax);
  const peers = (): Reconciler['peers'] => reconciler.peers;
  const recovery: Recovery = new Recovery({
    step,
    self,
    authority: policy.operator ?? self,
    getCertificateKey: (id) => certificateKey(policy.operator ?? self, id),
    replica,
    roster,
    exchanges,
    refusals,
    peers,
    isHeard,
    isAbsent: (id) => members.isAbsent(id),
    getCountingMembers: () => members.getCountingIds(),
    lungFor: (id) => reach.lungFor(id),
    merge: (records, from, lung) => filter.merge(records, from, lung).refused,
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
      onDifferentRoot: (unlikeMs) => contact.onDifferentRoot(unlikeMs),
      dependsOnPolls: (author) => contact.dependsOnPolls(author),
      isNeighbour: (id) => contact.isNeighbour(id),
      isFullMesh: () => view.active === null,
      rttMs: (id, lung) => contact.health(id, lung).rttMs ?? 0,
      refusals,
      recovery,
      announce: (records, from) => gossip.announce(records, from),
    },
    policy,
  );
  const admissions = () =>
    policy.operator === null ? [] : replica.live(certificateKey(policy.operator, self));
  const initialSync: InitialSync = new InitialSync({
    step,
    self,
    admissions,
    replica,
    members,
    refusals,
    recovery,
    isHeard,
    peers,
  });
  const acknowledge = acknowledgerOf(self, modules.sign);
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
        askable: presumed,
        invite: (id) => contact.invite(id),
      },
      reach,
      exchanges,
      acknowledge,
      isLacked: ({ dot }) => reconciler.isLacked(dot),
      mode,
      requestTick,
    },
    policy,
  );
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
  const expiries = new Expiries({
    step,
    rng,
    self,
    replica,
    agreedMs: () => clock.agreedMs() ?? (members.counting === 0 ? step.wallMs : null),
    heard: () => [...new Set([...[...contact.ids()].filter(isHeard), ...presumed()])],
    mayWrite: () => mayWrite() && roster.isMember,
  });
  const scrub = new Scrub({ step, records: replica.large, bodies }, policy);
  const repair = new Repair({ step, bodies, scrub, exchanges, reach, ids: () => contact.ids() });
  return {
    step,
    replica,
    contact,
    roster,
    mode: current,
    refusals,
    filter,
    clock,
    twin,
    tombstones,
    expiries,
    repair,
    exchanges,
    rateLimiter,
    reconciler,
    initialSync,
    recovery,
    gossip,
    answerTo: (message, offered, onTheirWay, recordsMax = Infinity) =>
      answer(message, { ...offered, acknowledge }, onTheirWay, replica, {
        ...policy.answer,
        recordsMax: Math.min(recordsMax, policy.answer.recordsMax),
      }),
  };
}

/** What the other modules do when contact changes. The modules exist by the time of the first call. */
function listenersIn(
  wired: () => Pick<
    Modules,
    'contact' | 'exchanges' | 'rateLimiter' | 'reconciler' | 'recovery' | 'gossip' | 'clock'
  >,
): ContactListeners {
  return {
    met: (id: NodeId) => {
      const { exchanges, rateLimiter, reconciler } = wired();
      for (const part of [exchanges, rateLimiter, reconciler]) part.meet(id);
    },
    forgot: (id: NodeId) => {
      const { exchanges, rateLimiter, reconciler, recovery, gossip, clock } = wired();
      for (const part of [reconciler, recovery, exchanges, rateLimiter, gossip, clock]) part.forget(id);
    },
    changed: ({ peer: id, lung, from, to }) => {
      const { contact, exchanges, reconciler, gossip } = wired();
      gossip.doubtFeed();
      if (from === 'dead') exchanges.renew(id, lung);
      // A session over a suspect lung is given up if the other lung is usable; otherwise it may still finish.
      const better = to === 'alive' ? null : contact.reach.lungFor(id);
      const hasBetter = better !== null && better !== lung;
      if (to === 'dead' || hasBetter) reconciler.giveUp(id, lung, 'lung_in_doubt');
      if (hasBetter && exchanges.abandonAck(id, lung)) gossip.askAgain(id, 'abandoned');
      reconciler.startOver(id, from === 'dead' || from === 'unknown');
    },
    unassisted: (id) => wired().gossip.stopPushing(id),
    consider: (id) => wired().reconciler.consider(id),
  };
}
