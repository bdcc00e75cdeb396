/**
 * Anti-entropy, seen from the side that asks: what each member said of its state, when a session with it is due, and
 * the sessions under way.
 *
 * A session is due once the roots have differed for a while, at once after a failover, a failback or a first contact.
 * When both members see that their roots differ, only one begins (`#yieldMs`). A session that did not help makes the
 * next one wait longer.
 */
import { always, sometimes } from '../assertions.ts';
import type { Beacon } from '../inputs-effects.ts';
import type { LungName } from '../events.ts';
import type { Digest, NodeId } from '../ids.ts';
import type { PeerReport } from '../read-view.ts';
import type { Dot, SignedRecord } from '../state/record.ts';
import type { Replica } from '../state/replica.ts';
import { VersionVector } from '../state/version-vector.ts';
import { jitter, type Step } from '../step.ts';
import { CatchUp } from './catch-up.ts';
import { SupersededPruner } from './superseded-pruner.ts';
import { newPeerSyncState, type PeerSyncState } from './peer-state.ts';
import type { Exchanges } from './exchanges.ts';
import {
  BEACON_AUTHORS_MAX,
  BEACON_RANGES_MAX,
  BEACON_WRITERS_MAX,
  EQUAL_ROOTS_WAIT_MS,
  type SessionOptions,
  SESSION_JITTER,
  UNASKED_MS,
  type SyncOptions,
} from './options.ts';
import type { SyncReply, SyncRequest } from './messages.ts';
import { Session, type SessionStart } from './session.ts';
import { DonorSelector, type Task } from './donor-selector.ts';

export interface ReconcilerModules {
  readonly step: Step;
  readonly self: NodeId;
  readonly rng: () => number;
  readonly replica: Replica;
  readonly exchanges: Exchanges;
  readonly reach: { lungFor(id: NodeId): LungName | null; isAssisted(id: NodeId): boolean };
  readonly isNeighbour: (id: NodeId) => boolean;
  /** false in a large cluster, which collects tombstones by age */
  readonly isFullMesh: () => boolean;
  /** the usual round trip, 0 if none was measured */
  readonly rttMs: (id: NodeId, lung: LungName) => number;
  /** records that were refused, for example for lack of room */
  readonly refusals: {
    readonly dots: VersionVector;
    readonly lacksSpace: boolean;
    forgetNoSpace(): void;
    markCleared(id: NodeId): void;
    isCleared(id: NodeId): boolean;
  };
  readonly recovery: { readonly hasMemberList: boolean; needsRecordsFrom(id: NodeId): boolean };
  /** others may lack what a session taught us */
  readonly announce: (records: readonly SignedRecord[], from: NodeId) => void;
  /** this member's root has differed from ours for so long, in ms */
  readonly onDifferentRoot: (unlikeMs: number) => void;
  /** whether this author's records may reach us only because we poll */
  readonly dependsOnPolls: (author: NodeId) => boolean;
}

const NO_DOTS = new VersionVector();

type ReconcilerOptions = SyncOptions & { readonly session: SessionOptions };

/** Starts, continues and ends this node's sessions of anti-entropy. */
export class Reconciler {
  readonly #modules: ReconcilerModules;
  readonly #options: ReconcilerOptions;
  readonly #peers = new Map<NodeId, PeerSyncState>();
  readonly #sessions = new Map<NodeId, Session>();
  readonly #donors: DonorSelector;
  readonly pruner: SupersededPruner;

  constructor(modules: ReconcilerModules, options: ReconcilerOptions) {
    this.#modules = modules;
    this.#options = options;
    this.pruner = new SupersededPruner(modules.replica);
    this.#donors = new DonorSelector({ ...modules, sessions: () => this.#sessions.values() }, options);
  }

  get peers(): Iterable<PeerSyncState> {
    return this.#peers.values();
  }

  meet(id: NodeId): void {
    this.#peers.set(id, newPeerSyncState(id, this.#modules.step, this.#options));
  }

  forget(id: NodeId): void {
    this.#peers.delete(id);
    for (const lung of ['p2p', 'http'] as const) this.giveUp(id, lung, 'forgotten');
  }

