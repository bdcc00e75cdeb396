/**
 * Sends new records to the other members, and replies to a client's write once enough members have acknowledged it. An
 * acknowledgement is a member's signed statement that records are on its disk.
 *
 * This is the main file of the folder, and the protocol core (core.ts) calls it. A node has two transports, called
 * lungs. Records normally travel by gossip over the P2P lung. They are pushed over the HTTP lung to the members that
 * gossip does not reach. Whatever is lost here is delivered later by anti-entropy, in which two nodes compare their
 * states and repair the difference. The other files of the folder do the individual jobs:
 *
 *   gossip-batcher.ts   Collects records into batches for gossip. batch.ts encodes the messages.
 *   pushes.ts           Queues the pushes for each member.
 *   announcements.ts    Passes on, by gossip, the records that this node got from anti-entropy.
 *   acks.ts             Counts the acknowledgements of each write.
 *   ack-requests.ts     Queues direct requests for the acknowledgements that are missing.
 *   relays.ts           Forwards acknowledgements in a large cluster, in which most members have no link to the author.
 */
import { always, sometimes } from '../assertions.ts';
import type { AckDemand, Acknowledgement } from '../inputs-effects.ts';
import type { Cause, LungName, SyncMode } from '../events.ts';
import type { NodeId } from '../ids.ts';
import { isAcknowledgement, type Acknowledge } from '../state/acknowledgement.ts';
import type { SignedRecord } from '../state/record.ts';
import type { Written } from '../state/write.ts';
import type { Step } from '../step.ts';
import type { AckFailure, AckLimits } from './ack-requests.ts';
import { Announcements } from './announcements.ts';
import { Acks, type Done, type Named, type ZonesOf } from './acks.ts';
import type { Awaited, BatchAcknowledgement, Relayed } from './batch.ts';
import { ACK_PATIENCE_MS, FED_MS, type QueuesOptions, type GossipOptions } from './options.ts';
import { Pushes } from './pushes.ts';
import { Relays } from './relays.ts';
import { Rumors } from './rumors.ts';
import { Signatures } from './signatures.ts';

interface ModeState {
  /** The lung that currently carries data. */
  readonly mode: SyncMode;
}

export interface GossipModules {
  readonly step: Step;
  readonly self: NodeId;
  readonly rng: () => number;
  /** Lists the peers that this node is in contact with, in the order of first contact. */
  readonly ids: () => Iterable<NodeId>;
  /** Returns whether this member's acknowledgements count towards write quorums. */
  readonly isMember: (id: NodeId) => boolean;
  readonly zonesOf: ZonesOf;
  /** A node of a large cluster stays in contact with only a few members. The other members are called passive. */
  readonly passive: {
    isThere(): boolean;
    has(id: NodeId): boolean;
    /** Counts all members that count towards write quorums, excluding this node. */
    count(): number;
    /** Lists the passive members that are presumed to be up, and whose URL is known. */
    askable(): readonly NodeId[];
    /** Makes the member one of the peers that this node is in contact with, for a few seconds. */
    invite(id: NodeId): void;
  };
  /** Reports which lung reaches which peer. The methods are documented in contact/reachability.ts. */
  readonly reach: {
    mayUse(lung: LungName): boolean;
    isLinked(id: NodeId): boolean;
    isAssisted(id: NodeId): boolean;
    httpAnswers(id: NodeId): boolean;
    lungFor(id: NodeId): LungName | null;
    reachesOthers(excludedPeer: NodeId | null): boolean;
  };
  /** Sends requests to peers. */
  readonly exchanges: {
    /** Sends records to the peer, either as a push or as a request for an acknowledgement. */
    offer(id: NodeId, lung: LungName, records: readonly SignedRecord[], purpose: 'push' | 'ack'): void;
    /** Returns the limits on the records in one request to the peer. */
    limitsFor(id: NodeId, lung: LungName): AckLimits;
  };
  readonly acknowledge: Acknowledge;
  /** Returns whether some member may lack this record, according to the state that the member last reported. */
  readonly isLacked: (record: SignedRecord) => boolean;
  readonly mode: () => ModeState;
  /** Makes the core run its next tick (its periodic checks and background work) soon. */
  readonly requestTick: () => void;
}

