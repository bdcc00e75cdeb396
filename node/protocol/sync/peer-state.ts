/** What the reconciler keeps for each member. */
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

/** A member's state as it told us, and our schedule with it. Times are ms, monotonic. */
export interface PeerSyncState {
  readonly id: NodeId;
  /** as it last said, over either lung */
  root: Digest | null;
  isHealing: boolean | null;
  /** when its last heartbeat or answer to a poll arrived */
  beaconAt: number;
  /** it has what was stored here at or before this serial, as equal roots have shown; 0: nothing is known */
  equalSerial: number;
  /** the same, as equal roots, version vectors or full comparisons have shown */
  readonly stability: Stability;
  /** its last write that we had when the roots were equal; so we lack nothing that it wrote before */
  equalSequence: number;
  /** what its version vector says, and what sessions have exchanged */
  readonly exchanged: Exchanged;
  /** whether gossip keeps both up to date */
  readonly progress: GossipProgress;
  readonly full: FullComparison;
  readonly massCollection: MassCollection;
  /** records that it claims to have replaced, without proof */
  readonly disputes: Disputes;
  /** since when its root and ours have differed without a break */
  unlikeSince: number | null;
  /** since when a session is due, and we wait for the member to begin it */
  dueSince: number | null;
  /** what it lacked when we began to leave the fetching to it */
  catchUp: CatchUp | null;
  /** a session is due as soon as roots differ */
  isUrgent: boolean;
  /** the two roots between which the last session moved nothing; null: it did, or they became equal */
  stuck: { readonly local: Digest; readonly remote: Digest } | null;
  /** when it last sent us a request; while it reconciles with us, we begin no session */
  askedAt: number | null;
  /** that request showed that it has many records that we lack */
  isAhead: boolean;
  /** our last session with it has failed, or still runs */
  isUnfinished: boolean;
  notBefore: number;
  backoffMs: number;
}

/** The state for a member that was just met: a session is due as soon as the roots differ. */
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
    full: new FullComparison(options, shareOf(id)),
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

/** In [0, 1), and as random as the member's key. */
function shareOf(id: NodeId): number {
  return (publicKeyOf(id)[0] ?? 0) / 256;
}
