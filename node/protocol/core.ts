/**
 * The protocol core of a node, which makes all decisions about replicating the key-value state. This folder contains
 * the core and its modules.
 *
 * The core is a pure state machine. `step(input, now)` processes one input, such as a client's write, a received
 * message or an expired timer. It returns a list of effects, such as "persist these records" or "send this message",
 * which the caller performs. The time, the random source and the signing function are passed in. The core therefore
 * runs unchanged in a real node (runtime/driver.ts) and in the simulator (sim/host.ts).
 *
 * This file only decides which modules receive each input, and in which order. Each module owns its state and its
 * options. Read inputs-effects.ts next for the inputs and effects, wiring.ts for the purpose of each module, and
 * README.md for the duties of the caller.
 *
 * The code uses these terms:
 * - A lung is one of the node's two transports, P2P (libp2p) or HTTP. The mode names the lung that carries data now.
 * - A record is a signed write of one key. The root is the Merkle root of all current records.
 * - A node checks its peers with heartbeats over P2P, and with polls over HTTP.
 * - A beacon summarises a peer's state. It comes with each heartbeat and each response to a poll.
 * - A session is one run of anti-entropy, in which two nodes compare their states and repair the difference.
 * - A tick is the periodic step in which the modules check their timeouts and do background work.
 * - Gossip sends new records to all members over P2P. A push sends them directly to a member that gossip misses.
 * - A version vector describes a set of records, such as all records that a node has seen.
 * - An exchange is a request to a peer together with its response.
 * - A certificate is a record that admits or revokes a member.
 * - A tombstone is the record of a delete. Old tombstones are garbage-collected.
 * - A node is healing while it fetches records that its store has lost.
 *
 * `always(…)` asserts an invariant. `sometimes(…)` only marks a rare case for the coverage report of the tests.
 */
import { always, sometimes } from './assertions.ts';
import type {
  AckRequirement,
  AckShortfall,
  Effect,
  Input,
  StepContext,
  TimerName,
  WriteOutcome,
  WriteRequest,
} from './inputs-effects.ts';
import { catchCodecError } from './codec.ts';
import type { CoreDependencies, CoreOptions, SavedCoreState } from './defaults.ts';
import type { RecordOrigin, LungName } from './events.ts';
import { computeRequiredAcks } from './gossip/acks.ts';
import type { AppliedWrite } from './gossip/gossip.ts';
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
import { wireModules, type WiredModules } from './wiring.ts';
import { decodeMetadata, type CurrentMetadata } from './state/metadata.ts';
import { validateKey, type SignedRecord, type VerifiedRecord } from './state/record.ts';
import type { LoadedRecord } from './state/live-records.ts';
import { VersionVector } from './state/version-vector.ts';
import type { Session } from './sync/session.ts';
import { isPush, LINE_BUSY_REASON, getMessageRecords, type OfferedRecordsOutcome } from './sync/messages.ts';
import { needsQuorumMember } from './sync/recovery.ts';
import { COLLECTED_ROOT } from './sync/tombstone-fetcher.ts';
import { describeClockProblem, TIED_CLOCKS_MESSAGE } from './upkeep/own-clock.ts';

type WriteRefusal = Extract<WriteOutcome, { readonly ok: false }>;

/** The input with the given type tag. */
type TaggedInput<T extends Input['type']> = Input & { readonly type: T };

/** A node that has never met a member does not know how many it needs, but knows that it is not enough alone. */
const NOT_JOINED: WriteRefusal = { ok: false, reason: 'members', reachable: 1, need: 2 };

/** A write that waits for acknowledgements has a timer named `acks:<request number>`. */
const ACK_TIMER_PREFIX = 'acks:';
/** A peer's next HTTP poll has a timer named `poll:<peer id>`. */
const POLL_TIMER_PREFIX = 'poll:';

/** The protocol of one node as a state machine. Call `load` once, and then call `step` for each input. */
export class Core implements ReadView {
  readonly #selfId: NodeId;

  // `#step` holds the time and the effects of the current step. `#replica` holds the records. `#contact` tracks which
  // peers are reachable, and `#roster` decides who is a member. wiring.ts describes the other modules.
  readonly #step: WiredModules['step'];
  readonly #replica: WiredModules['replica'];
  readonly #contact: WiredModules['contact'];
  readonly #roster: WiredModules['roster'];
  readonly #mode: WiredModules['mode'];
  readonly #refusals: WiredModules['refusals'];
  readonly #recordFilter: WiredModules['recordFilter'];
  readonly #clock: WiredModules['clock'];
  readonly #duplicateIdGuard: WiredModules['duplicateIdGuard'];
  readonly #tombstones: WiredModules['tombstones'];
  readonly #tombstoneFetcher: WiredModules['tombstoneFetcher'];
  readonly #expiries: WiredModules['expiries'];
  readonly #repair: WiredModules['repair'];
  readonly #exchanges: WiredModules['exchanges'];
  readonly #rateLimiter: WiredModules['rateLimiter'];
  readonly #reconciler: WiredModules['reconciler'];
  readonly #initialSync: WiredModules['initialSync'];
  readonly #recovery: WiredModules['recovery'];
  readonly #gossip: WiredModules['gossip'];
  readonly #decisions: WiredModules['decisions'];
  readonly #unconfirmedWrites: WiredModules['unconfirmedWrites'];
  readonly #isMemberCountKnown: WiredModules['isMemberCountKnown'];
  readonly #createResponse: WiredModules['createResponse'];
  readonly getFreeSpaceAdvice: WiredModules['getFreeSpaceAdvice'];