/** A client's write that has been applied to the local state, and has not been replied to yet. */
export interface WaitingWrite {
  /** The number of the client's request. */
  readonly request: number;
  /** The number of members that must have the write, including this node. */
  readonly need: number;
  /** The acknowledgements that the client requested, or null if it requested none. */
  readonly acks: AckDemand | null;
  readonly result: { readonly written: readonly Written[]; readonly records: readonly SignedRecord[] };
}

/** A batch of records that has arrived by gossip. */
interface ReceivedBatch {
  /** The peer that sent or forwarded the batch. */
  readonly peer: NodeId;
  readonly records: readonly SignedRecord[];
  /** Identifies the batch if its author waits for acknowledgements. */
  readonly awaited?: Awaited | null;
}

/** A member's response to a direct request for an acknowledgement. */
interface AckResponse {
  /** The number of records that the member refused. */
  readonly refused: number;
  /** The member's signature. It is empty if the member refused any record. */
  readonly acknowledgement: Uint8Array;
}

/** Batch numbers start at a random number below this limit. */
const FIRST_BATCH_NUMBER_LIMIT = 2 ** 32;

/** This many passive members get a request for each missing acknowledgement, because some of them may be down. */
const REQUESTS_PER_MISSING_ACK = 2;

/** Sends new records to the members, and replies to writes once enough members have acknowledged them. */
export class Gossip {
  readonly #dependencies: GossipModules;
  readonly #options: GossipOptions;
  readonly #batcher: Rumors;
  readonly #announcements: Announcements;
  readonly #pushes: Pushes;
  readonly #acks: Acks;
  readonly #relays: Relays;
  /** The pushes over HTTP that were needed since the last tick, although the mode was P2P. */
  #fallbackPushes = { recordCount: 0, members: new Set<NodeId>() };
  /** When a new record last arrived by gossip or by a push, in ms on the monotonic clock. */
  #lastDeliveryAt = Number.NEGATIVE_INFINITY;

  constructor(dependencies: GossipModules, options: GossipOptions & QueuesOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
    this.#batcher = new Rumors(options.rumors);
    this.#announcements = new Announcements(options.announcements, dependencies.rng);
    this.#pushes = new Pushes(dependencies.step, options.pushes);

    const randomBatchNumber = Math.floor(dependencies.rng() * FIRST_BATCH_NUMBER_LIMIT);
    this.#acks = new Acks(randomBatchNumber, dependencies.zonesOf);
    this.#relays = new Relays(options.relayGatherMs);
  }

  /** Drops the queued pushes and requests for this peer. */
  forget(id: NodeId): void {
    this.#pushes.drop(id);
    this.#acks.forget(id);
  }

  /** Whether no write is waiting for acknowledgements. */
  get isIdle(): boolean {
    return this.#acks.isIdle;
  }

  /** Whether a new record has recently arrived by gossip or by a push. */
  get isFed(): boolean {
    return this.#dependencies.step.now - this.#lastDeliveryAt < FED_MS;
  }

  /** Stops assuming that records arrive without polling, because the changed health of a peer may have ended that. */
  doubtFeed(): void {
    this.#lastDeliveryAt = Number.NEGATIVE_INFINITY;
  }