  /** What our heartbeat says of our state to this member. */
  beaconFor(id: NodeId): Pick<Beacon, 'root' | 'records' | 'vector'> {
    const { replica } = this.#modules;
    const { vector } = replica;
    const root = replica.root();
    const isSmall = this.#modules.isFullMesh() && this.#peers.size < BEACON_WRITERS_MAX;
    const authorsMax = isSmall ? BEACON_AUTHORS_MAX : BEACON_WRITERS_MAX;
    const fits = vector.authorCount <= authorsMax && vector.size <= BEACON_RANGES_MAX;
    const isTold = fits && this.#peers.get(id)?.root !== root;
    return { root, records: replica.recordCount(), vector: isTold ? vector.clone() : null };
  }

  /** Whether none of our own sessions is running. */
  get isIdle(): boolean {
    return this.#sessions.size === 0;
  }

  /** What a member last said of its state. */
  reportOf(id: NodeId): Pick<PeerReport, 'root' | 'isHealing' | 'stableSerial'> {
    const told = this.#peers.get(id);
    return {
      root: told?.root ?? null,
      isHealing: told?.isHealing ?? null,
      stableSerial: this.stableSerialOf(id),
    };
  }

  /** See `ReadView.hasWrites`. Only the author may say that a record was replaced before it was sent. */
  hasWrites(author: NodeId, from: number, to: number): boolean {
    const { replica, refusals } = this.#modules;
    const peer = this.#peers.get(author);
    const first = Math.max(from, (peer?.equalSequence ?? 0) + 1);
    const unseen = VersionVector.ofRange(author, first, to).without(replica.vector);
    if (unseen.size === 0) return true;
    // Refused records count as pulled.
    return refusals.dots.size === 0 && peer?.exchanged.hasPulled(unseen) === true;
  }

  /** The serial up to which this member has everything stored here. */
  stableSerialOf(id: NodeId): number {
    return this.#peers.get(id)?.stability.serial ?? 0;
  }

  /** Whether a member may lack this record, by its root and by what it last said it has seen. */
  isLacked(dot: Dot): boolean {
    const root = this.#modules.replica.root();
    for (const peer of this.#peers.values())
      if (peer.root !== root && peer.exchanged.seen?.has(dot) !== true) return true;
    return false;
  }

  /** Dots of records that our session with this member is sending now. */
  onTheirWayTo(id: NodeId): VersionVector {
    return this.#sessions.get(id)?.onTheirWay(this.#modules.replica) ?? NO_DOTS;
  }

  onBeacon(id: NodeId, { root, records, vector, isHealing }: Beacon): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;
    peer.isHealing = isHealing ?? false;
    peer.beaconAt = this.#modules.step.now;
    peer.massCollection.onRecordCount(records, this.#modules.replica, this.#modules.step.now);
    if (vector !== null) {
      peer.exchanged.onVector(vector, root);
      this.checkOwnSequence(id, vector);
    }
    this.onRoot(id, root);
  }

  onRoot(id: NodeId, root: Digest): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;
    peer.root = root;
    const { replica } = this.#modules;
    if (root !== replica.root()) return this.#onDifferentRoot(peer);
    this.#endShortage();
    if (peer.equalSerial < replica.lastSerial) peer.exchanged.onEqualRoots(replica.vector, root);
    peer.equalSerial = replica.lastSerial;
    peer.equalSequence = replica.vector.last(id);
    peer.stability.onEqualRoots(replica.lastSerial);
    peer.full.onEqualRoots();
    peer.isUrgent = false;
    peer.unlikeSince = null;
    peer.catchUp = null;
    peer.backoffMs = this.#options.sessionBackoffMinMs;
  }

