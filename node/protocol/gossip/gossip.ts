/**
 * Sends new records to the other members, and replies to a client's write once enough members have acknowledged it. An
 * acknowledgement is a member's signed statement that records are on its disk.
 *
 * This is the main file of the folder, and the protocol core (core.ts) calls it. A node has two transports, called
 * lungs. Records normally travel by gossip over the P2P lung. They are pushed over the HTTP lung to the members that
 * gossip does not reach, or whose response to gossip is overdue. Whatever is lost here is delivered later by
 * anti-entropy, in which two nodes compare their states and repair the difference. The other files of the folder do the
 * individual jobs:
 *
 *   gossip-batcher.ts   Collects records into batches for gossip. batch.ts encodes the messages.
 *   pushes.ts           Queues the pushes for each member.
 *   hedger.ts           Decides when a member's response to gossip is overdue, so that HTTP must carry a copy.
 *   announcements.ts    Passes on, by gossip, the records that this node got from anti-entropy.
 *   acks.ts             Counts the acknowledgements of each write.
 *   ack-requests.ts     Queues direct requests for the acknowledgements that are missing.
 *   relays.ts           Forwards acknowledgements in a large cluster, in which most members have no link to the author.
 */
import { always, sometimes } from '../assertions.ts';
import type { AckRequirement, AckShortfall, WriteOutcome } from '../inputs-effects.ts';
import type { RecordOrigin, LungName, SyncMode } from '../events.ts';
import type { NodeId } from '../ids.ts';
import { isValidAcknowledgement, type AcknowledgementSigner } from '../state/acknowledgement.ts';
import type { SignedRecord } from '../state/record.ts';
import type { WriteEntryResult } from '../state/write.ts';
import type { Step } from '../step.ts';
import type { AckRequestLimits } from './ack-requests.ts';
import { AnnouncementQueue } from './announcements.ts';
import {
  AckTracker,
  type CompletedWrite,
  type RecordReference,
  type WriteAwaitingAcks,
  type ZoneCounter,
} from './acks.ts';
import {
  FIRST_RECEIPT_NUMBER,
  type AwaitedBatch,
  type BatchAcknowledgement,
  type RelayedAcks,
} from './batch.ts';
import { Hedger } from './hedger.ts';
import { RECENT_DELIVERY_WINDOW_MS, type GossipQueueOptions, type GossipOptions } from './options.ts';
import { PushQueues } from './pushes.ts';
import { AckRelay } from './relays.ts';
import { GossipBatcher } from './gossip-batcher.ts';
import { SignatureCollection } from './signatures.ts';

interface ModeState {
  /** The lung that currently carries data. */
  readonly mode: SyncMode;
}

export interface GossipDependencies {
  /** Supplies the current time, and collects the effects (messages, timers and events) that the core will perform. */
  readonly step: Step;
  readonly self: NodeId;
  readonly rng: () => number;
  /** Lists the peers that this node is in contact with, in the order of first contact. */
  readonly listPeerIds: () => Iterable<NodeId>;
  /** Returns whether this member's acknowledgements count towards write quorums. */
  readonly isCountedMember: (id: NodeId) => boolean;
  /** Lists the members that the failure detector has not given up, including this node. */
  readonly listPossibleResponders: () => readonly NodeId[];
  /** Is called when a write has all the acknowledgements that it waited for. */
  readonly onAcknowledged: (records: readonly SignedRecord[], ackCount: number) => void;
  readonly countZones: ZoneCounter;
  /** A node of a large cluster stays in contact with only a few members. The other members are called passive. */
  readonly partialView: {
    isLargeCluster(): boolean;
    isPassive(id: NodeId): boolean;
    /** Counts all members that count towards write quorums, excluding this node. */
    countMembers(): number;
    /** Lists the passive members that are presumed to be up, and whose URL is known. */
    listAvailablePassiveMembers(): readonly NodeId[];
    /** Makes the member one of the peers that this node is in contact with, for a few seconds. */
    openTemporaryContact(id: NodeId): void;
  };
  /** Reports which lung reaches which peer. The methods are documented in contact/reachability.ts. */
  readonly reachability: {
    mayUse(lung: LungName): boolean;
    hasHealthyP2pLink(id: NodeId): boolean;
    isServedByHttp(id: NodeId): boolean;
    hasUsableHttpLink(id: NodeId): boolean;
    chooseLung(id: NodeId): LungName | null;
    canGossipToOthers(excludedPeer: NodeId | null): boolean;
  };
  /** Returns the round-trip time of the peer's P2P link, or 0 if none has been measured. */
  readonly getP2pRttMs: (id: NodeId) => number;
  /** Sends requests to peers. */
  readonly exchanges: {
    /** Sends records to the peer, either as a push or as a request for an acknowledgement. */
    sendRecords(id: NodeId, lung: LungName, records: readonly SignedRecord[], purpose: 'push' | 'ack'): void;
    /** Returns the limits on the records in one request to the peer. */
    getDeliveryLimits(id: NodeId, lung: LungName): AckRequestLimits;
  };
  /** Stops waiting for the response to the request for an acknowledgement that is in flight to the peer. */
  readonly abandonAckRequest: (id: NodeId) => void;
  readonly signAcknowledgement: AcknowledgementSigner;
  /** Returns whether some member may lack this record, according to the state that the member last reported. */
  readonly mayBeMissingElsewhere: (record: SignedRecord) => boolean;
  readonly getModeState: () => ModeState;
  /** Makes the core run its next tick (its periodic checks and background work) soon. */
  readonly requestTick: () => void;
}

