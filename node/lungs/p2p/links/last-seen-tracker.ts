/**
 * Tracks when data last arrived from each peer over the P2P transport, and reports such signs of life as `peer-seen`
 * events. The node's failure detector uses the events to decide which peers are alive.
 *
 * Events are emitted only for a peer that is linked, which means that it is connected and that gossip works in both
 * directions (see links.ts).
 */
import type { Clock, LungEvent } from '../../../ports.ts';
import type { Beacon } from '../../../protocol/inputs-effects.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { TRAFFIC_REPORT_INTERVAL_MS } from '../options.ts';

export interface LastSeenTrackerDependencies {
  readonly clock: Clock;
  readonly emit: (event: LungEvent) => void;
  /** Returns whether the peer is connected and gossip works in both directions. */
  readonly isLinked: (peer: NodeId) => boolean;
  readonly isConnected: (peer: NodeId) => boolean;
}

/** Emits a `peer-seen` event for every heartbeat, and at a limited rate for other traffic. */
export class LastSeenTracker {
  readonly #dependencies: LastSeenTrackerDependencies;
  /** The monotonic time, in ms, at which data last arrived from each peer. */
  readonly #lastSeenTimes = new Map<NodeId, number>();
  /** The monotonic time, in ms, at which traffic other than a heartbeat was last reported for each peer. */
  readonly #lastReportTimes = new Map<NodeId, number>();
  /**
   * A peer may consider the link ready, and send heartbeats, before this node does. This map holds the event for the
   * latest such heartbeat of each peer until the link is ready on this side too.
   */
  readonly #deferredHeartbeats = new Map<NodeId, LungEvent>();

  constructor(dependencies: LastSeenTrackerDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Returns the monotonic time at which data last arrived from the peer. Returns null if nothing has arrived, or if the
   * peer has disconnected since.
   */
  getLastSeenMs(peer: NodeId): number | null {
    return this.#lastSeenTimes.get(peer) ?? null;
  }

  /**
   * Records that a heartbeat has arrived from the peer.
   *
   * @param rttMs the round-trip time, or null if it is not known
   * @param beacon the summary of its state that the peer sent with the heartbeat, if any
   */
  recordHeartbeat(peer: NodeId, rttMs: number | null, beacon: Beacon | null): void {
    const { clock, emit, isLinked, isConnected } = this.#dependencies;
    this.#lastSeenTimes.set(peer, clock.getMonotonicMs());

    const event: LungEvent = { type: 'peer-seen', peer, rttMs, beacon };
    if (isLinked(peer)) emit(event);
    else if (isConnected(peer)) this.#deferredHeartbeats.set(peer, event);
  }

  /** Records that data other than a heartbeat has arrived from the peer, even if it is only part of a message. */
  recordTraffic(peer: NodeId): void {
    const { clock, emit, isLinked } = this.#dependencies;
    const now = clock.getMonotonicMs();
    this.#lastSeenTimes.set(peer, now);
    if (!isLinked(peer)) return;

    const lastReportAtMs = this.#lastReportTimes.get(peer) ?? -Infinity;
    if (now - lastReportAtMs < TRAFFIC_REPORT_INTERVAL_MS) return;

    this.#lastReportTimes.set(peer, now);
    emit({ type: 'peer-seen', peer, rttMs: null, beacon: null });
  }

  /** Emits the peer's deferred heartbeat, if there is one. Call this method when the peer has become linked. */
  handleLinkUp(peer: NodeId): void {
    const deferredHeartbeat = this.#deferredHeartbeats.get(peer);
    this.#deferredHeartbeats.delete(peer);
    if (deferredHeartbeat !== undefined) this.#dependencies.emit(deferredHeartbeat);
  }

  /** Removes everything that is stored about a peer that has disconnected. */
  forget(peer: NodeId): void {
    this.#lastSeenTimes.delete(peer);
    this.#lastReportTimes.delete(peer);
    this.#deferredHeartbeats.delete(peer);
  }
}