  #onDifferentRoot({ id, unlikeSince, stability, exchanged }: PeerSyncState): void {
    const { step, replica, refusals, isNeighbour, isFullMesh } = this.#modules;
    const hasWaited = unlikeSince !== null && step.now - unlikeSince >= EQUAL_ROOTS_WAIT_MS;
    if (isNeighbour(id) ? !hasWaited : !isFullMesh()) return;
    // Refused records count as pulled until `retryAll`, and one of them may conflict with a tombstone.
    if (refusals.dots.size > 0) return;
    if (exchanged.forgetAssumed()) this.#sessions.get(id)?.markWantedAgain();
    stability.onDifferentRoots(replica, exchanged, step.now);
  }

  /** Forgets the records refused for lack of space once no reachable neighbour has them. Any one may be full too. */
  #endShortage(): void {
    const { reach, replica, refusals, isNeighbour } = this.#modules;
    if (!refusals.lacksSpace) return;
    for (const { id, root } of this.#peers.values()) {
      const mayHaveMore = root !== replica.root() && !refusals.isCleared(id);
      if (mayHaveMore && isNeighbour(id) && reach.lungFor(id) !== null) return;
    }
    refusals.forgetNoSpace();
    this.retryAll();
  }

  /** A peer may have seen writes of ours that we do not remember: then our store is a restored backup. */
  checkOwnSequence(id: NodeId, vector: VersionVector): void {
    const { replica, self, step } = this.#modules;
    const sequence = vector.last(self);
    if (replica.observeOwnSequence(sequence, step.wallMs))
      step.emit({ type: 'restored', sequence, peer: id });
  }

  /**
   * Notes that the member is reconciling with us. We begin a session only if it has more records than it pushes.
   *
   * @param question null while its records are being verified
   */
  onRequest(id: NodeId, question: SyncRequest | null = null): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;
    peer.askedAt = this.#modules.step.now;
    if (question?.type !== 'delta') return;
    const lacking = peer.exchanged.outstanding(question.vector, this.#modules.replica.vector);
    peer.isAhead = lacking.count > this.#options.fetchMin;
    if (!peer.isAhead) return;
    peer.isUrgent = true;
    this.consider(id);
  }

  /** The next difference between our roots is repaired at once. */
  hurry(id: NodeId): void {
    const peer = this.#peers.get(id);
    if (peer !== undefined) peer.isUrgent = true;
  }

  /** The member lacks a tombstone that version vectors do not show. It must arrive before it is collected again. */
  compareSoon(id: NodeId): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;
    const { now } = this.#modules.step;
    peer.full.request(now);
    peer.backoffMs = this.#options.sessionBackoffMinMs;
    peer.notBefore = Math.min(peer.notBefore, now + peer.backoffMs);
  }

  /**
   * The health of this member changed: earlier failures no longer count, so the backoff is reset.
   *
   * @param isBack it was out of reach, and may have restarted with another state
   */
  startOver(id: NodeId, isBack: boolean): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;
    peer.isUrgent = true;
    peer.dueSince = null;
    peer.catchUp = null;
    peer.backoffMs = this.#options.sessionBackoffMinMs;
    peer.notBefore = this.#modules.step.now;
    if (isBack) peer.full.startOver(peer.notBefore);
  }

  /** Records that were refused may be accepted now, so all members are asked again. */
  retryAll(): void {
    for (const session of this.#sessions.values()) session.markWantedAgain();
    for (const peer of this.#peers.values()) {
      peer.stuck = null;
      peer.exchanged.pulled = new VersionVector();
      peer.isUrgent = true;
    }
  }

  /** Begins a session with this member where one is due. */
  consider(id: NodeId): void {
    const peer = this.#peers.get(id);
    const { recovery } = this.#modules;
    if (peer === undefined || !recovery.hasMemberList) return;
    const { step, replica, reach, exchanges, isNeighbour, isFullMesh, onDifferentRoot } = this.#modules;
    const isAwaited = replica.tombstoneCount > 0 && isFullMesh() && peer.stability.isOverdue(step.now);
    // The root of a member that is not a neighbour is stale, and its own neighbours repair what it lacks.
    const isPartner = isNeighbour(id) || isAwaited || recovery.needsRecordsFrom(id);
    if (!isPartner || peer.root === null || peer.root === replica.root()) {
      peer.unlikeSince = null;
      return;
    }
    peer.unlikeSince ??= step.now;
    onDifferentRoot(peer.isUrgent ? Infinity : step.now - peer.unlikeSince);
    const lung = reach.lungFor(id);
    const due = lung === null ? null : this.#due(peer, peer.unlikeSince);
    const task = due === null ? null : this.#taskWith(peer);
    if (lung === null || task === null) {
      peer.dueSince = null;
      return;
    }
    if (this.#yields(peer, task, lung)) return;
    peer.dueSince = null;
    peer.isUrgent = false;
    peer.isAhead = false;
    peer.isUnfinished = true;
    const { exchanged, stuck, root: remote } = peer;
    const local = replica.root();
    const isStuck = stuck !== null && stuck.local === local && stuck.remote === remote;
    const limits = exchanges.limitsFor(id, lung);
    const share = this.#donors.shareOf(peer, task, this.#peers.size === 1);
    const isMassCollecting = (): boolean => peer.massCollection.isUnderWay(replica, step.now);
    const roots = { local, remote };
    const conditions = { isStuck, isMassCollecting, ...due };
    const session = new Session(
      { peer: id, lung, at: step.now, roots, exchanged, limits, share, ...conditions },
      this.#options.session,
    );
    always(!this.#sessions.has(id), 'a node has one session with a member at a time');
    always(this.#sessions.size < this.#options.sessionsMax, 'the number of sessions is limited');
    sometimes(this.#sessions.size > 0, 'a node has sessions with several members at once');
    this.#sessions.set(id, session);
    // A routine comparison is no sign that anything is missing.
    if (due?.full !== 'at_once') step.emit({ type: 'divergence', peer: id, lung, local, remote });
    this.#continue(session);
  }

  /** The answer to a session's question; its records are merged already. */
  onReply(session: Session, reply: SyncReply): void {
    const { replica, step } = this.#modules;
    session.heardAt = step.now;
    if (reply.type === 'transferred' && this.#needsEqualRoots(session.start))
      for (const record of reply.records) if (replica.evidence.revive(record)) session.mustTellRoot = true;
    // mutation point: session-response
    const wrong = session.onReply(reply, replica);
    if (wrong === null) this.#continue(session);
    else this.#end(session, wrong);
  }

  /** @param isTooLarge the question was refused for its size: smaller ones may pass at once */
  fail(session: Session, reason: string, isTooLarge: boolean): void {
    if (session.isAhead) return session.forgetAhead();
    this.#end(session, reason);
    const peer = this.#peers.get(session.start.peer);
    if (!isTooLarge || peer === undefined) return;
    peer.isUrgent = true;
    peer.notBefore = this.#modules.step.now;
  }

  /** Ends a session over a lung that is in doubt, which would delay the one over the other lung. */
  giveUp(id: NodeId, lung: LungName, reason: string): void {
    const session = this.#sessions.get(id);
    if (session === undefined || session.start.lung !== lung) return;
    this.#end(session, reason);
  }

  /**
   * A member whose requests do not reach us cannot learn that we have collected its tombstones. So we take them back:
   * equal roots then let both sides collect.
   */
  #needsEqualRoots({ peer: id, at, isStuck }: SessionStart): boolean {
    const peer = this.#peers.get(id);
    const unaskedSince = Math.max(peer?.unlikeSince ?? at, peer?.askedAt ?? -Infinity);
    return isStuck && at - unaskedSince >= UNASKED_MS;
  }

  /** @returns null if no session is due */
  #due(peer: PeerSyncState, unlikeSince: number): Pick<SessionStart, 'full'> | null {
    const { step, replica, refusals } = this.#modules;
    const { now } = step;
    const { polledDeliveryMs, sessionsMax } = this.#options;
    // Comparing a long vector in every tick would take milliseconds, and no session may begin yet.
    if (now < peer.notBefore && replica.vector.size > BEACON_RANGES_MAX) return null;
    const deliveryMs = step.scaledMs(this.#options.deliveryMs);
    const coming = (): VersionVector => this.#donors.elsewhere(peer);
    const isCarried = peer.progress.carries(
      { now, unlikeSince, beaconAt: peer.beaconAt, deliveryMs },
      replica.vector,
      peer.exchanged,
      coming,
    );
    // A member that is no neighbour gets a single session, when it holds back tombstones.
    const isSingle = !this.#modules.isNeighbour(peer.id);
    const mustFetch = this.#mustFetch(peer);
    const needsDelta = !isCarried || mustFetch || peer.isUrgent || isSingle;
    // Without the member's vector, or without room for its records, only comparisons show what it has.
    const isFrequent = peer.exchanged.seen === null || refusals.lacksSpace || this.#isSuccessor(peer.id);
    const isFull =
      (isSingle || peer.full.isDue(now, unlikeSince, isFrequent)) &&
      !peer.massCollection.isUnderWay(replica, now);
    if (!needsDelta && (!isFull || peer.progress.mayBeBehind)) return null;
    const waitMs = peer.isUrgent ? 0 : mustFetch ? step.scaledMs(polledDeliveryMs) : deliveryMs;
    if (now - unlikeSince < waitMs || now < peer.notBefore) return null;
    if (this.#sessions.has(peer.id) || this.#sessions.size >= sessionsMax) return null;
    return isFull ? { full: needsDelta ? 'after_delta' : 'at_once' } : {};
  }

  /** Whether the member has records that probably nobody pushes to us. Without its vector, its own ones may be such. */
  #mustFetch({ id, exchanged }: PeerSyncState): boolean {
    const { reach, replica, dependsOnPolls } = this.#modules;
    if (!reach.isAssisted(id)) return false;
    return (exchanged.lackingHere(replica.vector)?.authors() ?? [id]).some(dependsOnPolls);
  }

  /** Whether no neighbour within reach lies between this node and `to`, on a ring in the order of the ids. */
  #isSuccessor(to: NodeId): boolean {
    const { self, reach, isNeighbour } = this.#modules;
    const isBefore = (id: NodeId): boolean => (self < to ? self < id && id < to : self < id || id < to);
    return ![...this.#peers.keys()].some((id) => isBefore(id) && isNeighbour(id) && reach.lungFor(id));
  }

  /** @returns null while the member reconciles with us, unless we lack more than it would send */
  #taskWith(peer: PeerSyncState): Task | null {
    const known = this.#donors.taskWith(peer);
    const task = known === 'either' && peer.isAhead ? 'fetch' : known;
    const isAsking =
      peer.askedAt !== null && this.#modules.step.now - peer.askedAt < this.#options.askedHoldMs;
    return task !== 'fetch' && isAsking ? null : task;
  }

  /** Whether to go on waiting for the member, which may begin the session, or fetch our records elsewhere. */
  #yields(peer: PeerSyncState, task: Task, lung: LungName): boolean {
    const { step, replica } = this.#modules;
    // The member does not know of the difference for which we have requested a comparison.
    const isOurs = peer.full.isRequested(peer.unlikeSince ?? step.now);
    // A member that cannot ask has no way to replace a slow donor.
    const canAsk = lung === 'p2p' || step.now - (peer.askedAt ?? -Infinity) < UNASKED_MS;
    if (task === 'either' || isOurs || !canAsk) peer.catchUp = null;
    if (task === 'leave' && isOurs) return false;
    if (task === 'leave' && canAsk) peer.catchUp ??= new CatchUp(peer.exchanged.lackingThere(replica.vector));
    peer.dueSince ??= step.now;
    // With no change of health, the member has seen the difference for as long as we have, and has not asked.
    const hasHadItsTurn = task === 'leave' && !canAsk && !peer.isUrgent;
    if (step.now - peer.dueSince < this.#yieldMs(peer.id, hasHadItsTurn ? 'either' : task)) return true;
    peer.dueSince = step.now;
    return task === 'leave' && peer.catchUp?.hasAdvanced(peer.exchanged) === true;
  }

  /**
   * How long to wait for the member to begin the session. A session moves a small difference both ways, so only the
   * member with the smaller id needs to begin. A large difference is fetched by the member that lacks the records.
   */
  #yieldMs(id: NodeId, task: Task): number {
    const { yieldMs, yieldFetchMs } = this.#options;
    switch (task) {
      case 'fetch':
        return 0;
      case 'leave':
      case 'wait':
        return yieldFetchMs;
      case 'either':
        return this.#modules.self > id ? yieldMs : 0;
    }
  }

  #continue(session: Session): void {
    const { step, replica, exchanges } = this.#modules;
    const message = session.isAsking ? null : session.next(replica);
    const { peer, lung } = session.start;
    for (const { strategy, reason } of session.drainSteps())
      step.emit({ type: 'strategy', peer, lung, strategy, reason });
    if (message !== null) return exchanges.ask(peer, lung, message, { kind: 'session', session });
    if (!session.isAsking) this.#end(session, null);
  }

  #end(session: Session, failure: string | null): void {
    const { step, replica, exchanges } = this.#modules;
    const { peer: id, lung, at, roots } = session.start;
    always(this.#sessions.get(id) === session, 'a session ends once');
    sometimes(
      failure !== null && session.strategy === 'snapshot',
      'a snapshot is interrupted, and must be resumed',
    );
    this.#sessions.delete(id);
    exchanges.abandon(session);
    if (failure === null && !session.transfers.hasRefused) this.#pruneReplaced(session);
    const [local, remote] = [replica.root(), session.peerRoot];
    const isEqual = remote === local;
    // Records that were carried may have been known: only a changed root says that the session helped.
    const hasMoved = local !== roots.local || remote !== roots.remote || session.hasLeft(replica);
    this.#modules.announce(session.learnt, id);
    const peer = this.#peers.get(id);
    if (peer !== undefined) {
      if (failure === null && session.strategy === 'descent') this.#compared(peer, session);
      peer.isUnfinished = failure !== null;
      peer.stability.onSessionEnd(step.now);
      // What this session has pushed is no sign of another donor.
      if (!session.isLeftToPeer) peer.catchUp = null;
      // If the session left records to other sessions, check again soon: those may fail.
      this.#backOff(peer, isEqual || (failure === null && session.hasLeft(replica)));
      const isWaiting = session.start.isMassCollecting?.() === true;
      peer.stuck = hasMoved || isWaiting || isEqual || remote === null ? null : { local, remote };
    }
    step.emit({
      type: 'reconciliation',
      peer: id,
      lung,
      strategy: isEqual && session.pulled + session.pushed === 0 ? 'equal' : session.strategy,
      pulled: session.pulled,
      pushed: session.pushed,
      roundTrips: session.roundTrips,
      tookMs: Math.round(step.now - at),
      outcome: isEqual ? 'equal' : failure === null ? 'unlike' : 'failed',
      reason: failure ?? (isEqual ? 'roots_equal' : 'state_moved'),
    });
  }

  /** The session has ended with a descent. */
  #compared(
    { id, full, stability }: PeerSyncState,
    { start, transfers, comparison, isCutShort }: Session,
  ): void {
    full.onFinished(start.at);
    stability.onComparison(comparison);
    if (!transfers.hasRefused && !isCutShort) this.#modules.refusals.markCleared(id);
    this.#endShortage();
  }

  /** @param isFinished the session did what it could */
  #backOff(peer: PeerSyncState, isFinished: boolean): void {
    const { sessionBackoffMinMs, sessionBackoffMaxMs } = this.#options;
    const { step, rng } = this.#modules;
    peer.notBefore = step.now + jitter(step.scaledMs(peer.backoffMs), SESSION_JITTER, rng);
    peer.backoffMs = isFinished ? sessionBackoffMinMs : Math.min(peer.backoffMs * 2, sessionBackoffMaxMs);
  }

  /** Drops the records that the peer has replaced, if there is signed proof. */
  #pruneReplaced({ start, transfers }: Session): void {
    const disputed = this.pruner.concede(transfers.absent);
    // The proof may be among the records that did not arrive.
    if (!transfers.hasGaps && transfers.missed.size === 0)
      this.#peers.get(start.peer)?.disputes.record(start.peer, disputed);
  }
}
