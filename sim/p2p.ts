/**
 * Simulates the P2P lung of a machine. A lung is one of the node's two transports, and the real P2P lung
 * (node/lungs/p2p) uses libp2p. Each simulated machine (host.ts) owns one `P2pLung`.
 *
 * The lung keeps links to its peers, and dials again while a link is down. The links carry heartbeats and gossip. Each
 * machine forwards a batch of gossip only the first time that it sees the batch. Each end of a link has its own state,
 * so the two ends disagree if the packet that closes the link is lost.
 *
 * In a large cluster, the protocol selects a few peers as the machine's active view. Like the real lung, this lung then
 * dials only those peers, and closes the links that it has opened to other peers.
 */
import type { Beacon } from '../node/protocol/inputs-effects.ts';
import {
  MAX_ACKNOWLEDGEMENT_BYTES,
  encodeRelayed,
  type RelayedAcks,
  type AwaitedBatch,
  type BatchAcknowledgement,
} from '../node/protocol/gossip/batch.ts';
import type { NodeId } from '../node/protocol/ids.ts';
import type { SignedRecord } from '../node/protocol/state/record.ts';
import { hasSeen, markSeen, type Batch, type BatchRegistry } from './batch-registry.ts';
import type { Machine } from './machine.ts';
import type { Wire } from './wire.ts';
import type { World } from './world.ts';

export interface P2pMachine extends Machine {
  readonly p2p: P2pLung;
}

export interface P2pLungDependencies {
  readonly world: World;
  readonly batches: BatchRegistry;
  readonly wire: Wire;
  readonly getMachine: (machineNumber: number) => P2pMachine;
  /** Is called when this machine's end of the link to a peer has closed. */
  readonly onLinkClosed: (peer: NodeId) => void;
}

export interface P2pLungOptions {
  /** The numbers of the machines that this lung may dial. */
  readonly neighbours: readonly number[];
  /** The pause between two attempts to dial the same peer. */
  readonly redialMs: number;
}

/**
 * The size of a heartbeat as the real lung sends it, not counting its version vector. A version vector lists the writes
 * that the sender has seen, as ranges of sequence numbers for each author.
 */
const HEARTBEAT_BYTES = 77;
/** The framing that the real lung adds to a batch or an acknowledgement. */
const FRAME_BYTES = 4;
/**
 * How long a surplus link stays open. A surplus link is one that this machine has opened to a peer outside its active
 * view. The value matches node/lungs/p2p/peers/active-view.ts.
 */
const SURPLUS_LINK_LINGER_MS = 5_000;
/** A machine keeps its surplus links until it has this many links to peers in its active view. */
const MIN_WANTED_LINKS = 3;
/**
 * The encoded size of a version vector's entry for one author with one range of sequence numbers. It has 32 bytes for
 * the author's key, and varints for the range (node/protocol/state/version-vector.ts).
 */
const VECTOR_RANGE_BYTES = 45;
/**
 * A heartbeat carries the whole version vector if it has at most this many ranges. Of a longer vector, the real lung
 * usually sends at most one range per author, so the simulator counts that many.
 */
const MAX_WHOLE_VECTOR_RANGES = 64;

/** Simulates one machine's links, heartbeats and gossip. All sets in this class contain machine numbers. */
export class P2pLung {
  readonly #dependencies: P2pLungDependencies;
  readonly #options: P2pLungOptions;
  readonly #self: P2pMachine;
  /** The peers whose link is open, as far as this machine knows. */
  readonly #linkedPeers = new Set<number>();
  readonly #peersWithScheduledDial = new Set<number>();
  /** The peers whose link this machine has opened, as opposed to accepted. */
  readonly #outboundPeers = new Set<number>();
  /** The peers that get their gossip from other machines, and therefore want no forwarded gossip from this machine. */
  readonly #lazyPeers = new Set<number>();
  /** The peers with which this machine wants links, or null if it wants links with all peers. */
  #activeView: ReadonlySet<number> | null = null;
  #isUp = false;

  constructor(dependencies: P2pLungDependencies, options: P2pLungOptions, self: P2pMachine) {
    this.#dependencies = dependencies;
    this.#options = options;
    this.#self = self;
  }

