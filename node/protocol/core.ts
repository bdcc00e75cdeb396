/**
 * The core of one node: `step(input, now): readonly Effect[]`. Pure: time, randomness and signatures are passed in,
 * everything that touches the world goes out as data. See `inputs-effects.ts`, and README.md for the caller's duties.
 *
 * This file only routes: it says which module gets an input, and in which order. Each module keeps its own state of
 * every member and its own options, and answers the others' questions through a few declared functions.
 */
import { always, sometimes } from './assertions.ts';
import type {
  Effect,
  Input,
  Now,
  TimerName,
  WriteEntry,
  WriteOutcome,
  WriteRequest,
} from './inputs-effects.ts';
import { orInvalid } from './codec.ts';
import type { CoreModules, CoreOptions, Kept } from './defaults.ts';
import type { Cause, LungName } from './events.ts';
import { needOf } from './gossip/acks.ts';
import type { WaitingWrite } from './gossip/gossip.ts';
import type { Digest, NodeId } from './ids.ts';
import { runToEnd, type CooperativeTask } from './cooperative-task.ts';
import type {
  ClockReport,
  MemberSnapshot,
  MembersReport,
  ModeReport,
  PeerReport,
  ReadView,
  RecoveryReport,
  StateView,
} from './read-view.ts';
import { wireModules, type Modules } from './wiring.ts';
import { decodeMetadata, type CurrentMetadata } from './state/metadata.ts';
import type { SignedRecord, VerifiedRecord } from './state/record.ts';
import type { LoadedRecord } from './state/live-records.ts';
import { VersionVector } from './state/version-vector.ts';
import type { Session } from './sync/session.ts';
import { isPush, recordsOf, type Offered } from './sync/messages.ts';
import { needsQuorumMember } from './sync/recovery.ts';
import { describeClock, TIED_CLOCKS } from './upkeep/own-clock.ts';

type Refusal = Extract<WriteOutcome, { readonly ok: false }>;

type Of<T extends Input['type']> = Input & { readonly type: T };

/** One node's protocol as a state machine. Call `load` once, then `step` for each input. */
export class Core implements ReadView {
  readonly #self: NodeId;
  readonly #step: Modules['step'];
  readonly #replica: Modules['replica'];
  readonly #contact: Modules['contact'];
  readonly #roster: Modules['roster'];
  readonly #mode: Modules['mode'];
  readonly #refusals: Modules['refusals'];
  readonly #filter: Modules['filter'];
  readonly #clock: Modules['clock'];
  readonly #twin: Modules['twin'];
  readonly #tombstones: Modules['tombstones'];
  readonly #expiries: Modules['expiries'];
  readonly #repair: Modules['repair'];
  readonly #exchanges: Modules['exchanges'];
  readonly #rateLimiter: Modules['rateLimiter'];
  readonly #reconciler: Modules['reconciler'];
  readonly #initialSync: Modules['initialSync'];
  readonly #recovery: Modules['recovery'];
  readonly #gossip: Modules['gossip'];
  readonly #answerTo: Modules['answerTo'];
  #announced: { root: Digest | null; cause: Cause } = { root: null, cause: 'write' };

  constructor(modules: CoreModules, options: CoreOptions) {
    const wired = wireModules(modules, options);
    this.#self = modules.self;
    this.#step = wired.step;
    this.#replica = wired.replica;
    this.#contact = wired.contact;
    this.#roster = wired.roster;
    this.#mode = wired.mode;
    this.#refusals = wired.refusals;
    this.#filter = wired.filter;
    this.#clock = wired.clock;
    this.#twin = wired.twin;
    this.#tombstones = wired.tombstones;
    this.#expiries = wired.expiries;
    this.#repair = wired.repair;
    this.#exchanges = wired.exchanges;
    this.#rateLimiter = wired.rateLimiter;
    this.#reconciler = wired.reconciler;
    this.#initialSync = wired.initialSync;
    this.#recovery = wired.recovery;
    this.#gossip = wired.gossip;
    this.#answerTo = wired.answerTo;
  }

