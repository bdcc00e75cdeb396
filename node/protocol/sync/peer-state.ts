/**
 * The state that the reconciler (reconciler.ts) keeps for each peer, in order to decide when to start an anti-entropy
 * session that repairs the difference between the two nodes.
 */
import { toPublicKey, type Digest, type NodeId } from '../ids.ts';
import type { Step } from '../step.ts';
import type { CatchUpMonitor } from './catch-up-monitor.ts';
import { ExchangedDots } from './delta.ts';
import { Disputes } from './disputes.ts';
import { GossipProgress } from './gossip-progress.ts';
import { FullComparisonSchedule } from './full-comparison.ts';
import type { SyncOptions } from './options.ts';
import { MassCollectionDetector } from './mass-collection.ts';
import { StabilityTracker } from './stability.ts';

/**
 * What a peer has reported about its state, and when the next session with it is due. The peer reports its state in
 * short periodic summaries, called beacons. Times are milliseconds on the monotonic clock.
 */
export interface PeerSyncState {
  readonly id: NodeId;
  /** The Merkle root that the peer last reported over either transport, or null if it has reported none. */
  root: Digest | null;
  /** Whether the peer has lost records and has yet to fetch them again. Null before the first beacon. */
  isHealing: boolean | null;
  /** When the peer's last beacon arrived. */
  beaconAt: number;
  /**
   * A serial number is a record's position in the local store. This is the highest serial number at the time when the
   * two roots were last equal, or 0 if they never were. The peer has every record up to that position.
   */
  serialAtEqualRoots: number;
  /** Tracks which local records the peer has, even if constant writes keep the roots from ever being equal. */
  readonly stability: StabilityTracker;
  /**
   * Each node numbers its own writes. This is the number of the peer's latest write that this node had when the roots
   * were last equal. This node has all earlier writes of the peer too.
   */
  peerSequenceAtEqualRoots: number;
  /** Tracks which writes the peer has seen, and which writes sessions have already exchanged. A dot is a write's id. */
  readonly exchangedDots: ExchangedDots;
  /** Determines whether gossip keeps both nodes up to date, so that no session is needed. */
  readonly gossipProgress: GossipProgress;
  /** Decides when to compare all records with the peer, instead of only the sets of writes that both have seen. */
  readonly fullComparison: FullComparisonSchedule;
  /** Detects that the roots differ because one of the nodes is garbage-collecting many records of deletes. */
  readonly massCollection: MassCollectionDetector;
  /** The local records that have been replaced according to the peer, although this node has seen no proof of that. */
  readonly disputes: Disputes;
  /** Since when the two roots have differed without interruption, or null if they are not known to differ. */
  rootsDifferSince: number | null;
  /** Since when this node has been waiting for the peer to start a due session, or null if it is not waiting. */
  waitingForPeerSince: number | null;
  /**
   * Monitors the peer's progress while this node waits for the peer to fetch a large backlog itself. Otherwise null.
   */
  catchUpMonitor: CatchUpMonitor | null;
  /** True if a session is due as soon as the roots differ, without the usual delay. */
  isUrgent: boolean;
  /** The two roots, if the last session left them different and unchanged. Null if that session made progress. */
  stuckRoots: { readonly local: Digest; readonly remote: Digest } | null;
  /**
   * When the peer last sent a request, or null if it never did. This node normally starts no session while the peer is
   * running its own.
   */
  lastRequestAt: number | null;
  /** True if the peer's last request showed that the peer has many records that this node lacks. */
  isFarAhead: boolean;
  /** True if this node's last session with the peer has failed or is still running. */
  hasUnfinishedSession: boolean;
  nextSessionAllowedAt: number;
  /** The pause that will follow the next session. */
  backoffMs: number;
}

/**
 * Creates the state for a peer that this node has just met. A session is due as soon as the roots differ.
 *
 * @param step The current step of the protocol core, which provides the time.
 */
export function createPeerSyncState(id: NodeId, step: Step, options: SyncOptions): PeerSyncState {
  return {
    id,
    root: null,
    isHealing: null,
    beaconAt: -Infinity,
    serialAtEqualRoots: 0,
    peerSequenceAtEqualRoots: 0,
    stability: new StabilityTracker(),
    exchangedDots: new ExchangedDots(),
    gossipProgress: new GossipProgress(),
    fullComparison: new FullComparisonSchedule(options, computeStaggerFraction(id)),
    massCollection: new MassCollectionDetector(),
    disputes: new Disputes(step),
    rootsDifferSince: null,
    waitingForPeerSince: null,
    catchUpMonitor: null,
    isUrgent: true,
    stuckRoots: null,
    lastRequestAt: null,
    isFarAhead: false,
    hasUnfinishedSession: false,
    nextSessionAllowedAt: step.now,
    backoffMs: options.minSessionBackoffMs,
  };
}

/**
 * Derives a pseudo-random number in [0, 1) from the first byte of the peer's public key. The number spreads the full
 * comparisons with different peers over time.
 */
function computeStaggerFraction(id: NodeId): number {
  const firstByte = toPublicKey(id)[0] ?? 0;
  return firstByte / 256;
}
