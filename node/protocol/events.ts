/** The events that the protocol emits. Modules emit events; only observe/ knows loggers, Prometheus and streams. */
import type { Digest, NodeId } from './ids.ts';

export type LungName = 'p2p' | 'http';

/** What carries data now, by evidence. */
export type SyncMode = 'P2P' | 'HTTP' | 'NONE';

/** Health of one peer over one lung. `unknown`: never heard. */
export type LinkState = 'unknown' | 'alive' | 'suspect' | 'dead';

/** How a record reached this node. */
export type Cause = 'write' | 'gossip' | 'push' | 'sync';

/**
 * The ways to reconcile replicas, cheapest first: version vectors; a snapshot (the same, for most of the state); a
 * descent of the Merkle tries.
 */
export type SyncStrategy = 'equal' | 'delta' | 'snapshot' | 'descent';

/**
 * `met`: heard or admitted; `silent`: for too long; `resting`: stopped on purpose, and silent since; `left`: for good;
 * `dismissed`: it is not on the list of members any more
 */
export type CountingReason = 'met' | 'silent' | 'resting' | 'left' | 'dismissed';

/** A member begins to count for `w=`, or stops. */
export interface Counting {
  readonly id: NodeId;
  readonly counts: boolean;
  readonly reason: CountingReason;
}

export type LatticeEvent =
  | { readonly type: 'lung'; readonly lung: LungName; readonly state: 'up' | 'down'; readonly reason: string }
  | { readonly type: 'mode'; readonly from: SyncMode; readonly to: SyncMode; readonly reason: string }
  | { readonly type: 'forced'; readonly mode: 'P2P' | 'HTTP' | null }
  | {
      readonly type: 'peer';
      readonly peer: NodeId;
      readonly lung: LungName;
      readonly from: LinkState;
      readonly to: LinkState;
      readonly reason: string;
    }
  | { readonly type: 'root'; readonly root: Digest; readonly size: number; readonly cause: Cause }
  | {
      readonly type: 'divergence';
      readonly peer: NodeId;
      readonly lung: LungName;
      readonly local: Digest;
      readonly remote: Digest;
    }
  | {
      readonly type: 'reconciliation';
      readonly peer: NodeId;
      readonly lung: LungName;
      /** the last strategy used; `equal`: nothing had to be moved */
      readonly strategy: SyncStrategy;
      readonly pulled: number;
      readonly pushed: number;
      readonly roundTrips: number;
      readonly tookMs: number;
      readonly outcome: 'equal' | 'unlike' | 'failed';
      readonly reason: string;
    }
  /** a session changes to this strategy, and why */
  | {
      readonly type: 'strategy';
      readonly peer: NodeId;
      readonly lung: LungName;
      readonly strategy: SyncStrategy;
      readonly reason: string;
    }
  /**
   * since the last tick, fresh records went over HTTP to members that gossip does not reach, although the mode is P2P
   */
  | { readonly type: 'hedged'; readonly records: number; readonly members: number }
  /**
   * messages with this many bytes of records do not reach this member; `isRecord`: a single record, which is left out
   */
  | {
      readonly type: 'limited';
      readonly peer: NodeId;
      readonly lung: LungName;
      readonly bytes: number;
      readonly isRecord: boolean;
    }
  | { readonly type: 'conflict'; readonly key: string; readonly siblings: number }
  /**
   * a key had too many siblings or writers: this many of its records were replaced by one whose author may not have
   * seen them
   */
  | { readonly type: 'crowded'; readonly key: string; readonly siblings: number }
  /** an author signed one sequence twice; the records of both statements are kept */
  | {
      readonly type: 'equivocation';
      readonly author: NodeId;
      readonly sequence: number;
      /** the author's signed statements, see `evidenceOf` */
      readonly evidence: readonly [string, string];
    }
  /**
   * our store is a restored backup: peers have seen writes of ours that it does not have. Their sequences are not
   * reused
   */
  | { readonly type: 'restored'; readonly sequence: number; readonly peer: NodeId }
  /** a member begins to count for `w=`, or stops; `members`: how many count now, with this node */
  | {
      readonly type: 'member';
      readonly peer: NodeId;
      readonly counts: boolean;
      readonly reason: CountingReason;
      readonly members: number;
    }
  /** the catch-up after a start has ended; `recoveredFrom`: the member that returned lost records, null: no loss */
  | { readonly type: 'caught_up'; readonly recoveredFrom: NodeId | null }
  /** this node had lost records, has caught up with this many members, and counts for quorums again */
  | { readonly type: 'recovered'; readonly members: number }
  | { readonly type: 'collected'; readonly tombstones: number }
  /** the scrub or a reader found this many large values damaged in the store; `unrepaired`: all that need a member */
  | { readonly type: 'damaged'; readonly values: number; readonly unrepaired: number }
  /**
   * this member claims to have replaced or deleted values that are live here, without signed proof. The values are
   * kept; `keys` lists some of them
   */
  | {
      readonly type: 'disputed';
      readonly peer: NodeId;
      readonly records: number;
      readonly keys: readonly string[];
    }
  | { readonly type: 'clock'; readonly isSane: boolean; readonly offsetMs: number }
  /** stamps are `leadMs` ahead of a correct clock: new stamps follow the clock, and `own` records are rewritten */
  | { readonly type: 'stamps'; readonly leadMs: number; readonly own: number }
  /**
   * another live process has the identity of this member; `stops`: the identity is ours, and this process stops writing
   * because it is the younger one
   */
  | {
      readonly type: 'twin';
      readonly peer: NodeId;
      readonly instance: string;
      readonly sinceMs: number;
      readonly isOurs: boolean;
      readonly stops: boolean;
    }
  | {
      readonly type: 'refused';
      readonly peer: NodeId | null;
      readonly lung: LungName;
      readonly what: 'record' | 'message' | 'peer';
      readonly reason: string;
    };

/** An event with its time (ms since the epoch, wall clock) and a number that grows by one per event of a process. */
export interface DatedEvent {
  readonly id: number;
  readonly at: number;
  readonly event: LatticeEvent;
}