  get isUp(): boolean {
    return this.#isUp;
  }

  isLinked(peerNumber: number): boolean {
    return this.#linkedPeers.has(peerNumber);
  }

  get linkCount(): number {
    return this.#linkedPeers.size;
  }

  start(): void {
    this.#isUp = true;
    this.#peersWithScheduledDial.clear();
    this.#dialWantedPeers();
  }

  /** Sets the peers with which this machine wants links. With null, it wants links with all peers. */
  setActiveView(peerNumbers: readonly number[] | null): void {
    this.#activeView = peerNumbers === null ? null : new Set(peerNumbers);
    if (this.#isUp) this.#dialWantedPeers();
    this.#scheduleClosingOfSurplusLinks();
  }

  /** Simulates the end of the process. Each peer sees a connection reset, unless the network drops that packet. */
  stop(): void {
    this.#isUp = false;
    for (const peerNumber of this.#linkedPeers) this.#sendReset(peerNumber);
    this.#linkedPeers.clear();
    this.#activeView = null;
    this.#peersWithScheduledDial.clear();
  }

  /** Sends a heartbeat with the beacon, which is a summary of this machine's state. */
  sendHeartbeat(peer: P2pMachine, beacon: Beacon): void {
    const messageBytes = HEARTBEAT_BYTES + estimateVectorBytes(beacon);
    this.#dependencies.world.traffic.recordMessage('beat', messageBytes, this.#self.number, peer.number);

    // The callback runs on the peer, when the heartbeat arrives. `step` passes an input to a machine's protocol.
    this.send(peer, () => {
      if (beacon.isLazy === true) peer.p2p.#lazyPeers.add(this.#self.number);
      else peer.p2p.#lazyPeers.delete(this.#self.number);
      peer.step({ type: 'peer-seen', peer: this.#self.id, lung: 'p2p', rttMs: 1, beacon });
    });
  }

  /**
   * Starts to spread the records by gossip, unless this machine has seen an identical batch before.
   *
   * @param awaited Identifies the batch if its author waits for acknowledgements, and is null otherwise.
   */
  publish(records: readonly SignedRecord[], awaited: AwaitedBatch | null): void {
    const batch = this.#dependencies.batches.getOrCreate(records, awaited);
    const isNewBatch = markSeen(batch, this.#self);
    if (isNewBatch) this.#sendBatchToPeers(batch, null, 1);
  }

  /** Sends the peer a signed statement that one of its batches is on this machine's disk. */
  acknowledge(peer: P2pMachine, { number, signature }: BatchAcknowledgement): void {
    const messageBytes = FRAME_BYTES + MAX_ACKNOWLEDGEMENT_BYTES;
    this.#dependencies.world.traffic.recordMessage('ack', messageBytes, this.#self.number, peer.number);
    this.send(peer, () => peer.step({ type: 'acknowledged', peer: this.#self.id, number, signature }));
  }

  /**
   * Forwards the acknowledgements of several members towards the author of a batch. `by` is that author, and `number`
   * identifies the batch.
   */
  relayAcknowledgements(peer: P2pMachine, { by, number, signatures }: RelayedAcks): void {
    // The fields are copied because the caller's object has further fields, which must not be sent.
    const message = { by, number, signatures };
    const messageBytes = FRAME_BYTES + encodeRelayed(message).length;
    this.#dependencies.world.traffic.recordMessage('ack', messageBytes, this.#self.number, peer.number);
    this.send(peer, () => peer.step({ type: 'relayed', peer: this.#self.id, ...message }));
  }

  /** Closes the link to a peer, and dials the peer again soon. */
  resetLink(peerNumber: number): void {
    this.#linkedPeers.delete(peerNumber);
    this.#sendReset(peerNumber);

    // The machine is still performing the effects of its current step, so the closed link is reported after them.
    const peerId = this.#dependencies.getMachine(peerNumber).id;
    this.#self.scheduleAfter(0, () => this.#dependencies.onLinkClosed(peerId));
    this.#scheduleDialAtRandomTime(peerNumber);
  }

  /** Sends a message over a link. `onArrival` runs on the peer, but only if both ends consider the link open. */
  send(peer: P2pMachine, onArrival: () => void): void {
    if (!this.#linkedPeers.has(peer.number)) return;

    this.#dependencies.world.send(this.#self.number, peer.number, 'p2p', () => {
      if (peer.p2p.isLinked(this.#self.number)) peer.receive(onArrival);
    });
  }

  /** Registers a new link. It is called on both ends, whichever end has dialled. */
  handleLinkOpened(peer: P2pMachine): void {
    this.#linkedPeers.add(peer.number);
    // Forget what was known about an earlier link to this peer.
    this.#outboundPeers.delete(peer.number);
    this.#lazyPeers.delete(peer.number);
    this.#self.step({ type: 'link', peer: peer.id, lung: 'p2p', state: 'up', reason: 'simulated' });
  }

  /**
   * Publishes or forwards a batch over this machine's links.
   *
   * @param sourceNumber The peer from which the batch came, or null if this machine publishes the batch.
   * @param hopCount How many links the batch will have crossed when it arrives at the peers.
   */
  #sendBatchToPeers(batch: Batch, sourceNumber: number | null, hopCount: number): void {
    const { world } = this.#dependencies;
    const messageBytes = batch.bytes.length + FRAME_BYTES;
    const isForwarding = sourceNumber !== null;

    for (const peerNumber of this.#linkedPeers) {
      if (peerNumber === sourceNumber) continue;
      const shouldSkipLazyPeers = isForwarding && this.#activeView !== null;
      if (shouldSkipLazyPeers && this.#lazyPeers.has(peerNumber)) continue;

      // Real nodes skip forwarding if all of them are linked with each other, but the simulator always forwards. A
      // forwarded copy therefore counts only in the traffic totals, and is not recorded as a message.
      if (isForwarding) world.traffic.addToTotals('batch', messageBytes);
      else world.traffic.recordMessage('batch', messageBytes, this.#self.number, peerNumber);
      batch.spread.transmissionCount += 1;

      // A peer that has seen the batch would drop it as a duplicate, so the simulator saves the work of delivering it.
      const peer = this.#dependencies.getMachine(peerNumber);
      if (!hasSeen(batch, peer)) this.send(peer, () => peer.p2p.#handleBatch(batch, this.#self, hopCount));
    }
  }

  /** Verifies and forwards a received batch, and passes its records to the protocol. A duplicate is ignored. */
  #handleBatch(batch: Batch, sender: P2pMachine, hopCount: number): void {
    const isNewBatch = markSeen(batch, this.#self);
    if (!isNewBatch) return;

    const { spread } = batch;
    spread.reachedHostCount += 1;
    spread.maxHops = Math.max(spread.maxHops, hopCount);
    spread.lastDeliveryAt = this.#dependencies.world.now;

    const verifiedRecords = this.#dependencies.wire.unpackBatch(batch);
    if (verifiedRecords === null) return;

    this.#sendBatchToPeers(batch, sender.number, hopCount + 1);
    this.#self.step({ type: 'gossip', peer: sender.id, records: verifiedRecords, awaited: batch.awaited });
  }

  #isWanted(peerNumber: number): boolean {
    return this.#activeView === null || this.#activeView.has(peerNumber);
  }

  /** Returns whether this machine has opened a link to the peer that it no longer wants. */
  #hasSurplusLink(peerNumber: number): boolean {
    return this.isLinked(peerNumber) && this.#outboundPeers.has(peerNumber) && !this.#isWanted(peerNumber);
  }

  #dialWantedPeers(): void {
    const { neighbours } = this.#options;
    const wantedPeers = this.#activeView ?? neighbours;
    for (const peerNumber of wantedPeers) {
      if (neighbours.includes(peerNumber)) this.#scheduleDialAtRandomTime(peerNumber);
    }
  }

  #scheduleClosingOfSurplusLinks(): void {
    const surplusPeers = [...this.#linkedPeers].filter((peerNumber) => this.#hasSurplusLink(peerNumber));
    if (surplusPeers.length === 0) return;

    this.#self.scheduleAfter(SURPLUS_LINK_LINGER_MS, () => this.#closeSurplusLinks(surplusPeers));
  }

  /** Closes the given links if they are still surplus. If the machine has too few wanted links, it retries later. */
  #closeSurplusLinks(peerNumbers: readonly number[]): void {
    const wantedLinks = [...this.#linkedPeers].filter((peerNumber) => this.#isWanted(peerNumber));
    if (wantedLinks.length < MIN_WANTED_LINKS) {
      this.#scheduleClosingOfSurplusLinks();
      return;
    }

    for (const peerNumber of peerNumbers) {
      if (!this.#hasSurplusLink(peerNumber)) continue;
      this.#sendReset(peerNumber);
      this.#handleLinkClosed(this.#dependencies.getMachine(peerNumber));
    }
  }

  /** Schedules a dial at a random time within one redial interval. */
  #scheduleDialAtRandomTime(peerNumber: number): void {
    const delayMs = this.#dependencies.world.rng() * this.#options.redialMs;
    this.#scheduleDial(peerNumber, delayMs);
  }

  #scheduleDial(peerNumber: number, delayMs: number): void {
    if (!this.#isUp || this.#peersWithScheduledDial.has(peerNumber)) return;

    this.#peersWithScheduledDial.add(peerNumber);
    this.#self.scheduleAfter(delayMs, () => {
      this.#peersWithScheduledDial.delete(peerNumber);
      const isLinkStillNeeded = this.#isUp && !this.isLinked(peerNumber) && this.#isWanted(peerNumber);
      if (isLinkStillNeeded) this.#dial(peerNumber);
    });
  }

  /** Opens a link at once if a handshake is possible, and otherwise schedules another attempt. */
  #dial(peerNumber: number): void {
    const { world } = this.#dependencies;
    const peer = this.#dependencies.getMachine(peerNumber);
    const canHandshake =
      peer.isUp &&
      peer.p2p.isUp &&
      !world.isFirewalled(peerNumber) &&
      world.isPathOpen(this.#self.number, peerNumber, 'p2p') &&
      world.isPathOpen(peerNumber, this.#self.number, 'p2p');
    if (!canHandshake) {
      // The jitter varies the redial interval by up to 20 % in either direction.
      const jitterFactor = 0.8 + 0.4 * world.rng();
      this.#scheduleDial(peerNumber, this.#options.redialMs * jitterFactor);
      return;
    }

    this.handleLinkOpened(peer);
    this.#outboundPeers.add(peerNumber);
    // The protocol may have reacted to the new link by changing the active view.
    if (!this.#isWanted(peerNumber)) this.#scheduleClosingOfSurplusLinks();
    peer.receive(() => peer.p2p.handleLinkOpened(this.#self));
  }

  /** Sends a connection reset. If the reset arrives, it closes the peer's end of the link. */
  #sendReset(peerNumber: number): void {
    const peer = this.#dependencies.getMachine(peerNumber);
    this.#dependencies.world.send(this.#self.number, peerNumber, 'p2p', () => {
      peer.receive(() => peer.p2p.#handleLinkClosed(this.#self));
    });
  }

  #handleLinkClosed(peer: P2pMachine): void {
    const wasLinked = this.#linkedPeers.delete(peer.number);
    if (!wasLinked) return;

    this.#dependencies.onLinkClosed(peer.id);
    this.#self.step({ type: 'link', peer: peer.id, lung: 'p2p', state: 'down', reason: 'reset' });
    this.#scheduleDialAtRandomTime(peer.number);
  }
}

/**
 * Estimates the encoded size of the beacon's version vector, which lists the writes that the sender has seen. Encoding
 * the vector would be too slow, because most messages in a simulation are heartbeats.
 */
function estimateVectorBytes({ vector }: Beacon): number {
  if (vector === null) return 0;

  const sentRangeCount =
    vector.rangeCount <= MAX_WHOLE_VECTOR_RANGES ? vector.rangeCount : vector.authorCount;
  // The extra byte holds the number of authors.
  return 1 + VECTOR_RANGE_BYTES * sentRangeCount;
}