  // ── Sending records ────────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Passes on records that are new on this node. Only local writes are also pushed over HTTP. A member that gossip does
   * not reach gets all other records by polling.
   *
   * @param sender The peer that sent the records, or null for local writes.
   */
  spread(records: readonly SignedRecord[], origin: Cause, sender: NodeId | null): void {
    const { now } = this.#dependencies.step;

    switch (origin) {
      case 'write':
        this.#pushes.count(records.length);
        this.#sendByGossip(records, sender);
        this.#pushToHttpPeers(records, sender);
        break;
      case 'push':
        this.#lastDeliveryAt = now;
        this.#pushes.count(records.length);
        if (records.length <= this.#options.announceMax) this.#sendByGossip(records, sender);
        break;
      case 'gossip':
        // The P2P lung forwards gossip messages by itself.
        this.#lastDeliveryAt = now;
        break;
      case 'sync':
        this.announce(records, sender);
        break;
    }
  }

  /**
   * Gossips records that came from anti-entropy after a random delay, unless there are many of them. Other members
   * fetch a large difference by their own anti-entropy.
   */
  announce(newRecords: readonly SignedRecord[], sender: NodeId | null): void {
    const { step, passive } = this.#dependencies;

    // In a large cluster, a node announces only the records that it got directly from their author. Otherwise every
    // member that fetches a record would gossip that record to all other members.
    const records = passive.isThere()
      ? newRecords.filter((record) => record.dot.author === sender)
      : newRecords;
    if (records.length === 0 || records.length > this.#options.announceMax) return;
    if (!this.#canGossip(sender)) return;

    this.#announcements.offer(records, step.now);
    this.pump();
  }

  /** Notes records that have arrived by gossip. They need no announcement, and they count towards the write rate. */
  heard(records: readonly SignedRecord[]): void {
    this.#announcements.heard(records);
    this.#batcher.heard(records.length, this.#dependencies.step.now);
  }

  /** Sends the gossip, forwarded acknowledgements and pushes that are due, and sets a timer for the remainder. */
  pump(): void {
    const { step } = this.#dependencies;

    const timeUntilNextBatchMs = this.#publishDueBatch();
    this.#forwardDueAcks();
    this.#sendDuePushes();

    const timeUntilNextMessageMs = Math.min(
      timeUntilNextBatchMs,
      this.#pushes.dueInMs,
      this.#announcements.dueInMs(step.now),
      this.#relays.dueInMs(step.now),
    );
    if (timeUntilNextMessageMs < Infinity) step.setTimer('gossip', timeUntilNextMessageMs);
  }

  /** Ends the push that was in flight to this peer, and sends the next push if one is due. */
  pushed(id: NodeId): void {
    this.#pushes.answered(id);
    this.pump();
  }

  /** Drops the queued pushes to this peer, because a push has failed or gossip reaches the peer again. */
  stopPushing(id: NodeId): void {
    this.#pushes.drop(id);
  }

  /** Emits an event about the pushes that were needed since the previous call although the mode was P2P. */
  emitHedged(): void {
    const { recordCount, members } = this.#fallbackPushes;
    if (recordCount === 0) return;

    this.#dependencies.step.emit({ type: 'hedged', records: recordCount, members: members.size });
    this.#fallbackPushes = { recordCount: 0, members: new Set() };
  }

  /** Returns whether gossip would reach any peer other than `excludedPeer`. If that is null, no peer is excluded. */
  #canGossip(excludedPeer: NodeId | null): boolean {
    const { reach } = this.#dependencies;
    return reach.mayUse('p2p') && reach.reachesOthers(excludedPeer);
  }

  #sendByGossip(records: readonly SignedRecord[], sender: NodeId | null): void {
    if (!this.#canGossip(sender)) return;

    this.#batcher.offer(records, this.#dependencies.step.now);
    this.pump();
  }

  /** Sends the due requests for acknowledgements, and pushes the records to the peers that gossip does not reach. */
  #pushToHttpPeers(records: readonly SignedRecord[], sender: NodeId | null): void {
    const { reach, exchanges, ids } = this.#dependencies;

    let targetCount = 0;
    for (const id of ids()) {
      const recordsInAckRequest = this.askForAcks(id);

      if (targetCount >= this.#options.pushFanoutMax || id === sender) continue;
      const needsPush = reach.isAssisted(id) && reach.httpAnswers(id);
      if (!needsPush) continue;

      // A request for an acknowledgement delivers its records too, so they need no push.
      const alreadySentRecords = new Set(recordsInAckRequest);
      const limits = exchanges.limitsFor(id, 'http');
      const recordsToPush = records.filter(
        (record) => limits.mayPush(record) && !alreadySentRecords.has(record),
      );
      this.#pushes.enqueue(id, recordsToPush);
      targetCount += 1;
    }

    if (targetCount > 0) this.pump();
  }

  /** Publishes a batch if one is due. Returns the time until the next batch, or Infinity if no records are queued. */
  #publishDueBatch(): number {
    const { step, self, reach, isLacked } = this.#dependencies;

    if (this.#announcements.dueInMs(step.now) === 0) {
      const recordsToAnnounce = this.#announcements.drain().filter(isLacked);
      this.#batcher.offer(recordsToAnnounce, step.now);
    }
    if (!reach.mayUse('p2p')) this.#batcher.clear();
    if (this.#acks.isHeldUp) this.#batcher.hurry();

    const { batch, againMs } = this.#batcher.due(step.now, step.health.multiplier);
    if (batch !== null) {
      const batchNumber = this.#acks.publish(batch);
      const awaited = batchNumber === null ? null : { by: self, number: batchNumber };
      step.output({ type: 'publish', records: batch, awaited });
    }
    return againMs ?? Infinity;
  }

  #forwardDueAcks(): void {
    const { step, reach } = this.#dependencies;
    if (this.#relays.dueInMs(step.now) > 0) return;

    for (const { by: author, number: batchNumber, back, signatures } of this.#relays.drain()) {
      const nextHop = reach.isLinked(author) ? author : back;
      step.output({ type: 'relay', peer: nextHop, by: author, number: batchNumber, signatures });
    }
  }

  #sendDuePushes(): void {
    const { mode, requestTick, exchanges } = this.#dependencies;
    const duePushes = this.#pushes.due((id) => exchanges.limitsFor(id, 'http').push);

    for (const [id, records] of duePushes) {
      if (mode().mode === 'P2P') {
        // The next tick reports these pushes in an event.
        requestTick();
        this.#fallbackPushes.recordCount += records.length;
        this.#fallbackPushes.members.add(id);
      }
      exchanges.offer(id, 'http', records, 'push');
    }
  }

  // ── Acknowledging the writes of other nodes ────────────────────────────────────────────────────────────────────────

  /**
   * Acknowledges a batch if its author waits for that.
   *
   * @param mergeOutcome Contains the number of the batch's records that this node has refused.
   */
  acknowledge(batch: ReceivedBatch, mergeOutcome: { readonly refused: number }): void {
    const { step, self, reach, passive, acknowledge } = this.#dependencies;
    const { peer, records, awaited = null } = batch;
    if (awaited === null || awaited.by === self || records.length === 0) return;

    if (passive.isThere()) {
      this.#relays.cameFrom(awaited, peer, step.now);
      this.pump();
    }

    // A partly refused batch is not acknowledged. The author finds out by direct requests which writes were accepted.
    const refusedCount = mergeOutcome.refused;
    if (refusedCount > 0) return;

    const signature = acknowledge(records, refusedCount);
    const { by: author, number: batchNumber } = awaited;
    const mustBeForwarded = passive.isThere() && !reach.isLinked(author);
    if (mustBeForwarded) {
      this.relayed({
        peer: self,
        by: author,
        number: batchNumber,
        signatures: [{ member: self, signature }],
      });
    } else {
      step.output({ type: 'acknowledge', peer: author, number: batchNumber, signature });
    }
  }

  /** Counts forwarded acknowledgements if this node is the author of their batch, and forwards them otherwise. */
  relayed(message: Relayed & { readonly peer: NodeId }): void {
    const { step, self, passive } = this.#dependencies;

    if (message.by === self) {
      this.#countRelayedAcks(message.peer, message.number, message.signatures);
    } else if (passive.isThere()) {
      this.#relays.offer(message.peer, message, passive.count(), step.now);
    }
    this.pump();
  }

  // ── Collecting acknowledgements for this node's writes ─────────────────────────────────────────────────────────────

  /**
   * Starts waiting for the acknowledgements of a write. The client gets its reply once enough members have the write,
   * or when the time limit has passed. This must be called before `spread`, so that the gossip with the write's records
   * requests acknowledgements.
   */
  await(write: WaitingWrite): void {
    const { step, self, ids, reach, passive, isMember } = this.#dependencies;
    const { request, need, result } = write;
    const timeoutMs = write.acks?.timeoutMs ?? 0;

    const requirements = {
      need,
      zones: write.acks?.zones ?? 0,
      written: result.written,
      records: result.records,
      signatures: this.#signOwnAcknowledgement(write),
    };
    this.#acks.open(request, requirements, self, step.now, this.#computeGossipAckWaitMs(timeoutMs));
    step.setTimer(`acks:${request}`, timeoutMs);

    // Members without a P2P link get a direct request at once. Passive members are excluded, because other nodes
    // forward the gossip to them. A request would also keep them in contact, so every later write would send one too.
    for (const id of ids()) {
      const needsDirectRequest = isMember(id) && !reach.isLinked(id) && !passive.has(id);
      if (needsDirectRequest) this.#acks.ask(id, request);
    }
  }

  /** Replies to a write that needs no acknowledgement from another member. */
  answerAlone(write: WaitingWrite): void {
    const signatures = this.#signOwnAcknowledgement(write);
    const acknowledgements = signatures?.of(new Set([this.#dependencies.self]));
    const ackCount = 1;
    this.#replyWithSuccess(write.request, write.result.written, ackCount, acknowledgements);
  }

  /** Verifies and counts a member's acknowledgement of a batch that this node has published. */
  acknowledged(id: NodeId, { number: batchNumber, signature }: BatchAcknowledgement): void {
    if (!this.#dependencies.isMember(id)) return;
    const records = this.#acks.published(id, batchNumber);
    if (records === null) return;

    // An invalid signature is not reported as misbehaviour. A third member may have sent this member other records
    // under the same batch number.
    const isSignatureValid = this.#verifyAndCollectSignature(id, records, signature);
    const completedWrites = this.#acks.acknowledged(id, batchNumber, isSignatureValid);
    this.#replyToCompletedWrites(completedWrites);
    this.pump();
  }

  /** In a large cluster, queues direct requests to passive members for writes whose acknowledgements are overdue. */
  inviteLate(): void {
    const { step, rng, passive } = this.#dependencies;
    if (!passive.isThere()) return;
    const overdueWrites = this.#acks.drainLate(step.now);
    if (overdueWrites.length === 0) return;

    // The list is rotated to a random start, so that the requests do not always go to the same members.
    const availableMembers = passive.askable();
    const startIndex = Math.floor(rng() * availableMembers.length);
    const rotatedMembers = [...availableMembers.slice(startIndex), ...availableMembers.slice(0, startIndex)];

    for (const [request, write] of overdueWrites) {
      const candidates = rotatedMembers.filter((id) => !write.have.has(id) && !write.asked.has(id));
      const missingAckCount = write.need - write.have.size;
      // A write that must span several zones needs members in particular places, so all candidates get a request.
      const targets =
        write.zones > 0 ? candidates : candidates.slice(0, REQUESTS_PER_MISSING_ACK * missingAckCount);

      for (const id of targets) {
        passive.invite(id);
        this.#acks.ask(id, request);
      }
    }
  }

  /**
   * Sends the member the next direct request for an acknowledgement, if one is due. The request carries the records.
   *
   * @returns The records that were sent, or null if no request was sent.
   */
  askForAcks(id: NodeId): readonly SignedRecord[] | null {
    const { step, reach, exchanges, isMember } = this.#dependencies;
    if (this.#acks.isIdle || !isMember(id)) return null;
    this.#acks.askLate(id, step.now);

    const lung = reach.lungFor(id);
    if (lung === null) return null;

    const records = this.#acks.requests.next(id, step.now, exchanges.limitsFor(id, lung));
    if (records !== null) exchanges.offer(id, lung, records, 'ack');
    return records;
  }

  /**
   * Handles the member's response to a request from `sendAckRequest`.
   *
   * @param response The response, or null if the member rejected the request as a whole.
   */
  answered(id: NodeId, lung: LungName, response: AckResponse | null): void {
    if (response === null) {
      this.failedToAcknowledge(id);
      return;
    }
    sometimes(response.refused > 0, 'a member refuses a record that a write waits for');

    // If no write needs the acknowledgement any more, its signature need not be verified.
    const recordsToVerify = this.#acks.requests.awaited(id);
    const isAcknowledged =
      recordsToVerify === null
        ? response.refused === 0
        : this.#verifyAndCollectSignature(id, recordsToVerify, response.acknowledgement);

    // mutation point: check-acknowledgement
    if (!isAcknowledged) {
      this.#handleMissingAcknowledgement(id, lung, response);
      return;
    }

    const completedWrites = this.#acks.answered(id);
    this.#replyToCompletedWrites(completedWrites);
    this.askForAcks(id);
  }

  /** Handles a failed direct request. Later ticks repeat it, over whichever lung is best, until the write times out. */
  failedToAcknowledge(id: NodeId): void {
    this.#acks.requests.failed(id, this.#dependencies.step.now, 'unanswered');
  }

  /** Handles a failed direct request, and sends the next request without waiting for a tick. */
  askAgain(id: NodeId, failure: AckFailure): void {
    this.#acks.requests.failed(id, this.#dependencies.step.now, failure);
    this.askForAcks(id);
  }

  /** Replies with a failure to a write whose time limit has passed, unless the write has already succeeded. */
  expire(request: number): void {
    const { step, zonesOf } = this.#dependencies;
    const write = this.#acks.expire(request);
    if (write === null) return;

    const ackCount = write.have.size;
    const requiresZones = write.zones > 0;
    always(ackCount < write.need || requiresZones, 'a write that enough members have does not time out');
    sometimes(ackCount > 1, 'a write times out although another member has it');

    const failure = { ok: false, reason: 'acks', acks: ackCount, need: write.need } as const;
    const outcome = requiresZones
      ? { ...failure, zones: { have: zonesOf(write.have), need: write.zones } }
      : failure;
    step.output({ type: 'reply', request, outcome });
  }

  #countRelayedAcks(relay: NodeId, batchNumber: number, signatures: Relayed['signatures']): void {
    for (const { member, signature } of signatures) {
      if (!this.#acks.mayRelay(relay, batchNumber)) return;
      if (!this.#dependencies.isMember(member)) continue;

      const records = this.#acks.published(member, batchNumber);
      if (records === null) continue;

      const isSignatureValid = this.#verifyAndCollectSignature(member, records, signature);
      if (isSignatureValid) {
        const completedWrites = this.#acks.acknowledged(member, batchNumber, isSignatureValid);
        this.#replyToCompletedWrites(completedWrites);
      } else {
        this.#acks.recordBadRelay(relay, batchNumber);
      }
    }
  }

  #handleMissingAcknowledgement(id: NodeId, lung: LungName, response: AckResponse): void {
    // A member that has refused some of the records does not acknowledge the request. That is not misbehaviour.
    if (response.refused > 0) {
      this.askAgain(id, response);
      return;
    }

    const reason = 'bad_acknowledgement';
    this.#dependencies.step.emit({ type: 'refused', peer: id, lung, what: 'message', reason });
    this.failedToAcknowledge(id);
  }

  /** Computes how long a write with this time limit waits for acknowledgements of the gossip before direct requests. */
  #computeGossipAckWaitMs(timeoutMs: number): number {
    const { step, passive } = this.#dependencies;
    const halfTimeoutMs = timeoutMs / 2;

    // In a small cluster, overload lengthens the usual wait, but not beyond half of the time limit.
    if (!passive.isThere()) {
      const maxWaitMs = Math.max(ACK_PATIENCE_MS, halfTimeoutMs);
      return Math.min(step.scaledMs(ACK_PATIENCE_MS), maxWaitMs);
    }

    if (!this.#canGossip(null)) return 0;
    return Math.min(step.scaledMs(this.#options.relayPatienceMs), halfTimeoutMs);
  }

  /**
   * Starts the write's collection of signatures with this node's own signature. Signing before the flush is safe,
   * because the reply is sent only once the records are durable.
   *
   * @returns The collection, or null if the client did not request signatures or nothing was written.
   */
  #signOwnAcknowledgement(write: WaitingWrite): Signatures | null {
    const { records } = write.result;
    if (write.acks?.withSignatures !== true || records.length === 0) return null;

    const { self, acknowledge } = this.#dependencies;
    const recordIds = records.map(({ id }) => id);
    const refusedCount = 0;
    return new Signatures().add(self, recordIds, acknowledge(records, refusedCount));
  }

  /** Returns whether the signature is valid. A valid signature is saved for the clients that requested signatures. */
  #verifyAndCollectSignature(member: NodeId, records: readonly Named[], signature: Uint8Array): boolean {
    const isValid = isAcknowledgement(signature, member, records);
    if (isValid) this.#acks.keep(member, records, signature);
    return isValid;
  }

  #replyToCompletedWrites(completedWrites: readonly Done[]): void {
    for (const { request, waiting } of completedWrites) {
      this.#dependencies.step.setTimer(`acks:${request}`, null);

      const ackCount = waiting.have.size;
      always(ackCount >= waiting.need, 'a write succeeds only when enough members have it');
      const acknowledgements = waiting.signatures?.of(waiting.have);
      this.#replyWithSuccess(request, waiting.written, ackCount, acknowledgements);
    }
  }

  /** @param acknowledgements The members' signatures, or undefined if the client did not request them. */
  #replyWithSuccess(
    request: number,
    written: readonly Written[],
    ackCount: number,
    acknowledgements: readonly Acknowledgement[] | undefined,
  ): void {
    const success = { ok: true, written, acks: ackCount } as const;
    const outcome = acknowledgements === undefined ? success : { ...success, acknowledgements };
    this.#dependencies.step.output({ type: 'reply', request, outcome });
  }
}