  /** The root that the latest `root` event reported. `#handleStart` sets the first value. */
  #lastReportedRoot: Digest | null = null;
  /** How the most recent new records reached this node. The next `root` event names this as its cause. */
  #lastChangeOrigin: RecordOrigin = 'write';

  constructor(dependencies: CoreDependencies, options: CoreOptions) {
    const modules = wireModules(dependencies, options);
    this.#selfId = dependencies.self;
    this.#step = modules.step;
    this.#replica = modules.replica;
    this.#contact = modules.contact;
    this.#roster = modules.roster;
    this.#mode = modules.mode;
    this.#refusals = modules.refusals;
    this.#recordFilter = modules.recordFilter;
    this.#clock = modules.clock;
    this.#duplicateIdGuard = modules.duplicateIdGuard;
    this.#tombstones = modules.tombstones;
    this.#tombstoneFetcher = modules.tombstoneFetcher;
    this.#expiries = modules.expiries;
    this.#repair = modules.repair;
    this.#exchanges = modules.exchanges;
    this.#rateLimiter = modules.rateLimiter;
    this.#reconciler = modules.reconciler;
    this.#initialSync = modules.initialSync;
    this.#recovery = modules.recovery;
    this.#gossip = modules.gossip;
    this.#decisions = modules.decisions;
    this.#unconfirmedWrites = modules.unconfirmedWrites;
    this.#isMemberCountKnown = modules.isMemberCountKnown;
    this.#createResponse = modules.createResponse;
    this.getFreeSpaceAdvice = modules.getFreeSpaceAdvice;
  }

  /** Restores the stored state like `loadCooperatively`, but without pausing. */
  load(savedState: SavedCoreState | null, records: Iterable<LoadedRecord>, wallMs: number): void {
    runToEnd(this.loadCooperatively(savedState, records, wallMs));
  }

  /**
   * Restores the state from the store, and yields regularly so that the caller can do other work. The task must be run
   * once, to completion, before the first step.
   *
   * @param savedState The data that the store saved in addition to the records. If the store has only records, this
   *   parameter or its `metadata` is null. The node then remembers less, which is safe.
   */
  *loadCooperatively(
    savedState: SavedCoreState | null,
    records: Iterable<LoadedRecord>,
    wallMs: number,
  ): CooperativeTask<void> {
    const metadataBytes = savedState?.metadata ?? null;
    const metadata = metadataBytes === null ? null : decodeMetadata(metadataBytes);

    yield* this.#replica.load(savedState, records, metadata, wallMs);
    // mutation point: remember-members
    this.#contact.members.load(metadata?.members ?? []);
  }

  /** Processes one input, and returns the effects that the caller must perform, in order. */
  step(input: Input, now: StepContext): readonly Effect[] {
    this.#step.begin(now);
    this.#contact.beginStep();

    this.#dispatch(input);

    // Any input may have changed the mode, the member list or the progress of a recovery.
    this.#updateMode();
    this.#recordFilter.emitIncidents();
    this.#roster.onStepEnd();
    if (input.type === 'start') this.#finishStart(input);
    this.#recovery.update();
    this.#decisions.onStepEnd();

    // A change of the members must be persisted even if no record has changed.
    const mustPersistMembers = this.#contact.members.drainNeedsPersisting();
    const changes = this.#replica.drainChanges(mustPersistMembers);
    const hasOnlyMemberChanges =
      changes !== null && mustPersistMembers && changes.put.length + changes.remove.length === 0;
    const hasRecordChanges = changes !== null && !hasOnlyMemberChanges;
    this.#contact.endStep(hasRecordChanges);

    const effects = this.#step.end();
    const confirmsUnstoredWrite =
      changes === null && input.type === 'write' && effects.some(isWriteConfirmation);
    always(!confirmsUnstoredWrite, 'a write is stored before it is acknowledged');

    if (changes === null) return effects;
    // mutation point: persist-first
    return [{ type: 'persist', ...changes }, ...effects];
  }