  /** As `loading`, in one go. */
  load(kept: Kept | null, records: Iterable<LoadedRecord>, wallMs: number): void {
    runToEnd(this.loading(kept, records, wallMs));
  }

  /**
   * Restores what the store kept; run it once, to completion, before the first step.
   *
   * @param kept null, or with a null `metadata`, if the store has only records. The node then remembers less, which is
   *   safe
   */
  *loading(kept: Kept | null, records: Iterable<LoadedRecord>, wallMs: number): CooperativeTask<void> {
    const bytes = kept?.metadata ?? null;
    const metadata = bytes === null ? null : decodeMetadata(bytes);
    yield* this.#replica.loading(kept, records, metadata, wallMs);
    // mutation point: remember-members
    this.#contact.members.load(metadata?.members ?? []);
  }

  step(input: Input, now: Now): readonly Effect[] {
    this.#step.begin(now);
    this.#contact.advance();
    this.#route(input);
    this.#judgeMode();
    this.#filter.emitIncidents();
    this.#roster.learn();
    if (input.type === 'start') this.#recovery.checkForNewcomer(input.isJoining ?? false);
    this.#recovery.update();
    const isDue = this.#contact.members.drainDue();
    const changes = this.#replica.drainChanges(isDue);
    const isNews = changes !== null && !(isDue && changes.put.length + changes.remove.length === 0);
    this.#contact.respond(isNews);
    const effects = this.#step.end();
    always(
      changes !== null || input.type !== 'write' || !effects.some(acknowledgesRecords),
      'a write is stored before it is acknowledged',
    );
    if (changes === null) return effects;
    // mutation point: persist-first
    return [{ type: 'persist', ...changes }, ...effects];
  }

  #route(input: Input): void {
    if (this.#roster.rejects(input)) return;
    switch (input.type) {
      case 'start':
        return this.#start(input);
      case 'timer':
        return this.#alarm(input.timer);
      case 'lung':
        this.#contact.reach.setLung(input.lung, input.state === 'up');
        return this.#step.emit(input);
      case 'link':
        return input.state === 'up' ? this.#contact.linkUp(input) : this.#contact.linkDown(input);
      case 'peer-seen':
        return input.peer === this.#self ? undefined : this.#heard(input);
      case 'silent':
        return this.#contact.silent(input);
      case 'write':
        return this.#write(input.writes);
      case 'gossip':
        return this.#receiveGossip(input);
      case 'acknowledged':
        this.#contact.heard(input.peer, 'p2p');
        return this.#gossip.acknowledged(input.peer, input);
      case 'relayed':
        this.#contact.heard(input.peer, 'p2p');
        return this.#gossip.relayed(input);
      case 'request-arriving':
        this.#contact.heard(input.peer, input.lung);
        if (input.records !== undefined) this.#merge(input.records, 'sync', input.peer, input.lung);
        return this.#reconciler.onRequest(input.peer);
      case 'request-received':
        return this.#asked(input);
      case 'response-arriving':
        return this.#arriving(input);
      case 'response-received':
        return this.#answered(input);
      case 'request-failed':
        return this.#unanswered(input);
      case 'certified':
        return this.#spread(this.#filter.merge(input.records, this.#self, 'http').fresh, 'write', null);
      case 'twin':
        return this.#twin.meet(input);
      case 'force':
        return this.#force(input);
    }
  }

