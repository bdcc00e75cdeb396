/**
 * The state that the reconciler (reconciler.ts) keeps for each peer, in order to decide when to start an anti-entropy
 * session that repairs the difference between the two nodes.
 */
import { publicKeyOf, type Digest, type NodeId } from '../ids.ts';
import type { Step } from '../step.ts';
import type { CatchUp } from './catch-up.ts';
import { Exchanged } from './delta.ts';
import { Disputes } from './disputes.ts';
import { GossipProgress } from './gossip-progress.ts';
import { FullComparison } from './full-comparison.ts';
import type { SyncOptions } from './options.ts';
import { MassCollection } from './mass-collection.ts';
import { Stability } from './stability.ts';

/**
 * What a peer has reported about its state, and when the next session with it is due. Times are milliseconds on the
 * monotonic clock.
 */
export interface PeerSyncState {
  readonly id: NodeId;
  /** The Merkle root that the peer last reported over either transport, or null if it has reported none. */
  root: Digest | null;
  /** Whether the peer's store has lost records that it has not fetched again, or null before the first beacon. */
  isHealing: boolean | null;
  /** When the peer's last beacon arrived. A beacon is the summary of its state in a heartbeat or a poll response. */
  beaconAt: number;
  /**
   * The local store's last serial number when the two roots were last equal, or 0 if they never were. The peer has
   * every record that this node had stored up to that serial number.
   */
  equalSerial: number;
  /** Tracks a similar serial number, but also uses version vectors and full comparisons as evidence. */
  readonly stability: Stability;
  /**
   * The highest sequence number among the peer's own writes that this node had when the roots were last equal. This
   * node lacks none of the peer's earlier writes.
   */
  equalSequence: number;
  /** The peer's version vector, and the writes that sessions have already exchanged with the peer. */
  readonly exchanged: Exchanged;
  /** Determines whether gossip keeps both nodes up to date, so that no session is needed. */
  readonly progress: GossipProgress;
  readonly full: FullComparison;
  readonly massCollection: MassCollection;
  /** The records that the peer claims, without proof, to have replaced. */
  readonly disputes: Disputes;
  /** Since when the two roots have differed without interruption, or null if they are not known to differ. */
  unlikeSince: number | null;
  /** Since when this node has been waiting for the peer to start a due session, or null if it is not waiting. */
  dueSince: number | null;
  /** Monitors the peer's progress while this node leaves it to the peer to fetch a large backlog. Otherwise null. */
  catchUp: CatchUp | null;
  /** True if a session is due as soon as the roots differ, without the usual delay. */
  isUrgent: boolean;
  /** The two different roots that the last session failed to change, or null if that session made progress. */
  stuck: { readonly local: Digest; readonly remote: Digest } | null;
  /**
   * When the peer last sent a request, or null if it never did. This node normally starts no session while the peer is
   * running its own.
   */
  askedAt: number | null;
  /** True if the peer's last request showed that the peer has many records that this node lacks. */
  isAhead: boolean;
  /** True if this node's last session with the peer has failed or is still running. */
  isUnfinished: boolean;
  notBefore: number;
  /** The pause that will follow the next session. */
  backoffMs: number;
}

/** Creates the state for a peer that this node has just met. A session is due as soon as the roots differ. */
export function newPeerSyncState(id: NodeId, step: Step, options: SyncOptions): PeerSyncState {
  return {
    id,
    root: null,
    isHealing: null,
    beaconAt: -Infinity,
    equalSerial: 0,
    equalSequence: 0,
    stability: new Stability(),
    exchanged: new Exchanged(),
    progress: new GossipProgress(),
    full: new FullComparison(options, computeStaggerFraction(id)),
    massCollection: new MassCollection(),
    disputes: new Disputes(step),
    unlikeSince: null,
    dueSince: null,
    catchUp: null,
    isUrgent: true,
    stuck: null,
    askedAt: null,
    isAhead: false,
    isUnfinished: false,
    notBefore: step.now,
    backoffMs: options.sessionBackoffMinMs,
  };
}

/** Derives a pseudo-random number in [0, 1) from the first byte of the peer's public key. */
function computeStaggerFraction(id: NodeId): number {
  const firstByte = publicKeyOf(id)[0] ?? 0;
  return firstByte / 256;
}