  /** Passes the input to the modules that handle its type. Inputs from non-members are dropped. */
  #dispatch(input: Input): void {
    if (this.#roster.rejectIfFromNonMember(input)) return;

    switch (input.type) {
      case 'start':
        this.#handleStart(input);
        break;
      case 'timer':
        this.#handleTimer(input.timer);
        break;
      case 'lung':
        this.#contact.reachability.setLungRunning(input.lung, input.state === 'up');
        this.#step.emit(input);
        break;
      case 'link':
        if (input.state === 'up') this.#contact.handleLinkUp(input);
        else this.#contact.handleLinkDown(input);
        break;
      case 'peer-seen':
        if (input.peer !== this.#selfId) this.#handlePeerSeen(input);
        break;
      case 'silent':
        this.#contact.handlePollFailure(input);
        break;
      case 'write':
        this.#handleWrites(input.writes);
        break;
      case 'gossip':
        this.#handleGossip(input);
        break;
      case 'acknowledged':
        this.#contact.markSeen(input.peer, 'p2p');
        this.#gossip.handleBatchAck(input.peer, input);
        break;
      case 'relayed':
        this.#contact.markSeen(input.peer, 'p2p');
        this.#gossip.handleRelayedAcks(input);
        break;
      case 'request-arriving':
        this.#handlePartialRequest(input);
        break;
      case 'request-received':
        this.#handleRequest(input);
        break;
      case 'response-arriving':
        this.#handlePartialResponse(input);
        break;
      case 'response-received':
        this.#handleResponse(input);
        break;
      case 'request-failed':
        this.#handleRequestFailure(input);
        break;
      case 'certified':
        this.#handleOperatorCertificates(input);
        break;
      case 'twin':
        // A second running process uses the identity of a member.
        this.#duplicateIdGuard.onDuplicateDetected(input);
        break;
      case 'leaving':
        this.#decisions.isLeaving = input.isLeaving;
        break;
      case 'force':
        this.#handleForcedMode(input);
        break;
    }
  }

  /** Handles an operator's command to use only one lung or, if `mode` is null, to choose the lung automatically. */
  #handleForcedMode({ mode }: TaggedInput<'force'>): void {
    const staysAutomatic = mode === null && this.getModeReport().forced === null;

    this.#mode.force(mode);
    this.#step.emit({ type: 'forced', mode });
    this.#contact.updateServingLungs();

    // If the choice was automatic already, the command changes nothing. The node then polls all peers instead, so that
    // its choice is based on fresh information.
    if (staysAutomatic) this.#contact.pollAll();
  }

  #handleStart(input: TaggedInput<'start'>): void {
    const { loss, isJoining, recovery = null, savedCertificates = [], confirmedSequence = 0 } = input;

