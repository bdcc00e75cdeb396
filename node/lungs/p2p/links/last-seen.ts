/** Records what was heard of each peer and when, and reports it as evidence at a limited rate. */
import type { Clock, LungEvent } from '../../../ports.ts';
import type { Beacon } from '../../../protocol/inputs-effects.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { HEARD_EVERY_MS } from '../options.ts';

export interface LastSeenModules {
  readonly clock: Clock;
  readonly emit: (event: LungEvent) => void;
  /** whether the peer is a link: connected, with gossip in both directions */
  readonly isLink: (peer: NodeId) => boolean;
  readonly isConnected: (peer: NodeId) => boolean;
}

/** Emits `heard` events. It judges nobody: the core's failure detector does. */
export class LastSeen {
  readonly #modules: LastSeenModules;
  readonly #heardMs = new Map<NodeId, number>();
  /** when evidence other than a heartbeat was last reported */
  readonly #toldMs = new Map<NodeId, number>();
  /** the last heartbeat of each peer that already treats the connection as a link, while this node does not yet */
  readonly #early = new Map<NodeId, LungEvent>();

  constructor(modules: LastSeenModules) {
    this.#modules = modules;
  }

  /** Monotonic ms; null: never, or not since its last connection. */
  lastHeardMs(peer: NodeId): number | null {
    return this.#heardMs.get(peer) ?? null;
  }

  heartbeat(peer: NodeId, rttMs: number | null, beacon: Beacon | null): void {
    const { clock, emit, isLink, isConnected } = this.#modules;
    this.#heardMs.set(peer, clock.monotonicMs());
    const heard: LungEvent = { type: 'peer-seen', peer, rttMs, beacon };
    if (isLink(peer)) emit(heard);
    else if (isConnected(peer)) this.#early.set(peer, heard);
  }

  /** Anything but a heartbeat arrived from the peer, even part of a message. */
  traffic(peer: NodeId): void {
    const { clock, emit, isLink } = this.#modules;
    const now = clock.monotonicMs();
    this.#heardMs.set(peer, now);
    if (!isLink(peer) || now - (this.#toldMs.get(peer) ?? -Infinity) < HEARD_EVERY_MS) return;
    this.#toldMs.set(peer, now);
    emit({ type: 'peer-seen', peer, rttMs: null, beacon: null });
  }

  /** The peer became a link on this side. */
  linked(peer: NodeId): void {
    const early = this.#early.get(peer);
    this.#early.delete(peer);
    if (early !== undefined) this.#modules.emit(early);
  }

  forget(peer: NodeId): void {
    this.#heardMs.delete(peer);
    this.#toldMs.delete(peer);
    this.#early.delete(peer);
  }
}
