/**
 * The P2P lung of a simulated machine: links that are dialled again while they are down, heartbeats on each, and gossip
 * that every machine relays once. Each end tracks a link on its own, so the two ends disagree if a reset is lost. With
 * a bounded view it dials the wanted machines only, and hangs up on others that it dialled (like the real
 * lung).
 */
import type { Beacon } from '../node/protocol/inputs-effects.ts';
import {
  ACKNOWLEDGEMENT_BYTES_MAX,
  encodeRelayed,
  type Relayed,
  type Awaited,
  type BatchAcknowledgement,
} from '../node/protocol/gossip/batch.ts';
import type { NodeId } from '../node/protocol/ids.ts';
import type { SignedRecord } from '../node/protocol/state/record.ts';
import { hasSeen, see, type Batch, type Batches } from './batches.ts';
import type { Machine } from './machine.ts';
import type { Wire } from './wire.ts';
import type { World } from './world.ts';

export interface P2pMachine extends Machine {
  readonly p2p: P2pLung;
}

export interface P2pModules {
  readonly world: World;
  readonly batches: Batches;
  readonly wire: Wire;
  readonly machine: (number: number) => P2pMachine;
  /** called when a connection has definitely closed */
  readonly onDown: (peer: NodeId) => void;
}

export interface P2pOptions {
  /** the hosts that it dials */
  readonly neighbours: readonly number[];
  /** pause between two dials of one machine, in ms */
  readonly redialMs: number;
}

/** A heartbeat on its direct stream, and a batch's frame, in bytes (lungs/p2p). */
const BEAT_BYTES = 77;
const FRAME_BYTES = 4;
/** As in lungs/p2p/peers/active-view.ts. */
const LINGER_MS = 5_000;
const LINKS_ENOUGH = 3;

/** One host's simulated links, heartbeats and gossip. */
export class P2pLung {
  readonly #modules: P2pModules;
  readonly #options: P2pOptions;
  readonly #self: P2pMachine;
  readonly #links = new Set<number>();
  readonly #dialling = new Set<number>();
  /** links that this end opened */
  readonly #dialled = new Set<number>();
  /** links whose other end gets gossip from others */
  readonly #lazy = new Set<number>();
  /** null: all are wanted */
  #view: ReadonlySet<number> | null = null;
  #isUp = false;

  constructor(modules: P2pModules, options: P2pOptions, self: P2pMachine) {
    this.#modules = modules;
    this.#options = options;
    this.#self = self;
  }

  get isUp(): boolean {
    return this.#isUp;
  }

  isLinked(number: number): boolean {
    return this.#links.has(number);
  }

  get linkCount(): number {
    return this.#links.size;
  }

  start(): void {
    this.#isUp = true;
    this.#dialling.clear();
    this.#dialAll();
  }