    this.#recovery.start(recovery, savedCertificates);
    this.#recovery.checkForNewcomer(isJoining ?? false);
    this.#initialSync.start(loss, isJoining);
    this.#unconfirmedWrites.start(confirmedSequence);
    this.#expiries.start(confirmedSequence);
    this.#mode.start();
    this.#lastReportedRoot = this.#replica.getRoot();
    this.#contact.timerScheduler.start();
  }

  /** Does the part of the start that needs the stored member list, which the roster has read by now. */
  #finishStart({ isJoining = false, recovery = null }: TaggedInput<'start'>): void {
    this.#recovery.checkForNewcomer(isJoining);
    if (recovery !== null || this.#roster.certificates.hasLeft(this.#selfId))
      this.#decisions.requireNewEpoch();
  }

  // ── Timers ─────────────────────────────────────────────────────────────────────────────────────────────────────────

  #handleTimer(timer: TimerName): void {
    switch (timer) {
      case 'tick':
        this.#contact.timerScheduler.handleTickTimer();
        this.#runTick();
        break;
      case 'beat':
        this.#runHeartbeat();
        break;
      case 'gossip':
        this.#gossip.sendDueMessages();
        break;
      case 'collect':
        this.#tombstones.collect();
        break;
      case 'decide':
        this.#decisions.onTimer();
        break;
      default:
        if (timer.startsWith(ACK_TIMER_PREFIX)) {
          const requestNumber = Number(timer.slice(ACK_TIMER_PREFIX.length));
          this.#gossip.handleWriteTimeout(requestNumber);
        } else {
          const peer = timer.slice(POLL_TIMER_PREFIX.length) as NodeId;
          this.#contact.sendPoll(peer);
        }
    }
  }

  /** Sends the heartbeats. An idle node also runs its tick and sends its polls now, so that it wakes up only once. */
  #runHeartbeat(): void {
    const isTickDue = this.#contact.timerScheduler.scheduleNextHeartbeat();
    if (isTickDue) this.#runTick();

    this.#contact.sendHeartbeats();
    this.#contact.sendUpcomingKeepAlivePolls();
  }

  #runTick(): void {
    const { timerScheduler } = this.#contact;
    timerScheduler.beginTick();

    this.#checkPeers();
    this.#writeMaintenanceRecords();

    // A refusal of records expires when its reason no longer applies, for example because there is space again.
    if (this.#recordFilter.expireRefusals()) this.#reconciler.retryRefusedRecords();
    this.#tombstones.collect();
    this.#initialSync.update();
    this.#unconfirmedWrites.update();
    this.#repair.onTick();
    this.#tombstoneFetcher.advance();
    this.#decisions.onTick();

    this.#gossip.emitHedgedEvent();
    this.#reportRootIfChanged();

    const isBusy = this.#mode.state.mode !== 'P2P' || !this.#reconciler.isIdle || !this.#gossip.isIdle;
    timerScheduler.endTick(isBusy);
  }

  /** Checks the health of all peers, starts the sessions that are due, and requests overdue acknowledgements. */
  #checkPeers(): void {
    this.#contact.checkPeerHealth();
    // Passive members are those to which this node keeps no link. Only large clusters have them.
    this.#gossip.requestAcksFromPassiveMembers();

    for (const peer of this.#contact.listPeerIds()) {
      const isStillKnown = this.#contact.maintainPeer(peer);
      if (isStillKnown) this.#reconciler.startSessionIfDue(peer);
      this.#gossip.requestMissingAcks(peer);
    }
    this.#gossip.endHopelessWrites();
  }

  /** Lets the modules write the records that this node creates without a client's request, and sends those records. */
  #writeMaintenanceRecords(): void {
    const membershipRecords = this.#roster.onTick();
    const recordsWithCorrectedTimestamps = this.#clock.evaluate();
    const conflictResolutions = this.#recordFilter.siblingLimiter.resolveDueConflicts();
    const valuesWithCorrectedExpiry = this.#expiries.correctProvisionalExpiries();
    const expiryTombstones = this.#expiries.expireDueValues();

    this.#spreadAsLocalWrite([
      ...membershipRecords,
      ...recordsWithCorrectedTimestamps,
      ...conflictResolutions,
      ...valuesWithCorrectedExpiry,
      ...expiryTombstones,
    ]);
  }

  #reportRootIfChanged(): void {
    const root = this.#replica.getRoot();
    if (root === this.#lastReportedRoot) return;

    this.#lastReportedRoot = root;
    this.#step.emit({ type: 'root', root, size: this.#replica.countKeys(), cause: this.#lastChangeOrigin });
  }

  // ── Members and their health ───────────────────────────────────────────────────────────────────────────────────────

  /** Handles a sign of life from a peer, such as a heartbeat or the response to a poll. */
  #handlePeerSeen({ peer, lung, rttMs, beacon, wallMs }: TaggedInput<'peer-seen'>): void {
    // Requests that were sent while the link was failing may be lost. The session on that link is therefore aborted, so
    // that a new session can repeat them at once.
    const { state } = this.#contact.getLinkHealth(peer, lung);
    const wasLinkFailing = state === 'suspect' || state === 'dead';
    if (beacon !== null && wasLinkFailing) this.#reconciler.abortSession(peer, lung, 'lung_back');

    // The beacon is recorded before the peer is marked as seen, because a change of its health may start a session.
    this.#contact.registerPeer(peer);
    if (beacon !== null) this.#reconciler.onBeacon(peer, beacon);
    this.#contact.markSeen(peer, lung, rttMs);

    const peerWallMs = beacon?.wallMs ?? wallMs;
    if (peerWallMs !== undefined) this.#clock.onPeerTime(peer, peerWallMs);

    const admissionCertificates = this.#roster.admitIfEligible(peer, lung);
    this.#spreadAsLocalWrite(admissionCertificates);

    if (beacon === null) return;
    this.#initialSync.onBeacon(peer, beacon);
    this.#recovery.onBeacon(peer, beacon);
    this.#contact.handleBeacon(peer, lung, beacon);
    this.#reconciler.startSessionIfDue(peer);

    // The rest applies only to P2P heartbeats. If this node and the peer are both idle ("resting"), this node may send
    // its next heartbeat now. Both nodes then wake up less often.
    if (lung === 'http') return;
    const { timerScheduler } = this.#contact;
    timerScheduler.postponeTimeoutCheck();
    if (timerScheduler.shouldAlignHeartbeat(beacon.isResting, rttMs)) this.#runHeartbeat();
  }

  /** Decides which lung carries the data, and applies the consequences if that has changed. */
  #updateMode(): void {
    const reachedCounts = this.#contact.countReachedPeers();
    const modeChange = this.#mode.evaluate(reachedCounts);
    if (modeChange === null) return;

    const { from, to, reason } = modeChange;
    this.#contact.timerScheduler.requestTick();
    this.#step.emit({ type: 'mode', from, to, reason });

    const hasLostP2p = from === 'P2P' && reachedCounts.p2pReachedCount === 0;
    if (hasLostP2p) this.#contact.markNonNeighboursDead(reason);
    this.#contact.updateServingLungs();
  }

  // ── Writes and received records ────────────────────────────────────────────────────────────────────────────────────

  /** Applies the writes of clients. All writes of one step are signed as one commit, and are sent together. */
  #handleWrites(writes: readonly WriteRequest[]): void {
    // mutation point: acknowledge-write
    const accepted = writes.flatMap((write) => this.#applyWrite(write) ?? []);

    const waitsForMembers = ({ requiredAcks, shortfall }: AppliedWrite): boolean =>
      requiredAcks > 1 && shortfall === null;

    // Waiting must begin before the records are sent. Otherwise the gossip would not request acknowledgements.
    for (const write of accepted) {
      if (waitsForMembers(write)) this.#gossip.startWaitingForAcks(write);
    }

    const newRecords = accepted.flatMap((write) => write.result.records);
    this.#spreadAsLocalWrite(newRecords);

    for (const write of accepted) {
      if (!waitsForMembers(write)) this.#gossip.replyWithoutWaiting(write);
    }
  }

  /**
   * Applies one write to the local state. Returns null if the write was refused and has its reply, or if it has to wait
   * for the decision of a majority.
   */
  #applyWrite(write: WriteRequest): AppliedWrite | null {
    const { request, precondition, acks } = write;

    // `acks` is the client's `w=` parameter, which states how many members must store the write. This node's own copy
    // counts as one acknowledgement.
    // mutation point: members-needed
    const requiredAcks = acks === null ? 1 : computeRequiredAcks(acks.need, this.#roster.count);
    if (acks?.need === 'majority')
      always(2 * requiredAcks > this.#roster.count, 'any two majorities overlap');
    if (acks?.need === 'all') {
      always(requiredAcks === this.#roster.count, 'w=all waits for every member that counts');
    }

    const refusal = this.#findWriteRefusal(write, requiredAcks);
    if (refusal !== null) {
      this.#replyToWrite(request, refusal);
      return null;
    }

    const result = catchCodecError(() => {
      const entries = this.#roster.createWriteEntries(write);
      // mutation point: choose-decision
      if (precondition?.majority !== undefined)
        return this.#submitForDecision(write, precondition.majority.writeId);

      const entriesWithExpiry = this.#expiries.applyTtls(entries);
      return this.#replica.write(entriesWithExpiry, precondition, this.#step.wallMs);
    });
    if (result === null) return null;
    if (!result.ok) {
      this.#replyToWrite(
        request,
        result.reason === 'full' ? { ...result, remedy: this.getFreeSpaceAdvice() } : result,
      );
      return null;
    }

    const shortfall = this.#findShortfall(acks, requiredAcks);
    const isOnMajority = this.#roster.count === 1 && this.#isMemberCountKnown() && shortfall === null;
    if (!isOnMajority) this.#unconfirmedWrites.add(result.records);
    this.#expiries.onWritten(write.entries, result.records);

    // If nothing was written, other members have nothing to acknowledge.
    const hasWrittenRecords = result.written.length > 0;
    return { request, requiredAcks: hasWrittenRecords ? requiredAcks : 1, shortfall, acks, result };
  }

  /** @throws CodecError if the key is invalid. */
  #submitForDecision(write: WriteRequest, writeId: string | null): null {
    const [entry, ...otherEntries] = write.entries;
    if (entry === undefined || otherEntries.length > 0)
      throw new RangeError('a precondition is on one entry');

    validateKey(entry.key);
    this.#decisions.submit(write, entry, writeId);
    return null;
  }

  /** Returns why a write that accepts fewer acknowledgements cannot get enough now, or null if it should wait. */
  #findShortfall(acks: AckRequirement | null, requiredAcks: number): AckShortfall | null {
    if (acks?.acceptsFewer !== true) return null;
    if (this.#isMemberCountKnown() && acks.isWaitingToJoin !== true)
      return this.#gossip.mayReachMembers(requiredAcks) ? null : { need: requiredAcks, reason: 'members' };

    // The node may not know any other member yet, but its own copy is certainly not enough.
    const need = Math.max(2, requiredAcks);
    const reachesNobody = this.#mode.state.mode === 'NONE';
    return { need, reason: reachesNobody ? 'members' : 'catching-up' };
  }

  /** Returns the reason why this node cannot accept the write now, or null if it can. The write is not applied here. */
  #findWriteRefusal(write: WriteRequest, requiredAcks: number): WriteRefusal | null {
    if (this.isHealing) return { ok: false, reason: 'healing' };
    // This node stops writing if it finds a twin: an older process that has the same identity.
    if (this.writeStopReason !== null) return { ok: false, reason: 'twin', detail: this.writeStopReason };
    sometimes(!this.#roster.isMember, 'a node that is no member refuses a write');
    if (!this.#roster.isMember) return { ok: false, reason: 'outsider' };
    if (!this.countsForQuorum && needsQuorumMember(write)) return { ok: false, reason: 'recovering' };

    // The wall clock may have been set since the last tick, so it is checked again. If the clock was wrong, the check
    // may rewrite some of this node's records with corrected timestamps.
    const recordsWithCorrectedTimestamps = this.#clock.evaluateIfNeeded();
    this.#spreadAsLocalWrite(recordsWithCorrectedTimestamps);

    const clockReport = this.getClockReport();
    sometimes(!clockReport.isSane, 'a node with a wrong clock refuses a write');
    // mutation point: refuse-with-bad-clock
    if (!clockReport.isSane) return { ok: false, reason: 'clock', detail: describeClockProblem(clockReport) };

    // In a tie, half of the known clocks disagree with this node's clock, so no reliable expiry time can be computed.
    if (this.#clock.isTied && hasTimeToLive(write))
      return { ok: false, reason: 'clock', detail: TIED_CLOCKS_MESSAGE };

    const requiredZones = write.acks?.zones ?? 0;
    if (requiredZones > 0)
      return (
        this.#roster.checkReachableZones(requiredZones) ?? this.#roster.checkReachableMembers(requiredAcks)
      );

    if (write.precondition?.majority !== undefined && write.acks?.isWaitingToJoin === true) return NOT_JOINED;
    // mutation point: accept-alone
    if (write.acks === null || write.acks.acceptsFewer === true) return null;
    if (write.acks.isWaitingToJoin === true) return NOT_JOINED;
    return this.#roster.checkReachableMembers(requiredAcks);
  }

  #replyToWrite(request: number, outcome: WriteOutcome): void {
    this.#step.addEffect({ type: 'reply', request, outcome });
  }

  /** Merges the certificates by which the operator admits or revokes members, and sends them like local writes. */
  #handleOperatorCertificates({ records }: TaggedInput<'certified'>): void {
    const { newRecords } = this.#recordFilter.merge(records, this.#selfId, 'http');
    this.#spreadAsLocalWrite(newRecords);
  }

  #handleGossip(batch: TaggedInput<'gossip'>): void {
    const { peer, records } = batch;
    this.#contact.markSeen(peer, 'p2p');
    this.#gossip.noteGossipedRecords(records);

    const mergeOutcome = this.#mergeAndSpread(records, 'gossip', peer, 'p2p');
    const reportedOutcome = this.#recovery.withholdAcknowledgementIfRecovering(mergeOutcome, records.length);
    this.#gossip.acknowledgeBatch(batch, reportedOutcome);
  }

  /** Merges records that one of this node's sessions has fetched. Other members learn of them when the session ends. */
  #mergeSessionRecords(session: Session, records: readonly VerifiedRecord[]): void {
    const { peer, lung } = session.start;
    // mutation point: merge-answer
    const { newRecords, refused } = this.#recordFilter.merge(records, peer, lung);

    if (newRecords.length > 0) this.#lastChangeOrigin = 'sync';
    this.#initialSync.onNewRecords(newRecords);
    session.onNewRecords(newRecords, this.#step.now);
    if (refused > 0) session.onRecordRefused();
  }

  /**
   * Merges records that a peer has sent, and passes the new records on to the gossip module.
   *
   * @returns `refused` counts the refused records. `covered` lists the indexes of the outdated records, which newer
   *   records had already replaced.
   */
  #mergeAndSpread(
    records: readonly VerifiedRecord[],
    origin: RecordOrigin,
    sender: NodeId,
    lung: LungName,
  ): OfferedRecordsOutcome {
    // A new node, or a node that has lost records, may not know yet who the members are. Until it has the member list,
    // it trusts no peer and takes nothing but membership certificates.
    if (!this.#recovery.hasMemberList) {
      // The certificates are taken only from a session, which sends them in order. Gossip or a push could deliver an
      // incomplete list.
      if (origin === 'sync') this.#recovery.onUntrustedRecords(sender, lung, records);
      return { refused: records.length, covered: [] };
    }

    const { newRecords, refused, covered } = this.#recordFilter.merge(records, sender, lung);
    this.#initialSync.onNewRecords(newRecords);
    this.#spread(newRecords, origin, sender);
    return { refused, covered };
  }

  #spreadAsLocalWrite(records: readonly SignedRecord[]): void {
    this.#spread(records, 'write', null);
  }

  /**
   * Hands new records to the gossip module, which sends them to other members. `seal` first signs local writes.
   *
   * @param sender The peer that sent the records, or null for local writes.
   */
  #spread(records: readonly SignedRecord[], origin: RecordOrigin, sender: NodeId | null): void {
    if (records.length === 0) return;

    if (origin === 'write') this.#replica.seal();
    this.#lastChangeOrigin = origin;
    this.#gossip.spread(records, origin, sender);
  }

  // ── Requests and responses between members ─────────────────────────────────────────────────────────────────────────

  /** Handles the first records of a peer's request, while the remaining records are still being verified. */
  #handlePartialRequest({ peer, lung, records }: TaggedInput<'request-arriving'>): void {
    this.#contact.markSeen(peer, lung);
    if (records !== undefined) this.#mergeAndSpread(records, 'sync', peer, lung);
    this.#reconciler.onRequest(peer);
  }

  #handleRequest({
    peer,
    lung,
    exchange,
    message,
    recordsMax: maxRecords,
  }: TaggedInput<'request-received'>): void {
    this.#contact.markSeen(peer, lung);

    // Clients wait for votes, whose rate the requester's rounds limit.
    if (message.type === 'vote') {
      const vote = this.#decisions.respond(peer, lung, message);
      const response = typeof vote === 'string' ? ({ type: 'refused', reason: vote } as const) : vote;
      this.#step.addEffect({ type: 'send-response', exchange, message: response });
      return;
    }

    if (!this.#rateLimiter.tryAcquire(peer)) {
      const reason = 'too_many_questions';
      this.#step.emit({ type: 'refused', peer, lung, what: 'message', reason });
      this.#step.addEffect({ type: 'send-response', exchange, message: { type: 'refused', reason } });
      return;
    }

    if (message.type === 'delta' && message.root === COLLECTED_ROOT) {
      const response = this.#tombstoneFetcher.createResponse(message);
      this.#step.addEffect({ type: 'send-response', exchange, message: response });
      return;
    }

    // A `delta` request asks for the records that the peer's version vector lacks. If that vector has writes by this
    // node that are missing here, this node was restored from a backup.
    if (message.type === 'delta') this.#reconciler.detectRestoredBackup(peer, message.vector);

    const records = getMessageRecords(message);
    const isPushRequest = isPush(message);
    const serialBeforeMerge = this.#replica.lastSerial;
    // mutation point: merge-request
    const mergeOutcome = this.#mergeAndSpread(records, isPushRequest ? 'push' : 'sync', peer, lung);
    const reportedOutcome = isPushRequest
      ? this.#recovery.withholdAcknowledgementIfRecovering(mergeOutcome, records.length)
      : mergeOutcome;

    // Like gossip, pushes of new records follow the rate of the clients' writes.
    if (isPushRequest && this.#replica.lastSerial > serialBeforeMerge) this.#rateLimiter.refund(peer);

    this.#reconciler.onPeerRoot(peer, message.root);
    if (!isPushRequest && this.#exchanges.isLineBusy(peer, lung)) {
      const refusal = { type: 'refused', reason: LINE_BUSY_REASON } as const;
      this.#step.addEffect({ type: 'send-response', exchange, message: refusal });
      return;
    }
    this.#recovery.onRequest(peer, message);

    // The response omits records that a session is already sending to the peer. `getOutgoingDots` returns their ids.
    // The exception is a peer that fetches the membership certificates, because it needs all of them.
    const mustBeComplete = this.#recovery.mayBeCertificateFetch(peer, message);
    const recordsToOmit = mustBeComplete ? new VersionVector() : this.#reconciler.getOutgoingDots(peer);
    const response = this.#createResponse(message, reportedOutcome, recordsToOmit, maxRecords);
    this.#step.addEffect({ type: 'send-response', exchange, message: response });

    if (!isPushRequest) this.#reconciler.onRequest(peer, message);
  }

  /**
   * Handles the first records of a response, while its remaining records are still being verified. A session fetches
   * records in pages, so this method also requests the next page.
   */
  #handlePartialResponse({ peer, lung, exchange, after, records }: TaggedInput<'response-arriving'>): void {
    this.#contact.markSeen(peer, lung);

    const pendingExchange = this.#exchanges.findPending(exchange);
    if (pendingExchange?.kind === 'tombstones') this.#tombstoneFetcher.onPartialResponse(records);
    if (pendingExchange?.kind !== 'session') return;

    const { session } = pendingExchange;
    this.#mergeSessionRecords(session, records);
    session.countEarlyRecords(records.length);
    session.lastResponseAt = this.#step.now;

    // `after` is the position after which the next page begins, or null on the last page.
    const nextPageRequest = after === null ? null : session.createPrefetchRequest(after, this.#replica);
    sometimes(nextPageRequest !== null, 'a page is requested while the one before it is verified');
    if (nextPageRequest !== null) this.#exchanges.sendRequest(peer, lung, nextPageRequest, pendingExchange);
  }

  #handleResponse({ peer, lung, exchange, message }: TaggedInput<'response-received'>): void {
    this.#contact.markSeen(peer, lung);

    const pendingExchange = this.#exchanges.onResponse(exchange, peer, lung, message);
    if (pendingExchange === null) return;
    if (pendingExchange.kind === 'tombstones') {
      this.#tombstoneFetcher.onResponse(message);
      return;
    }
    if (pendingExchange.kind === 'vote') {
      this.#decisions.onResponse(
        pendingExchange.round,
        peer,
        lung,
        message.type === 'voted' ? message : 'refused',
      );
      return;
    }

    // A `missing` response carries the records that this node lacks, and the peer's version vector. That vector can
    // show that this node was restored from a backup. Check it before the merge, which brings back the lost writes and
    // so hides the restore.
    if (message.type === 'missing') this.#reconciler.detectRestoredBackup(peer, message.vector);

    // The recovery module merges fetched certificates itself, below.
    if (pendingExchange.kind === 'session') {
      this.#mergeSessionRecords(pendingExchange.session, getMessageRecords(message));
    } else if (pendingExchange.kind !== 'certificates') {
      this.#mergeAndSpread(getMessageRecords(message), 'sync', peer, lung);
    }

    // The first check may have distrusted the peer's vector. A merged record that this node once signed can confirm the
    // vector, so the check runs again.
    if (message.type === 'missing') this.#reconciler.detectRestoredBackup(peer, message.vector);
    if (message.type !== 'refused') this.#reconciler.onPeerRoot(peer, message.root);

    switch (pendingExchange.kind) {
      case 'push':
        this.#gossip.handlePushResponse(peer);
        break;
      case 'released':
        break;
      case 'ack':
        this.#gossip.handleAckResponse(peer, lung, message.type === 'transferred' ? message : null);
        break;
      case 'repair':
        this.#repair.onRequestFinished();
        break;
      case 'certificates':
        this.#recovery.onCertificateResponse(peer, lung, message);
        break;
      case 'session':
        this.#reconciler.onResponse(pendingExchange.session, message);
        break;
    }
  }

  #handleRequestFailure(input: TaggedInput<'request-failed'>): void {
    const { peer, lung, exchange, reason } = input;
    // `sizeFailure` is null unless the message may have failed because of its size.
    const sizeFailure = input.doubt ?? null;
    this.#contact.handleRequestFailure(peer, lung);

    const pendingExchange = this.#exchanges.onFailure(exchange, peer, lung, sizeFailure);
    if (pendingExchange === null) return;

    switch (pendingExchange.kind) {
      case 'push':
        // The next session must deliver the records that the push did not.
        this.#gossip.stopPushing(peer);
        this.#reconciler.markUrgent(peer);
        break;
      case 'released':
        this.#reconciler.markUrgent(peer);
        break;
      case 'ack':
        // Over HTTP, the request for an acknowledgement may have carried the records in place of a push.
        if (lung === 'http') this.#reconciler.markUrgent(peer);
        this.#gossip.handleAckRequestFailure(peer, lung);
        break;
      case 'repair':
        this.#repair.onRequestFinished();
        break;
      case 'vote':
        this.#decisions.onResponse(pendingExchange.round, peer, lung, 'failed');
        break;
      case 'tombstones':
        this.#tombstoneFetcher.onResponse(null);
        break;
      case 'certificates':
        this.#recovery.onCertificateResponse(peer, lung, null);
        break;
      case 'session': {
        const canRetryWithFewerRecords =
          sizeFailure === 'refused' && pendingExchange.requestPayload.recordCount > 1;
        this.#reconciler.onRequestFailed(pendingExchange.session, reason, canRetryWithFewerRecords);
        break;
      }
    }
  }

  // ── Read-only reports, which are documented in read-view.ts ────────────────────────────────────────────────────────

  get state(): StateView {
    return this.#replica;
  }

  get writeStopReason(): string | null {
    return this.#duplicateIdGuard.writeStopReason;
  }

  get initialSync(): ReadView['initialSync'] {
    // mutation point: has-caught-up
    return this.#initialSync.state;
  }

  /** The flags in this node's beacons that say whether it has caught up since its start. */
  get syncFlags(): WiredModules['initialSync']['beaconFlags'] {
    return this.#initialSync.beaconFlags;
  }

  getHealthMultiplier(now: number): number {
    return this.#step.health.computeMultiplierAt(now, this.#contact.timerScheduler.nextTimerDueAt);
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
    return this.#recovery.getReport();
  }

  get memberListVersion(): number {
    // Both counters only ever increase, so their sum changes whenever one of them does.
    return this.#contact.members.version + this.#roster.certificates.decisionsVersion;
  }

  getMemberSnapshot(): MemberSnapshot {
    const knownMembers = [...this.#contact.members.listKnownMembers()];
    // The time is 0 for a member from which this node has never received a message.
    const seenMembers = knownMembers.filter((member) => member.lastSeenAtMs > 0);

    return {
      counting: this.listCountedMembers(),
      heard: seenMembers.map((member) => member.id),
      certificates: this.#roster.certificates.getDecisions(),
    };
  }

  getModeReport(): ModeReport {
    return this.#mode.createReport();
  }

  getClockReport(): ClockReport {
    return this.#clock.getReport();
  }

  getSpaceUsage(): ReturnType<ReadView['getSpaceUsage']> {
    const { memory, store } = this.#replica.quotas;
    return { memory, store, lacksSpace: this.#refusals.lacksSpace };
  }

  get expirySuspensionReason(): string | null {
    return this.#expiries.suspensionReason;
  }

  listMembersDelayingCollection(): readonly NodeId[] {
    if (this.#replica.tombstoneCount === 0) return [];
    return this.#tombstones.listBlockingMembers(this.getMembersReport().absent);
  }

  listCountedMembers(): readonly NodeId[] {
    return this.#contact.members.listIds();
  }

  get damagedValues(): ReadView['damagedValues'] {
    return this.#repair.damagedValueCounts;
  }

  getMetadata(): CurrentMetadata {
    const vector = this.#replica.vector.clone();
    const replicaMetadata = this.#replica.getMetadataToStore(vector);
    const memberMetadata = this.#contact.members.getStorableState();
    return { ...replicaMetadata, ...memberMetadata };
  }

  getPeerReports(): readonly PeerReport[] {
    return this.#contact.listPeerHealth().map((peerHealth) => {
      const syncReport = this.#reconciler.getPeerReport(peerHealth.id);
      return { ...peerHealth, ...syncReport };
    });
  }

  hasWrites(author: NodeId, firstSequence: number, lastSequence: number): boolean {
    return this.#reconciler.hasWrites(author, firstSequence, lastSequence);
  }

  getMembersReport(): MembersReport {
    return this.#roster.createReport();
  }

  get unconfirmedWrites(): ReadView['unconfirmedWrites'] {
    return this.#unconfirmedWrites;
  }

  findZone(id: NodeId): string | null {
    return this.#roster.zones.findZone(id);
  }

  isNonMember(id: NodeId): boolean {
    return this.#roster.isNonMember(id);
  }

  /** Returns whether the member's URL is known, and its HTTP link is not known to be dead. */
  isReachedOverHttp(id: NodeId): boolean {
    return this.#contact.reachability.hasUsableHttpLink(id);
  }
}

/** Returns whether the effect confirms to a client that records were written. */
function isWriteConfirmation(effect: Effect): boolean {
  return effect.type === 'reply' && effect.outcome.ok && effect.outcome.written.length > 0;
}

function hasTimeToLive(write: WriteRequest): boolean {
  return write.entries.some((entry) => entry.ttlMs !== undefined);
}
