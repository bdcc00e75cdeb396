/**
 * Defines the events that the protocol core emits about what happens in a node. The core knows nothing about logging or
 * metrics: node/observe turns these events into log lines, Prometheus metrics and event streams.
 *
 * The events are visible outside the process, so their type and field names stay unchanged for compatibility.
 */
import type { Digest, NodeId } from './ids.ts';

/** The name of a lung, which is one of the node's two transports: libp2p or HTTP. */
export type LungName = 'p2p' | 'http';

/** The lung that currently carries data, based on the messages that arrive. `NONE` means that no lung does. */
export type SyncMode = 'P2P' | 'HTTP' | 'NONE';

/** The health of one peer on one lung. `unknown` means that nothing has ever been received from the peer there. */
export type LinkState = 'unknown' | 'alive' | 'suspect' | 'dead';

/**
 * How a record reached this node: by a local `write`, by `gossip` over P2P, by a direct `push` over HTTP, or by `sync`
 * (anti-entropy, in which two nodes compare their states and repair the difference).
 */
export type RecordOrigin = 'write' | 'gossip' | 'push' | 'sync';

/**
 * The strategies of anti-entropy, from the cheapest to the most expensive:
 * - `equal`: The states were already equal.
 * - `delta`: The nodes compare version vectors, and transfer the missing records.
 * - `snapshot`: This is like `delta`, but most of the state is transferred.
 * - `descent`: The nodes compare their Merkle tries from the root downwards.
 */
export type SyncStrategy = 'equal' | 'delta' | 'snapshot' | 'descent';

/**
 * Why a member starts or stops counting towards write quorums:
 * - `met`: A message from the member was received, or the member was admitted.
 * - `left`: The member has left the cluster permanently.
 * - `dismissed`: The member is no longer on the member list.
 */
type MemberCountReason = 'met' | 'left' | 'dismissed';

/** Reports that a member has started or stopped counting towards write quorums (the `w=` parameter of a write). */
export interface MemberCountChange {
  readonly id: NodeId;
  /** Whether the member counts from now on. */
  readonly counts: boolean;
  readonly reason: MemberCountReason;
}