  /** @param numbers null: all */
  want(numbers: readonly number[] | null): void {
    this.#view = numbers && new Set(numbers);
    if (this.#isUp) this.#dialAll();
    this.#trimLater();
  }

  /** The process is gone: peers see their connections reset where packets pass. */
  stop(): void {
    this.#isUp = false;
    for (const number of this.#links) this.#hangUp(number);
    this.#links.clear();
    this.#view = null;
    this.#dialling.clear();
  }

  beat(peer: P2pMachine, beacon: Beacon): void {
    this.#modules.world.traffic.sent(
      'beat',
      BEAT_BYTES + vectorBytes(beacon),
      this.#self.number,
      peer.number,
    );
    this.send(peer, () => {
      if (beacon.isLazy === true) peer.p2p.#lazy.add(this.#self.number);
      else peer.p2p.#lazy.delete(this.#self.number);
      peer.step({ type: 'peer-seen', peer: this.#self.id, lung: 'p2p', rttMs: 1, beacon });
    });
  }

  publish(records: readonly SignedRecord[], awaited: Awaited | null): void {
    const batch = this.#modules.batches.of(records, awaited);
    if (see(batch, this.#self)) this.#relay(batch, null, 1);
  }

  acknowledge(peer: P2pMachine, { number, signature }: BatchAcknowledgement): void {
    this.#modules.world.traffic.sent(
      'ack',
      FRAME_BYTES + ACKNOWLEDGEMENT_BYTES_MAX,
      this.#self.number,
      peer.number,
    );
    this.send(peer, () => peer.step({ type: 'acknowledged', peer: this.#self.id, number, signature }));
  }

  relay(peer: P2pMachine, { by, number, signatures }: Relayed): void {
    const relayed = { by, number, signatures };
    this.#modules.world.traffic.sent(
      'ack',
      FRAME_BYTES + encodeRelayed(relayed).length,
      this.#self.number,
      peer.number,
    );
    this.send(peer, () => peer.step({ type: 'relayed', peer: this.#self.id, ...relayed }));
  }

  reset(number: number): void {
    this.#links.delete(number);
    this.#hangUp(number);
    const { id } = this.#modules.machine(number);
    // The effects of the current step are still running, so report the closed link after them.
    this.#self.later(0, () => this.#modules.onDown(id));
    this.#dialLater(number, this.#modules.world.rng() * this.#options.redialMs);
  }

  /** Delivers over the link, if both ends still consider it open. */
  send(peer: P2pMachine, deliver: () => void): void {
    if (!this.#links.has(peer.number)) return;
    this.#modules.world.send(this.#self.number, peer.number, 'p2p', () => {
      if (peer.p2p.isLinked(this.#self.number)) peer.receive(deliver);
    });
  }

  /** The other end has accepted, or has dialled. */
  linked(peer: P2pMachine): void {
    this.#links.add(peer.number);
    this.#dialled.delete(peer.number);
    this.#lazy.delete(peer.number);
    this.#self.step({ type: 'link', peer: peer.id, lung: 'p2p', state: 'up', reason: 'simulated' });
  }

  #relay(batch: Batch, source: number | null, hops: number): void {
    const { world } = this.#modules;
    const size = batch.bytes.length + FRAME_BYTES;
    for (const number of this.#links) {
      if (number === source || (source !== null && this.#view !== null && this.#lazy.has(number))) continue;
      // Real nodes that are all linked forward nothing.
      if (source === null) world.traffic.sent('batch', size, this.#self.number, number);
      else world.traffic.count('batch', size);
      batch.spread.carried += 1;
      const peer = this.#modules.machine(number);
      // If the peer has seen the batch, its filter would drop it: count the bytes, but skip the delivery.
      if (!hasSeen(batch, peer)) this.send(peer, () => peer.p2p.#take(batch, this.#self, hops));
    }
  }

  #take(batch: Batch, from: P2pMachine, hops: number): void {
    if (!see(batch, this.#self)) return;
    const { spread } = batch;
    spread.reached += 1;
    spread.hops = Math.max(spread.hops, hops);
    spread.lastAt = this.#modules.world.now;
    const records = this.#modules.wire.batch(batch);
    if (records === null) return;
    this.#relay(batch, from.number, hops + 1);
    this.#self.step({ type: 'gossip', peer: from.id, records, awaited: batch.awaited });
  }

  #wants(number: number): boolean {
    return this.#view?.has(number) ?? true;
  }

  #dialAll(): void {
    const { neighbours, redialMs } = this.#options;
    for (const number of this.#view ?? neighbours)
      if (neighbours.includes(number)) this.#dialLater(number, this.#modules.world.rng() * redialMs);
  }

  #trimLater(): void {
    const surplus = [...this.#links].filter((number) => this.#dialled.has(number) && !this.#wants(number));
    if (surplus.length === 0) return;
    this.#self.later(LINGER_MS, () => {
      if ([...this.#links].filter((number) => this.#wants(number)).length < LINKS_ENOUGH)
        return this.#trimLater();
      for (const number of surplus) {
        if (this.#wants(number) || !this.#links.has(number) || !this.#dialled.has(number)) continue;
        this.#hangUp(number);
        this.#hungUp(this.#modules.machine(number));
      }
    });
  }

  #dialLater(number: number, ms: number): void {
    if (!this.#isUp || this.#dialling.has(number)) return;
    this.#dialling.add(number);
    this.#self.later(ms, () => {
      this.#dialling.delete(number);
      if (this.#isUp && !this.#links.has(number) && this.#wants(number)) this.#dial(number);
    });
  }

  /** A handshake needs both directions and a peer that is up. */
  #dial(number: number): void {
    const { world } = this.#modules;
    const peer = this.#modules.machine(number);
    const works =
      peer.isUp &&
      peer.p2p.isUp &&
      !world.isDeaf(number) &&
      world.passes(this.#self.number, number, 'p2p') &&
      world.passes(number, this.#self.number, 'p2p');
    if (!works) return this.#dialLater(number, this.#options.redialMs * (0.8 + 0.4 * world.rng()));
    this.linked(peer);
    this.#dialled.add(number);
    // The link itself may have changed the view.
    if (!this.#wants(number)) this.#trimLater();
    peer.receive(() => peer.p2p.linked(this.#self));
  }

  /** Sends a reset. If it arrives, it closes the peer's end of the link too. */
  #hangUp(number: number): void {
    const { world, machine } = this.#modules;
    const peer = machine(number);
    world.send(this.#self.number, number, 'p2p', () => {
      peer.receive(() => peer.p2p.#hungUp(this.#self));
    });
  }

  #hungUp(peer: P2pMachine): void {
    if (!this.#links.delete(peer.number)) return;
    this.#modules.onDown(peer.id);
    this.#self.step({ type: 'link', peer: peer.id, lung: 'p2p', state: 'down', reason: 'reset' });
    this.#dialLater(peer.number, this.#modules.world.rng() * this.#options.redialMs);
  }
}

/** Bytes for one author without gaps: 32 for its key, plus its sequences as varints (state/version-vector.ts). */
const VECTOR_RANGE_BYTES = 45;

/**
 * A longer vector costs at most one range for each author, once the receiver has it
 * (lungs/p2p/streams/vector-parts.ts).
 */
const WHOLE_RANGES_MAX = 64;

/** Most messages are heartbeats, so estimate their size from the number of ranges instead of encoding them. */
function vectorBytes({ vector }: Beacon): number {
  if (vector === null) return 0;
  return 1 + VECTOR_RANGE_BYTES * (vector.size <= WHOLE_RANGES_MAX ? vector.size : vector.authorCount);
}