/** A client's write that has been applied to the local state, and has not been replied to yet. */
export interface AppliedWrite {
  /** The number of the client's request. */
  readonly request: number;
  /** The number of members that must have the write, including this node. */
  readonly requiredAcks: number;
  /** Why the write cannot get those acknowledgements and does not wait for them, or null if it does. */
  readonly shortfall: AckShortfall | null;
  /** The acknowledgements that the client requested, or null if it requested none. */
  readonly acks: AckRequirement | null;
  readonly result: {
    readonly written: readonly WriteEntryResult[];
    readonly records: readonly SignedRecord[];
  };
}

/** A batch of records that has arrived by gossip. */
interface ReceivedBatch {
  /** The peer that sent or forwarded the batch. */
  readonly peer: NodeId;
  readonly records: readonly SignedRecord[];
  /** Set if the batch's author waits for acknowledgements. It names the author (`by`) and the batch's `number`. */
  readonly awaited?: AwaitedBatch | null;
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
  readonly #dependencies: GossipDependencies;
  readonly #options: GossipOptions;
  readonly #batcher: GossipBatcher;
  readonly #announcements: AnnouncementQueue;
  readonly #pushes: PushQueues;
  readonly #acks: AckTracker;
  readonly #relays: AckRelay;
  readonly #hedger: Hedger;
  /**
   * The members whose latest direct request for an acknowledgement has failed over HTTP, and that have not responded to
   * gossip since. If the failure were remembered for longer, the next hedge would use the lung that has just failed.
   */
  readonly #membersWithHttpFailure = new Set<NodeId>();
  /** The members whose latest response was a refusal to store records. */
  readonly #refusingMembers = new Set<NodeId>();
  #nextReceiptNumber: number;
  /** When this node last published a batch to which members respond, in ms on the monotonic clock. */
  #lastNumberedBatchAt = Number.NEGATIVE_INFINITY;
  /** What was sent over HTTP since the last tick, although the mode was P2P. */
  #hedgedTraffic = { recordCount: 0, members: new Set<NodeId>() };
  /** When a new record last arrived by gossip or by a push, in ms on the monotonic clock. */
  #lastDeliveryAt = Number.NEGATIVE_INFINITY;