  /** A node that already chooses its lung has nothing to change, so it refreshes the evidence for its choice. */
  #force({ mode }: Of<'force'>): void {
    const staysAutomatic = mode === null && this.mode().forced === null;
    this.#mode.force(mode);
    this.#step.emit({ type: 'forced', mode });
    this.#contact.serveAll();
    if (staysAutomatic) this.#contact.pollAll();
  }

  #start({ loss, isJoining, recovery = null, savedCertificates = [] }: Of<'start'>): void {
    this.#recovery.start(recovery, savedCertificates);
    this.#recovery.checkForNewcomer(isJoining ?? false);
    this.#initialSync.start(loss, isJoining);
    this.#mode.start();
    this.#announced.root = this.#replica.root();
    this.#contact.cadence.start();
  }

  // ── time ───────────────────────────────────────────────────────────────────────────────────────────────────────────

  #alarm(timer: TimerName): void {
    switch (timer) {
      case 'tick':
        this.#contact.cadence.tickCame();
        return this.#tick();
      case 'beat':
        return this.#beat();
      case 'gossip':
        return this.#gossip.pump();
      case 'collect':
        return this.#tombstones.collect();
      default:
        if (timer.startsWith('acks:')) return this.#gossip.expire(Number(timer.slice('acks:'.length)));
        return this.#contact.poll(timer.slice('poll:'.length) as NodeId);
    }
  }

  #beat(): void {
    if (this.#contact.cadence.beat()) this.#tick();
    this.#contact.beatAll();
    this.#contact.pollTogether();
  }

  #tick(): void {
    const { cadence } = this.#contact;
    cadence.beginTick();
    this.#contact.sweep();
    this.#gossip.inviteLate();
    for (const id of this.#contact.ids()) {
      if (this.#contact.lookAt(id)) this.#reconciler.consider(id);
      this.#gossip.askForAcks(id);
    }
    const own = [
      ...this.#roster.sweep(),
      ...this.#clock.judge(),
      ...this.#filter.siblingLimiter.resolveDue(),
    ];
    this.#spread([...own, ...this.#expiries.end()], 'write', null);
    if (this.#filter.mayAcceptMore()) this.#reconciler.retryAll();
    this.#tombstones.collect();
    this.#initialSync.update();
    this.#repair.tick();
    this.#gossip.emitHedged();
    this.#announceRoot();
    const isBusy = this.#mode.state.mode !== 'P2P' || !this.#reconciler.isIdle || !this.#gossip.isIdle;
    cadence.endTick(isBusy);
  }

  #announceRoot(): void {
    const root = this.#replica.root();
    if (root === this.#announced.root) return;
    this.#announced.root = root;
    this.#step.emit({ type: 'root', root, size: this.#replica.size(), cause: this.#announced.cause });
  }

  // ── members and their health ───────────────────────────────────────────────────────────────────────────────────────

  #heard({ peer: id, lung, rttMs, beacon, wallMs }: Of<'peer-seen'>): void {
    const { state } = this.#contact.health(id, lung);
    // Requests sent while the lung was in doubt may be lost, so they are repeated at once.
    if (beacon !== null && (state === 'suspect' || state === 'dead'))
      this.#reconciler.giveUp(id, lung, 'lung_back');
    // Note the peer's state first, because a change of its health may start a session.
    this.#contact.meet(id);
    if (beacon !== null) this.#reconciler.onBeacon(id, beacon);
    this.#contact.heard(id, lung, rttMs);
    const toldMs = beacon?.wallMs ?? wallMs;
    if (toldMs !== undefined) this.#clock.onReport(id, toldMs);
    this.#spread(this.#roster.meet(id, lung), 'write', null);
    if (beacon === null) return;
    this.#initialSync.onBeacon(id, beacon);
    this.#recovery.onBeacon(id, beacon);
    this.#contact.onPace(id, lung, beacon);
    this.#reconciler.consider(id);
    if (lung === 'http') return;
    const { cadence } = this.#contact;
    cadence.postponeDoubt();
    if (cadence.joins(beacon.isResting, rttMs)) this.#beat();
  }

  #judgeMode(): void {
    const evidence = this.#contact.reached();
    const change = this.#mode.judge(evidence);
    if (change === null) return;
    const { from, to, reason } = change;
    this.#contact.cadence.requestTick();
    this.#step.emit({ type: 'mode', from, to, reason });
    if (from === 'P2P' && evidence.p2pReached === 0) this.#contact.giveUpNonNeighbours(reason);
    this.#contact.serveAll();
  }

  // ── records ────────────────────────────────────────────────────────────────────────────────────────────────────────

  /** All writes of one step form one commit and are sent together. */
  #write(writes: readonly WriteRequest[]): void {
    // mutation point: acknowledge-write
    const accepted = writes.flatMap((write) => this.#accept(write) ?? []);
    for (const write of accepted) if (write.need > 1) this.#gossip.await(write);
    this.#spread(
      accepted.flatMap(({ result }) => result.records),
      'write',
      null,
    );
    for (const write of accepted) if (write.need <= 1) this.#gossip.answerAlone(write);
  }

  /** @returns null if the write is refused; the writer has then been answered */
  #accept(write: WriteRequest): WaitingWrite | null {
    const { request, precondition, acks } = write;
    // mutation point: members-needed
    const need = acks === null ? 1 : needOf(acks.need, this.#roster.count);
    always(acks?.need !== 'majority' || 2 * need > this.#roster.count, 'any two majorities overlap');
    always(acks?.need !== 'all' || need === this.#roster.count, 'w=all waits for every member that counts');
    const entries = (): readonly WriteEntry[] => this.#expiries.dated(this.#roster.entriesOf(write));
    const result =
      this.#refusal(write, need) ??
      orInvalid(() => this.#replica.write(entries(), precondition, this.#step.wallMs));
    if (result.ok) return { request, need: result.written.length > 0 ? need : 1, acks, result };
    this.#reply(request, result.reason === 'full' ? { ...result, remedy: this.howToFreeSpace() } : result);
    return null;
  }

  /** Why writes are refused now; nothing has been changed. */
  #refusal(write: WriteRequest, need: number): Refusal | null {
    const zones = write.acks?.zones ?? 0;
    if (this.isHealing) return { ok: false, reason: 'healing' };
    if (this.retirement !== null) return { ok: false, reason: 'twin', detail: this.retirement };
    sometimes(!this.#roster.isMember, 'a node that is no member refuses a write');
    if (!this.#roster.isMember) return { ok: false, reason: 'outsider' };
    if (!this.countsForQuorum && needsQuorumMember(write)) return { ok: false, reason: 'recovering' };
    this.#spread(this.#clock.judgeIfSet(), 'write', null);
    const clock = this.clock();
    sometimes(!clock.isSane, 'a node with a wrong clock refuses a write');
    // mutation point: refuse-with-bad-clock
    if (!clock.isSane) return { ok: false, reason: 'clock', detail: describeClock(clock) };
    if (this.#clock.isTied && write.entries.some(({ ttlMs }) => ttlMs !== undefined))
      return { ok: false, reason: 'clock', detail: TIED_CLOCKS };
    if (zones > 0) return this.#roster.refusalOfZones(zones) ?? this.#roster.refusal(need);
    // mutation point: accept-alone
    if (need <= 1) return null;
    return this.#roster.refusal(need);
  }

  #reply(request: number, outcome: WriteOutcome): void {
    this.#step.output({ type: 'reply', request, outcome });
  }

  /** Merges records from one of our sessions. They are announced to others when the session ends. */
  #learn(session: Session, records: readonly VerifiedRecord[]): void {
    const { peer, lung } = session.start;
    // mutation point: merge-answer
    const { fresh, refused } = this.#filter.merge(records, peer, lung);
    if (fresh.length > 0) this.#announced.cause = 'sync';
    this.#initialSync.learn(fresh);
    session.learn(fresh, this.#step.now);
    if (refused > 0) session.markGap();
  }

  #receiveGossip(batch: Of<'gossip'>): void {
    const { peer, records } = batch;
    this.#contact.heard(peer, 'p2p');
    this.#gossip.heard(records);
    const offered = this.#merge(records, 'gossip', peer, 'p2p');
    this.#gossip.acknowledge(batch, this.#recovery.withholdAcknowledgement(offered, records.length));
  }

  #merge(records: readonly VerifiedRecord[], cause: Cause, from: NodeId, lung: LungName): Offered {
    if (!this.#recovery.hasMemberList) {
      // A session sends certificates in order, whereas gossip or a push could bring a new admission on its own.
      if (cause === 'sync') this.#recovery.onUntrustedRecords(from, lung, records);
      return { refused: records.length, covered: [] };
    }
    const { fresh, ...offered } = this.#filter.merge(records, from, lung);
    this.#initialSync.learn(fresh);
    this.#spread(fresh, cause, from);
    return offered;
  }

  #spread(records: readonly SignedRecord[], cause: Cause, from: NodeId | null): void {
    if (records.length === 0) return;
    if (cause === 'write') this.#replica.seal();
    this.#announced.cause = cause;
    this.#gossip.spread(records, cause, from);
  }

  // ── requests and answers ───────────────────────────────────────────────────────────────────────────────────────────

  #asked({ peer: id, lung, exchange, message, recordsMax }: Of<'request-received'>): void {
    this.#contact.heard(id, lung);
    if (!this.#rateLimiter.tryAcquire(id)) {
      const reason = 'too_many_questions';
      this.#step.emit({ type: 'refused', peer: id, lung, what: 'message', reason });
      return this.#step.output({ type: 'send-response', exchange, message: { type: 'refused', reason } });
    }
    if (message.type === 'delta') this.#reconciler.checkOwnSequence(id, message.vector);
    // mutation point: merge-request
    const merged = this.#merge(recordsOf(message), isPush(message) ? 'push' : 'sync', id, lung);
    const offered = isPush(message)
      ? this.#recovery.withholdAcknowledgement(merged, recordsOf(message).length)
      : merged;
    this.#reconciler.onRoot(id, message.root);
    this.#recovery.onRequest(id, message);
    const mustBeComplete = this.#recovery.mayBeCertificateFetch(id, message);
    const onTheirWay = mustBeComplete ? new VersionVector() : this.#reconciler.onTheirWayTo(id);
    const answer = this.#answerTo(message, offered, onTheirWay, recordsMax);
    this.#step.output({ type: 'send-response', exchange, message: answer });
    if (!isPush(message)) this.#reconciler.onRequest(id, message);
  }

  /** While the rest of a page is verified, its first records are merged and the next page is asked for. */
  #arriving({ peer: id, lung, exchange, after, records }: Of<'response-arriving'>): void {
    this.#contact.heard(id, lung);
    const purpose = this.#exchanges.get(exchange);
    if (purpose?.kind !== 'session') return;
    const { session } = purpose;
    this.#learn(session, records);
    session.countArrived(records.length);
    session.heardAt = this.#step.now;
    const question = after === null ? null : session.nextAhead(after, this.#replica);
    sometimes(question !== null, 'a page is requested while the one before it is verified');
    if (question !== null) this.#exchanges.ask(id, lung, question, purpose);
  }

  #answered({ peer: id, lung, exchange, message }: Of<'response-received'>): void {
    this.#contact.heard(id, lung);
    const purpose = this.#exchanges.answered(exchange, id, lung, message);
    if (purpose === null) return;
    // Check both before the merge, which raises our own sequence silently, and after it, because one of our own records
    // in the reply may make the peer's claim credible.
    if (message.type === 'missing') this.#reconciler.checkOwnSequence(id, message.vector);
    if (purpose.kind === 'session') this.#learn(purpose.session, recordsOf(message));
    else if (purpose.kind !== 'certificates') this.#merge(recordsOf(message), 'sync', id, lung);
    if (message.type === 'missing') this.#reconciler.checkOwnSequence(id, message.vector);
    if (message.type !== 'refused') this.#reconciler.onRoot(id, message.root);
    switch (purpose.kind) {
      case 'push':
        return this.#gossip.pushed(id);
      case 'ack':
        return this.#gossip.answered(id, lung, message.type === 'transferred' ? message : null);
      case 'repair':
        return this.#repair.answered();
      case 'certificates':
        return this.#recovery.onCertificates(id, lung, message);
      case 'session':
        return this.#reconciler.onReply(purpose.session, message);
    }
  }

  #unanswered({ peer: id, lung, exchange, reason, doubt = null }: Of<'request-failed'>): void {
    this.#contact.doubt(id, lung);
    const purpose = this.#exchanges.failed(exchange, id, lung, doubt);
    const isRefused = doubt === 'refused';
    switch (purpose?.kind) {
      case undefined:
        return;
      case 'push':
        this.#gossip.stopPushing(id);
        return this.#reconciler.hurry(id);
      case 'ack':
        // The question may have stood in for a push.
        if (lung === 'http') this.#reconciler.hurry(id);
        return this.#gossip.failedToAcknowledge(id);
      case 'repair':
        return this.#repair.answered();
      case 'certificates':
        return this.#recovery.onCertificates(id, lung, null);
      case 'session':
        return this.#reconciler.fail(purpose.session, reason, isRefused && purpose.sent.records > 1);
    }
  }

  // ── what this node says of itself ──────────────────────────────────────────────────────────────────────────────────

  get state(): StateView {
    return this.#replica;
  }

  get retirement(): string | null {
    return this.#twin.retirement;
  }

  get initialSync(): ReadView['initialSync'] {
    // mutation point: has-caught-up
    return this.#initialSync.state;
  }

  /** What a beacon says about the catch-up. */
  get syncFlags(): Modules['initialSync']['told'] {
    return this.#initialSync.told;
  }

  healthAt(now: number): number {
    return this.#step.health.multiplierAt(now, this.#contact.cadence.dueAt);
  }

  get isHealing(): boolean {
    return this.#initialSync.isHealing;
  }

  get hasMemberList(): boolean {
    return this.#recovery.hasMemberList;
  }

  get countsForQuorum(): boolean {
    return this.#recovery.countsForQuorum;
  }

  getRecoveryReport(): RecoveryReport | null {
    return this.#recovery.report();
  }

  get memberListVersion(): number {
    return this.#contact.members.version + this.#roster.certificates.decisionsVersion;
  }

  getMemberSnapshot(): MemberSnapshot {
    const heard = [...this.#contact.members.known()].flatMap(({ id, heardAtMs }) =>
      heardAtMs > 0 ? id : [],
    );
    return { counting: this.counting(), heard, certificates: this.#roster.certificates.getDecisions() };
  }

  mode(): ModeReport {
    return this.#mode.report();
  }

  clock(): ClockReport {
    return this.#clock.report();
  }

  usage(): ReturnType<ReadView['usage']> {
    const { memory, store } = this.#replica.quotas;
    return { memory, store, isShort: this.#refusals.lacksSpace };
  }

  howToFreeSpace(): string {
    return this.#tombstones.howToFreeSpace(this.members().absent);
  }

  get expirySuspension(): string | null {
    return this.#expiries.suspension;
  }

  awaitedByTombstones(): readonly NodeId[] {
    return this.#replica.tombstoneCount === 0 ? [] : this.#tombstones.awaited(this.members().absent);
  }

  counting(): readonly NodeId[] {
    return this.#contact.members.getCountingIds();
  }

  get damagedValues(): ReadView['damagedValues'] {
    return this.#repair.damaged;
  }

  metadata(): CurrentMetadata {
    const vector = this.#replica.vector.clone();
    return { ...this.#replica.remembered(vector), ...this.#contact.members.kept() };
  }

  peers(): readonly PeerReport[] {
    return Array.from(this.#contact.report(), (one) => ({ ...one, ...this.#reconciler.reportOf(one.id) }));
  }

  hasWrites(author: NodeId, from: number, to: number): boolean {
    return this.#reconciler.hasWrites(author, from, to);
  }

  members(): MembersReport {
    return this.#roster.report();
  }

  zoneOf(id: NodeId): string | null {
    return this.#roster.zones.of(id);
  }

  isOutsider(id: NodeId): boolean {
    return this.#roster.isOutsider(id);
  }
}

function acknowledgesRecords(effect: Effect): boolean {
  return effect.type === 'reply' && effect.outcome.ok && effect.outcome.written.length > 0;
}