/** An event of a node. "Lattice" is the project's name for a cluster of nodes. */
export type LatticeEvent =
  /** One of this node's lungs has started or stopped. */
  | { readonly type: 'lung'; readonly lung: LungName; readonly state: 'up' | 'down'; readonly reason: string }
  /** The lung that carries data has changed. */
  | { readonly type: 'mode'; readonly from: SyncMode; readonly to: SyncMode; readonly reason: string }
  /** An operator has forced the use of one lung. A `mode` of null restores the automatic choice. */
  | { readonly type: 'forced'; readonly mode: 'P2P' | 'HTTP' | null }
  /** The health of a peer on one lung has changed. */
  | {
      readonly type: 'peer';
      readonly peer: NodeId;
      readonly lung: LungName;
      readonly from: LinkState;
      readonly to: LinkState;
      readonly reason: string;
    }
  /** The Merkle root of this node's state has changed. */
  | { readonly type: 'root'; readonly root: Digest; readonly size: number; readonly cause: RecordOrigin }
  /** A peer's Merkle root (`remote`) differs from this node's root (`local`). */
  | {
      readonly type: 'divergence';
      readonly peer: NodeId;
      readonly lung: LungName;
      readonly local: Digest;
      readonly remote: Digest;
    }
  /** An anti-entropy session with a peer has ended. */
  | {
      readonly type: 'reconciliation';
      readonly peer: NodeId;
      readonly lung: LungName;
      /** The last strategy that the session used. */
      readonly strategy: SyncStrategy;
      /** The number of records that this node received. */
      readonly pulled: number;
      /** The number of records that this node sent. */
      readonly pushed: number;
      readonly roundTrips: number;
      readonly tookMs: number;
      /** `unlike` means that the session finished, but the two roots still differ. */
      readonly outcome: 'equal' | 'unlike' | 'failed';
      readonly reason: string;
    }
  /** An anti-entropy session has changed to another strategy. */
  | {
      readonly type: 'strategy';
      readonly peer: NodeId;
      readonly lung: LungName;
      readonly strategy: SyncStrategy;
      readonly reason: string;
    }
  /**
   * Gossip over P2P has not reached some members in time, so new records were also sent to them over HTTP. The two
   * counts cover the time since the core's previous periodic tick.
   */
  | { readonly type: 'hedged'; readonly records: number; readonly members: number }
  /** Messages that contain `bytes` bytes of records are too large to reach this peer. */
  | {
      readonly type: 'limited';
      readonly peer: NodeId;
      readonly lung: LungName;
      readonly bytes: number;
      /** Whether a single record has this size. Such a record is left out of later messages. */
      readonly isRecord: boolean;
    }
  /** A key has several concurrent records. The records that do not win are called siblings. */
  | { readonly type: 'conflict'; readonly key: string; readonly siblings: number }
  /** A key had too many siblings or writers, so some of its records were replaced. */
  | {
      readonly type: 'crowded';
      readonly key: string;
      /** The number of records that were replaced by a record whose author may not have seen them. */
      readonly siblings: number;
    }
  /** An author has signed two different records with the same sequence number. Both records are kept. */
  | {
      readonly type: 'equivocation';
      readonly author: NodeId;
      readonly sequence: number;
      /** The author's two signed statements. See `formatCommitEvidence`. */
      readonly evidence: readonly [string, string];
    }
  /**
   * This node's store was restored from a backup: a peer has seen writes by this node that the store does not contain.
   * The node does not reuse the sequence numbers of those writes.
   */
  | { readonly type: 'restored'; readonly sequence: number; readonly peer: NodeId }
  /** A member has started or stopped counting towards write quorums. */
  | {
      readonly type: 'member';
      readonly peer: NodeId;
      /** Whether the member counts from now on. */
      readonly counts: boolean;
      readonly reason: MemberCountReason;
      /** The number of members that count now, including this node. */
      readonly members: number;
    }
  /** This node has caught up with the cluster after its start. */
  | {
      readonly type: 'caught_up';
      /** The member that supplied the records that this node had lost, or null if the node had lost none. */
      readonly recoveredFrom: NodeId | null;
    }
  /** After losing records, this node has caught up with `members` members, and counts towards quorums again. */
  | { readonly type: 'recovered'; readonly members: number }
  /** This node has garbage-collected tombstones (the records of deletes and expiries). */
  | { readonly type: 'collected'; readonly tombstones: number }
  /** A read, or the background check of the store, has found damaged large values. */
  | {
      readonly type: 'damaged';
      /** The number of damaged values that were just found. */
      readonly values: number;
      /** The total number of damaged values that must still be fetched from a member. */
      readonly unrepaired: number;
    }
  /**
   * A peer claims to have replaced or deleted values that this node still has, but the peer has no signed proof. This
   * node keeps the values.
   */
  | {
      readonly type: 'disputed';
      readonly peer: NodeId;
      readonly records: number;
      /** A sample of the affected keys. */
      readonly keys: readonly string[];
    }
  /** A peer has offered values whose tombstones this node has forgotten, so this node has written new tombstones. */
  | {
      readonly type: 'deleted_again';
      readonly peer: NodeId;
      readonly records: number;
      /** A sample of the affected keys. */
      readonly keys: readonly string[];
    }
  /** The result of checking this node's wall clock has changed. `isSane` is whether the clock is considered correct. */
  | { readonly type: 'clock'; readonly isSane: boolean; readonly offsetMs: number }
  /**
   * The timestamps of existing records are `leadMs` ahead of the true time, for example because a clock was wrong. This
   * node stops continuing from those timestamps, and follows its clock again. It also rewrites its own affected
   * records.
   */
  | {
      readonly type: 'stamps';
      readonly leadMs: number;
      /** The number of this node's own records that are rewritten. */
      readonly own: number;
    }
  /** A duplicate identity was found: a second running process uses the identity of the member `peer`. */
  | {
      readonly type: 'twin';
      readonly peer: NodeId;
      /** Identifies the second process. */
      readonly instance: string;
      /** Since when the second process has had the identity, in ms since the epoch. */
      readonly sinceMs: number;
      /** Whether the duplicated identity is this node's. */
      readonly isOurs: boolean;
      /**
       * Whether this process stops writing. It does if the duplicated identity is its own, and the other process
       * started first.
       */
      readonly stops: boolean;
    }
  /** This node has refused a record, a message or a peer. */
  | {
      readonly type: 'refused';
      readonly peer: NodeId | null;
      readonly lung: LungName;
      readonly what: 'record' | 'message' | 'peer';
      readonly reason: string;
    };

/** An event together with its time and a serial number. */
export interface TimestampedEvent {
  /** Increases by one with each event of a process. */
  readonly id: number;
  /** The wall-clock time of the event, in ms since the epoch. */
  readonly at: number;
  readonly event: LatticeEvent;
}