  constructor(dependencies: GossipDependencies, options: GossipOptions & GossipQueueOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
    this.#batcher = new GossipBatcher(options.gossipBatches);
    this.#announcements = new AnnouncementQueue(options.announcements, dependencies.rng);
    this.#pushes = new PushQueues(dependencies.step, options.pushes);

    const randomBatchNumber = Math.floor(dependencies.rng() * FIRST_BATCH_NUMBER_LIMIT);
    this.#acks = new AckTracker(randomBatchNumber, dependencies.countZones, (id, records) =>
      this.#pushUnsentRecords(id, records),
    );
    this.#nextReceiptNumber = FIRST_RECEIPT_NUMBER + randomBatchNumber;
    this.#relays = new AckRelay(options.relayBatchingMs);
    this.#hedger = new Hedger(
      {
        step: dependencies.step,
        isServedByGossip: (id) => this.#isServedByGossip(id),
        getRttMs: dependencies.getP2pRttMs,
        isClusterBusy: () => this.#batcher.pauseMs > 0,
      },
      options.hedges,
    );
  }

  /** Drops the queued pushes and requests for this peer. */
  forget(id: NodeId): void {
    this.#pushes.drop(id);
    this.#acks.forget(id);
    this.#hedger.forget(id);
    this.#membersWithHttpFailure.delete(id);
    this.#refusingMembers.delete(id);
  }

  /** Whether no write is waiting for acknowledgements. */
  get isIdle(): boolean {
    return this.#acks.isIdle;
  }

  /** Whether a new record has recently arrived by gossip or by a push. */
  get isReceivingRecordsWithoutPolling(): boolean {
    return this.#dependencies.step.now - this.#lastDeliveryAt < RECENT_DELIVERY_WINDOW_MS;
  }

  /** Resets `isReceivingRecordsWithoutPolling`, because the affected peer may be the one that delivered the records. */
  handlePeerHealthChange(): void {
    this.#lastDeliveryAt = Number.NEGATIVE_INFINITY;
  }

  // ── Sending records ────────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Passes on records that are new on this node. Only local writes are also pushed over HTTP. A member that gossip does
   * not reach gets all other records by polling.
   *
   * @param sender The peer that sent the records, or null for local writes.
   */
  spread(records: readonly SignedRecord[], origin: RecordOrigin, sender: NodeId | null): void {
    const { now } = this.#dependencies.step;

    switch (origin) {
      case 'write':
        this.#sendLocalWrites(records);
        break;
      case 'push':
        this.#lastDeliveryAt = now;
        this.#pushes.addToWriteRate(records.length);
        this.#passOnPushedRecords(records, sender);
        break;
      case 'gossip':
        // The P2P lung forwards gossip messages by itself.
        this.#lastDeliveryAt = now;
        break;
      case 'sync':
        // The records come from anti-entropy.
        this.announce(records, sender);
        break;
    }
  }

  /**
   * Queues records that came from anti-entropy, so that they are gossiped after a random delay. A large set of records
   * is not gossiped, because the other members fetch it by their own anti-entropy.
   */
  announce(newRecords: readonly SignedRecord[], sender: NodeId | null): void {
    const { step, partialView } = this.#dependencies;

    // In a large cluster, a node announces only the records that it got directly from their author. Otherwise every
    // member that fetches a record would gossip that record to all other members.
    const records = partialView.isLargeCluster()
      ? newRecords.filter((record) => record.dot.author === sender)
      : newRecords;
    if (records.length === 0 || records.length > this.#options.maxAnnouncedRecords) return;
    if (!this.#canGossip(sender)) return;

    this.#announcements.enqueue(records, step.now);
    this.sendDueMessages();
  }

  /** Notes records that have arrived by gossip. They need no announcement, and they count towards the write rate. */
  noteGossipedRecords(records: readonly SignedRecord[]): void {
    this.#announcements.removeGossipedRecords(records);
    this.#batcher.addToWriteRate(records.length, this.#dependencies.step.now);
  }

  /**
   * Sends the gossip, forwarded acknowledgements, hedges and pushes that are due, and sets a timer for the remainder.
   */
  sendDueMessages(): void {
    const { step } = this.#dependencies;

    const timeUntilNextBatchMs = this.#publishDueBatch();
    this.#forwardDueAcks();
    this.#sendDueHedges();
    this.#sendDuePushes();

    const timeUntilNextMessageMs = Math.min(
      timeUntilNextBatchMs,
      this.#hedger.timeUntilDueMs,
      this.#pushes.timeUntilDueMs,
      this.#announcements.getTimeUntilDueMs(step.now),
      this.#relays.getTimeUntilDueMs(step.now),
    );
    if (timeUntilNextMessageMs < Infinity) step.setTimer('gossip', timeUntilNextMessageMs);
  }

  /** Ends the push that was in flight to this peer, and sends the next push if one is due. */
  handlePushResponse(id: NodeId): void {
    this.#pushes.handleResponse(id);
    this.#hedger.handleDirectResponse(id);
    this.sendDueMessages();
  }

  /** Drops the queued pushes to this peer, because a push has failed or gossip reaches the peer again. */
  stopPushing(id: NodeId): void {
    this.#pushes.drop(id);
  }

  /** Notes new records that are sent to a member directly. If HTTP carries them in the mode P2P, they are reported. */
  countIfHedged(id: NodeId, lung: LungName, records: readonly SignedRecord[]): void {
    const { getModeState, requestTick } = this.#dependencies;
    if (lung !== 'http' || getModeState().mode !== 'P2P' || records.length === 0) return;

    // The next tick reports these records in an event.
    requestTick();
    this.#hedgedTraffic.recordCount += records.length;
    this.#hedgedTraffic.members.add(id);
  }

  /** Reports the records that were sent over HTTP in the mode P2P since the previous call. */
  emitHedgedEvent(): void {
    const { recordCount, members } = this.#hedgedTraffic;
    if (recordCount === 0) return;

    this.#dependencies.step.emit({ type: 'hedged', records: recordCount, members: members.size });
    this.#hedgedTraffic = { recordCount: 0, members: new Set() };
  }

  /** Returns whether gossip alone is expected to deliver this node's writes to the peer. */
  #isServedByGossip(id: NodeId): boolean {
    const { reachability } = this.#dependencies;
    return reachability.hasHealthyP2pLink(id) && !reachability.isServedByHttp(id);
  }

  #canUseHttp(id: NodeId): boolean {
    const { reachability } = this.#dependencies;
    return reachability.mayUse('http') && reachability.hasUsableHttpLink(id);
  }

  /** Returns whether gossip would reach any peer other than `excludedPeer`. If that is null, no peer is excluded. */
  #canGossip(excludedPeer: NodeId | null): boolean {
    const { reachability } = this.#dependencies;
    return reachability.mayUse('p2p') && reachability.canGossipToOthers(excludedPeer);
  }

  #sendByGossip(records: readonly SignedRecord[], sender: NodeId | null): void {
    if (!this.#canGossip(sender)) return;

    this.#batcher.enqueue(records, this.#dependencies.step.now);
    this.sendDueMessages();
  }

  /** Gossips pushed records. Like records from anti-entropy, they are gossiped only if they are few. */
  #passOnPushedRecords(records: readonly SignedRecord[], sender: NodeId | null): void {
    // A push from a member with a healthy P2P link is a hedge. That member has gossiped the records itself, so an
    // announcement is enough, which is dropped if that gossip arrives first.
    const isHedge = sender !== null && this.#isServedByGossip(sender);
    if (isHedge) this.announce(records, sender);
    else if (records.length <= this.#options.maxAnnouncedRecords) this.#sendByGossip(records, sender);
  }

  /** Gossips the records, sends the due requests for acknowledgements, and queues the pushes. */
  #sendLocalWrites(records: readonly SignedRecord[]): void {
    const unawaitedRecords = records.filter((record) => !this.#acks.isAwaitedAndUnpublished(record));
    this.#pushes.addToWriteRate(records.length);
    this.#sendByGossip(records, null);

    let targetCount = 0;
    for (const id of this.#dependencies.listPeerIds()) {
      this.#sendAckRequest(id);
      if (targetCount >= this.#options.maxPushFanout || !this.#needsPushes(id)) continue;

      // The requests for acknowledgements deliver the records that a write waits for.
      this.#queuePush(id, this.#needsDirectRequests(id) ? unawaitedRecords : records);
      targetCount += 1;
    }

    if (targetCount > 0) this.sendDueMessages();
  }

  #needsPushes(id: NodeId): boolean {
    const { reachability } = this.#dependencies;
    return reachability.isServedByHttp(id) && reachability.hasUsableHttpLink(id);
  }

  /** Pushes the records of writes that have finished before a request for an acknowledgement could carry them. */
  #pushUnsentRecords(id: NodeId, records: readonly SignedRecord[]): void {
    if (!this.#needsPushes(id)) return;

    this.#queuePush(id, records);
    this.#dependencies.step.setTimer('gossip', 0);
  }

  /** Sends each member whose response is overdue the records that the member has not confirmed. */
  #sendDueHedges(): void {
    for (const { member, records } of this.#hedger.takeDueHedges()) {
      if (this.#dependencies.isCountedMember(member)) this.#acks.queueRequestsForRecords(member, records);

      const recordsInAckRequest = new Set(this.#sendAckRequest(member));
      const recordsToPush = records.filter((record) => !recordsInAckRequest.has(record));
      if (this.#canUseHttp(member)) this.#queuePush(member, recordsToPush);
    }
  }

  #queuePush(id: NodeId, records: readonly SignedRecord[]): void {
    if (records.length === 0) return;

    const { canPush } = this.#dependencies.exchanges.getDeliveryLimits(id, 'http');
    this.#pushes.enqueue(id, records.filter(canPush));
  }

  /** Publishes a batch if one is due. Returns the time until the next batch, or Infinity if no records are queued. */
  #publishDueBatch(): number {
    const { step, reachability, mayBeMissingElsewhere } = this.#dependencies;

    if (this.#announcements.getTimeUntilDueMs(step.now) === 0) {
      const recordsToAnnounce = this.#announcements.drain().filter(mayBeMissingElsewhere);
      this.#batcher.enqueue(recordsToAnnounce, step.now);
    }
    if (!reachability.mayUse('p2p')) this.#batcher.clear();
    if (this.#acks.needsImmediateBatch) this.#batcher.skipPause();

    // `health.multiplier` measures how overloaded this node is.
    const { batch, timeUntilNextBatchMs } = this.#batcher.takeDueBatch(step.now, step.health.multiplier);
    if (batch !== null) this.#publish(batch);
    return timeUntilNextBatchMs ?? Infinity;
  }

  /** Publishes a batch, and starts to wait for the members' responses to this node's own records. */
  #publish(batch: readonly SignedRecord[]): void {
    const { step, self, partialView, listPeerIds } = this.#dependencies;
    const { maxPushFanout } = this.#options;
    const ownRecords = batch.filter((record) => record.dot.author === self);
    // Every member responds to a request for receipts, which only a small cluster with spare capacity can afford.
    const isSmallCluster = !partialView.isLargeCluster() && partialView.countMembers() <= maxPushFanout;
    const usesReceipts = ownRecords.length > 0 && isSmallCluster && !this.#batcher.isSaturated(step.now);

    const batchNumber = this.#acks.registerBatch(batch) ?? (usesReceipts ? this.#takeReceiptNumber() : null);
    const awaited = batchNumber === null ? null : { by: self, number: batchNumber };
    step.addEffect({ type: 'publish', records: batch, awaited });
    if (batchNumber !== null) this.#lastNumberedBatchAt = step.now;
    else if (!usesReceipts) return;

    const receivers = [...listPeerIds()].filter((id) => this.#isServedByGossip(id));
    for (const id of receivers.slice(0, maxPushFanout)) this.#hedger.trackBatch(id, batchNumber, ownRecords);
  }

  /** Returns the number for a batch that requests receipts, or null if members have only just had to respond. */
  #takeReceiptNumber(): number | null {
    const { receiptIntervalMs, batchesPerReceipt } = this.#options;
    const intervalMs = Math.max(receiptIntervalMs, batchesPerReceipt * this.#batcher.pauseMs);
    const timeSinceNumberedBatchMs = this.#dependencies.step.now - this.#lastNumberedBatchAt;
    if (timeSinceNumberedBatchMs < intervalMs) return null;

    this.#nextReceiptNumber += 1;
    return this.#nextReceiptNumber;
  }

  #forwardDueAcks(): void {
    const { step, reachability } = this.#dependencies;
    if (this.#relays.getTimeUntilDueMs(step.now) > 0) return;

    for (const { by: author, number: batchNumber, previousHop, signatures } of this.#relays.drain()) {
      // Without a link to the author, the signatures go back to the peer from which the batch came.
      const nextHop = reachability.hasHealthyP2pLink(author) ? author : previousHop;
      step.addEffect({ type: 'relay', peer: nextHop, by: author, number: batchNumber, signatures });
    }
  }

  #sendDuePushes(): void {
    const { exchanges } = this.#dependencies;
    const duePushes = this.#pushes.takeDuePushes(
      (id) => exchanges.getDeliveryLimits(id, 'http').maxPushBytes,
    );
    for (const [id, records] of duePushes) this.#sendDirectly(id, 'http', records, 'push');
  }

  #sendDirectly(id: NodeId, lung: LungName, records: readonly SignedRecord[], purpose: 'push' | 'ack'): void {
    this.countIfHedged(id, lung, records);
    this.#dependencies.exchanges.sendRecords(id, lung, records, purpose);
  }

  // ── Acknowledging the writes of other nodes ────────────────────────────────────────────────────────────────────────

  /**
   * Acknowledges a batch, or sends a receipt for it, if its author waits for that.
   *
   * @param mergeOutcome Contains the number of the batch's records that this node has refused.
   */
  acknowledgeBatch(batch: ReceivedBatch, mergeOutcome: { readonly refused: number }): void {
    const { step, self, reachability, partialView, signAcknowledgement } = this.#dependencies;
    const { peer, records, awaited = null } = batch;
    if (awaited === null || awaited.by === self || records.length === 0) return;

    if (awaited.number >= FIRST_RECEIPT_NUMBER) {
      step.addEffect({ type: 'send-receipt', peer: awaited.by, number: awaited.number });
      return;
    }

    if (partialView.isLargeCluster()) {
      this.#relays.recordBatchSender(awaited, peer, step.now);
      this.sendDueMessages();
    }

    // A partly refused batch is not acknowledged. The author finds out by direct requests which writes were accepted.
    const refusedCount = mergeOutcome.refused;
    if (refusedCount > 0) return;

    const signature = signAcknowledgement(records, refusedCount);
    const { by: author, number: batchNumber } = awaited;
    const mustBeForwarded = partialView.isLargeCluster() && !reachability.hasHealthyP2pLink(author);
    // This node's own signature is queued for forwarding as if another node had relayed it.
    if (mustBeForwarded) {
      this.handleRelayedAcks({
        peer: self,
        by: author,
        number: batchNumber,
        signatures: [{ member: self, signature }],
      });
    } else {
      step.addEffect({ type: 'acknowledge', peer: author, number: batchNumber, signature });
    }
  }

  /** Counts forwarded acknowledgements if this node is the author of their batch, and forwards them otherwise. */
  handleRelayedAcks(message: RelayedAcks & { readonly peer: NodeId }): void {
    const { step, self, partialView } = this.#dependencies;

    if (message.by === self) {
      this.#countRelayedAcks(message.peer, message.number, message.signatures);
    } else if (partialView.isLargeCluster()) {
      this.#relays.enqueue(message.peer, message, partialView.countMembers(), step.now);
    }
    this.sendDueMessages();
  }

  // ── Collecting acknowledgements for this node's writes ─────────────────────────────────────────────────────────────

  /**
   * Starts waiting for the acknowledgements of a write. The client gets its reply once enough members have the write,
   * or when the time limit has passed. This must be called before `spread`, so that the gossip with the write's records
   * requests acknowledgements.
   */
  startWaitingForAcks(write: AppliedWrite): void {
    const { step, self, listPeerIds } = this.#dependencies;
    const { request, requiredAcks, result } = write;
    const timeoutMs = write.acks?.timeoutMs ?? 0;

    const requirements = {
      requiredAcks,
      requiredZones: write.acks?.zones ?? 0,
      acceptsFewer: write.acks?.acceptsFewer ?? false,
      written: result.written,
      records: result.records,
      signatures: this.#signOwnAcknowledgement(write),
    };
    this.#acks.addWrite(request, requirements, self, step.now + this.#computeMaxGossipWaitMs(timeoutMs));
    step.setTimer(`acks:${request}`, timeoutMs);

    // A member refuses gossip silently. If the write depends on such members, a direct request finds that out at once.
    const dependsOnRefusingMembers =
      this.#refusingMembers.size > 0 && !this.mayReachMembers(requiredAcks + this.#refusingMembers.size);
    for (const id of listPeerIds()) {
      const isInDoubt = dependsOnRefusingMembers && this.#refusingMembers.has(id);
      if (isInDoubt || this.#needsDirectRequests(id)) this.#acks.queueRequest(id, request);
    }
  }

  /** Returns whether this many members, including this node, may respond to a write. */
  mayReachMembers(memberCount: number): boolean {
    return memberCount <= 1 || this.#dependencies.listPossibleResponders().length >= memberCount;
  }

  /** Replies to a write that needs no acknowledgement from another member, or that cannot get enough of them. */
  replyWithoutWaiting(write: AppliedWrite): void {
    const { request, result, shortfall } = write;
    const acknowledgedBy = new Set([this.#dependencies.self]);
    const signatures = this.#signOwnAcknowledgement(write);
    this.#replyWithSuccess(request, { written: result.written, acknowledgedBy, signatures }, shortfall);
  }

  /** Replies to the writes that accept fewer acknowledgements, and for which too few members are left to respond. */
  endHopelessWrites(): void {
    if (this.#acks.isIdle) return;

    const { step, listPossibleResponders } = this.#dependencies;
    for (const request of this.#acks.listHopelessWrites(listPossibleResponders())) {
      const write = this.#acks.expire(request);
      if (write === null) continue;

      sometimes(true, 'a waiting write finds that it reaches no majority');
      step.setTimer(`acks:${request}`, null);
      this.#replyWithSuccess(request, write, { need: write.requiredAcks, reason: 'members' });
    }
  }

  /** Handles a member's receipt or acknowledgement for a batch that this node has published. */
  handleBatchAck(id: NodeId, { number: batchNumber, signature }: BatchAcknowledgement): void {
    this.#hedger.handleResponse(id, batchNumber);
    this.#membersWithHttpFailure.delete(id);
    if (batchNumber < FIRST_RECEIPT_NUMBER) this.#refusingMembers.delete(id);
    if (!this.#dependencies.isCountedMember(id)) return;
    const records = this.#acks.findRecordsToAcknowledge(id, batchNumber);
    if (records === null) return;

    // An invalid signature is not reported as misbehaviour, because the member may be innocent. A malicious node may
    // have sent it different records under the same batch number.
    const isSignatureValid = this.#verifyAndCollectSignature(id, records, signature);
    const completedWrites = this.#acks.handleBatchAck(id, batchNumber, isSignatureValid);
    this.#replyToCompletedWrites(completedWrites);
    this.sendDueMessages();
  }

  /** In a large cluster, queues direct requests to passive members for writes whose acknowledgements are overdue. */
  requestAcksFromPassiveMembers(): void {
    const { step, rng, partialView } = this.#dependencies;
    if (!partialView.isLargeCluster()) return;
    const overdueWrites = this.#acks.collectOverdueWrites(step.now);
    if (overdueWrites.length === 0) return;

    // The list is rotated to a random start, so that the requests do not always go to the same members.
    const availableMembers = partialView.listAvailablePassiveMembers();
    const startIndex = Math.floor(rng() * availableMembers.length);
    const rotatedMembers = [...availableMembers.slice(startIndex), ...availableMembers.slice(0, startIndex)];

    for (const [request, write] of overdueWrites) {
      const candidates = rotatedMembers.filter(
        (id) => !write.acknowledgedBy.has(id) && !write.requestedMembers.has(id),
      );
      const missingAckCount = write.requiredAcks - write.acknowledgedBy.size;
      // A write that must span several zones needs members in particular places, so all candidates get a request.
      const targets =
        write.requiredZones > 0
          ? candidates
          : candidates.slice(0, REQUESTS_PER_MISSING_ACK * missingAckCount);

      for (const id of targets) {
        partialView.openTemporaryContact(id);
        this.#acks.queueRequest(id, request);
      }
    }
  }

  /** Requests the member's acknowledgements that gossip is no longer expected to bring. This runs in every tick. */
  requestMissingAcks(id: NodeId): void {
    const { step, isCountedMember } = this.#dependencies;
    if (!isCountedMember(id)) return;

    this.#acks.queueMissingRequests(id, this.#needsDirectRequests(id) ? Infinity : step.now);
    this.#sendAckRequest(id);
  }

  /**
   * Handles the member's response to a direct request for an acknowledgement.
   *
   * @param response The response, or null if the member rejected the request as a whole.
   */
  handleAckResponse(id: NodeId, lung: LungName, response: AckResponse | null): void {
    if (response === null) {
      this.handleAckRequestFailure(id, lung);
      return;
    }
    this.#membersWithHttpFailure.delete(id);
    // `sometimes` only marks a case that the tests should reach, for a coverage report. `always` asserts an invariant.
    sometimes(response.refused > 0, 'a member refuses a record that a write waits for');

    // If no write needs the acknowledgement any more, its signature need not be verified.
    const recordsToVerify = this.#acks.directRequests.findRecordsNeedingAck(id);
    const isAcknowledged =
      recordsToVerify === null
        ? response.refused === 0
        : this.#verifyAndCollectSignature(id, recordsToVerify, response.acknowledgement);

    // mutation point: check-acknowledgement
    if (!isAcknowledged) {
      this.#handleMissingAcknowledgement(id, lung, response);
      return;
    }

    this.#refusingMembers.delete(id);
    const completedWrites = this.#acks.handleRequestSuccess(id);
    this.#replyToCompletedWrites(completedWrites);
    this.#hedger.handleDirectResponse(id);
    this.sendDueMessages();
    this.#sendAckRequest(id);
  }

  /** Handles a failed direct request. Later ticks repeat it, over whichever lung is best, until the write times out. */
  handleAckRequestFailure(id: NodeId, lung: LungName): void {
    this.#noteFailedLung(id, lung);
    this.#acks.directRequests.handleFailure(id, this.#dependencies.step.now, 'unanswered');
  }

  /** Repeats the direct request that is in flight, because the failure detector no longer trusts its lung. */
  repeatAckRequest(id: NodeId, failingLung: LungName): void {
    this.#noteFailedLung(id, failingLung);
    this.#acks.directRequests.handleFailure(id, this.#dependencies.step.now, 'abandoned');
    this.#sendAckRequest(id);
  }

  /** Replies to a write whose time limit has passed, unless the write has already succeeded. */
  handleWriteTimeout(request: number): void {
    const { step, countZones } = this.#dependencies;
    const write = this.#acks.expire(request);
    if (write === null) return;

    const ackCount = write.acknowledgedBy.size;
    const requiresZones = write.requiredZones > 0;
    always(
      ackCount < write.requiredAcks || requiresZones,
      'a write that enough members have does not time out',
    );
    sometimes(ackCount > 1, 'a write times out although another member has it');

    if (write.acceptsFewer) {
      this.#replyWithSuccess(request, write, { need: write.requiredAcks, reason: 'timeout' });
      return;
    }

    const failure = { ok: false, reason: 'acks', acks: ackCount, need: write.requiredAcks } as const;
    const outcome = requiresZones
      ? { ...failure, zones: { have: countZones(write.acknowledgedBy), need: write.requiredZones } }
      : failure;
    step.addEffect({ type: 'reply', request, outcome });
  }

  /**
   * Returns whether the member gets a direct request for each write at once, because HTTP carries its data. Passive
   * members do not, because other nodes forward the gossip to them. A request would also prolong the contact with them.
   */
  #needsDirectRequests(id: NodeId): boolean {
    const { partialView, isCountedMember } = this.#dependencies;
    return isCountedMember(id) && !this.#isServedByGossip(id) && !partialView.isPassive(id);
  }

  /**
   * Sends the member the next direct request for an acknowledgement, if one is due. The request carries the records.
   *
   * @returns The records that were sent, or null if no request was sent.
   */
  #sendAckRequest(id: NodeId): readonly SignedRecord[] | null {
    const { step, reachability, exchanges, isCountedMember } = this.#dependencies;
    const { directRequests } = this.#acks;
    if (!directRequests.hasQueuedRecords(id) || !isCountedMember(id)) return null;

    // A direct request is needed because gossip has brought no acknowledgement, so it prefers the other lung.
    const prefersHttp = this.#canUseHttp(id) && !this.#membersWithHttpFailure.has(id);
    const lung = prefersHttp ? 'http' : reachability.chooseLung(id);
    if (lung === null) return null;

    if (directRequests.isBlockedByObsoleteRequest(id, step.now)) {
      this.#dependencies.abandonAckRequest(id);
      directRequests.handleFailure(id, step.now, 'abandoned');
    }

    const records = directRequests.startNextRequest(id, step.now, exchanges.getDeliveryLimits(id, lung));
    if (records !== null) this.#sendDirectly(id, lung, records, 'ack');
    return records;
  }

  #noteFailedLung(id: NodeId, lung: LungName): void {
    if (lung === 'http') this.#membersWithHttpFailure.add(id);
    else this.#membersWithHttpFailure.delete(id);
  }

  /**
   * Verifies and counts the signatures that another node (the relay) has forwarded. A relay that forwards invalid
   * signatures is no longer trusted for this batch.
   */
  #countRelayedAcks(relay: NodeId, batchNumber: number, signatures: RelayedAcks['signatures']): void {
    for (const { member, signature } of signatures) {
      if (!this.#acks.isRelayTrusted(relay, batchNumber)) return;
      if (!this.#dependencies.isCountedMember(member)) continue;

      const records = this.#acks.findRecordsToAcknowledge(member, batchNumber);
      if (records === null) continue;

      const isSignatureValid = this.#verifyAndCollectSignature(member, records, signature);
      if (isSignatureValid) {
        const completedWrites = this.#acks.handleBatchAck(member, batchNumber, isSignatureValid);
        this.#replyToCompletedWrites(completedWrites);
      } else {
        this.#acks.recordBadRelay(relay, batchNumber);
      }
    }
  }

  #handleMissingAcknowledgement(id: NodeId, lung: LungName, response: AckResponse): void {
    // A member that has refused some of the records does not acknowledge the request. That is not misbehaviour.
    if (response.refused > 0) {
      this.#refusingMembers.add(id);
      this.#acks.handleRequestRefusal(id, this.#dependencies.step.now, response.refused);
      this.endHopelessWrites();
      this.#sendAckRequest(id);
      return;
    }

    const reason = 'bad_acknowledgement';
    this.#dependencies.step.emit({ type: 'refused', peer: id, lung, what: 'message', reason });
    this.handleAckRequestFailure(id, lung);
  }

  /**
   * Computes how long a write relies on gossip if it is not hedged. After that, all members get direct requests, so
   * that a lost acknowledgement does not fail the write while the budget for hedges is exhausted.
   *
   * @param timeoutMs The time limit of the write.
   */
  #computeMaxGossipWaitMs(timeoutMs: number): number {
    const { step, partialView } = this.#dependencies;
    const halfTimeoutMs = timeoutMs / 2;
    if (!partialView.isLargeCluster()) return halfTimeoutMs;

    // In a large cluster, most members have no link over which to hedge, and their acknowledgements are relayed.
    // Without gossip, none can arrive.
    if (!this.#canGossip(null)) return 0;
    return Math.min(step.scaleByLoad(this.#options.relayedAckWaitMs), halfTimeoutMs);
  }

  /**
   * Starts the write's collection of signatures with this node's own signature. The records are not on disk yet. That
   * is safe, because the reply is sent only after they are.
   *
   * @returns The collection, or null if the client did not request signatures or nothing was written.
   */
  #signOwnAcknowledgement(write: AppliedWrite): SignatureCollection | null {
    const { records } = write.result;
    if (write.acks?.withSignatures !== true || records.length === 0) return null;

    const { self, signAcknowledgement } = this.#dependencies;
    const recordIds = records.map(({ id }) => id);
    const refusedCount = 0;
    return new SignatureCollection().add(self, recordIds, signAcknowledgement(records, refusedCount));
  }

  /** Returns whether the signature is valid. A valid signature is saved for the clients that requested signatures. */
  #verifyAndCollectSignature(
    member: NodeId,
    records: readonly RecordReference[],
    signature: Uint8Array,
  ): boolean {
    const isValid = isValidAcknowledgement(signature, member, records);
    if (isValid) this.#acks.collectSignature(member, records, signature);
    return isValid;
  }

  #replyToCompletedWrites(completedWrites: readonly CompletedWrite[]): void {
    for (const { request, write } of completedWrites) {
      this.#dependencies.step.setTimer(`acks:${request}`, null);

      const ackCount = write.acknowledgedBy.size;
      always(ackCount >= write.requiredAcks, 'a write succeeds only when enough members have it');
      this.#dependencies.onAcknowledged(write.records, ackCount);
      this.#replyWithSuccess(request, write, null);
    }
  }

  #replyWithSuccess(
    request: number,
    {
      written,
      acknowledgedBy,
      signatures,
    }: Pick<WriteAwaitingAcks, 'written' | 'acknowledgedBy' | 'signatures'>,
    shortfall: AckShortfall | null,
  ): void {
    let outcome: WriteOutcome = { ok: true, written, acks: acknowledgedBy.size };
    // mutation point: report-shortfall
    if (shortfall !== null) outcome = { ...outcome, shortfall };
    if (signatures !== null)
      outcome = { ...outcome, acknowledgements: signatures.listAcknowledgements(acknowledgedBy) };
    this.#dependencies.step.addEffect({ type: 'reply', request, outcome });
  }
}
