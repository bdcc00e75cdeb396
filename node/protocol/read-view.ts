/**
 * Defines the read-only view of the protocol core (core.ts). The HTTP API, the metrics and the test checkers use this
 * view.
 *
 * The view shows the current state in memory, which may not be on disk yet. The runtime waits until the state is
 * durable before it responds to a client.
 *
 * Terms in this file:
 *
 * - A member *counts* if it is included in write quorums (the `w=` parameter of a write).
 * - A *lung* is one of the node's two transports, libp2p or HTTP.
 * - A *tombstone* is the record of a delete or an expiry.
 */
import type { SyncMode } from './events.ts';
import type { Digest, NodeId } from './ids.ts';
import type { LinkHealth } from './contact/detector.ts';
import type { CurrentMetadata } from './state/metadata.ts';
import type { SignedRecord } from './state/record.ts';
import type { Replica } from './state/replica.ts';
import type { QuotaUsage } from './state/write.ts';
import type { InitialSyncState } from './sync/initial-sync.ts';

/** The queries that callers may make between two steps of the core. A step is the processing of one input. */
export interface ReadView {
  readonly state: StateView;
  getModeReport(): ModeReport;
  /** Reports whether this node's clock is accurate enough to timestamp writes. */
  getClockReport(): ClockReport;
  /**
   * Returns the factor, from 1 to 9, by which this node lengthens its timeouts because it is overloaded.
   *
   * @param now The time on the monotonic clock, in ms.
   */
  getHealthMultiplier(now: number): number;
  /** Reports how many members count, and which members are currently silent. */
  getMembersReport(): MembersReport;
  /** This node's writes that are not known to be on a majority of the members. See upkeep/unconfirmed-writes.ts. */
  readonly unconfirmedWrites: {
    readonly count: number;
    /** All of this node's writes up to this sequence number are on a majority. It is passed to the next start. */
    readonly confirmedSequence: number;
  };
  /** Returns the zone (site or rack) of this node or of another node, or null if no zone is known. */
  findZone(id: NodeId): string | null;
  /**
   * Returns whether the given node is excluded from the cluster, so that all members ignore it. This is the case if the
   * operator has revoked the node, or admits members explicitly and has not admitted it.
   */
  isNonMember(id: NodeId): boolean;
  /** Returns whether this node has received the author's writes in this range, or later writes that replaced them. */
  hasWrites(author: NodeId, firstSequence: number, lastSequence: number): boolean;
  /** Returns a report for each peer, in the order of first contact. */
  getPeerReports(): readonly PeerReport[];
  /** Returns how much space the records occupy in memory and in the store. */
  getSpaceUsage(): {
    readonly memory: QuotaUsage;
    readonly store: QuotaUsage;
    /** Whether other members have records that this node refused for lack of space. */
    readonly lacksSpace: boolean;
  };
  /** Returns advice for the operator of a full node, as complete sentences. */
  getFreeSpaceAdvice(): string;
  /** The reason why values currently outlive their time-to-live, or null if they expire normally. */
  readonly expirySuspensionReason: string | null;
  /**
   * Lists the silent members that delay the garbage collection of tombstones. The list is empty if there are no
   * tombstones.
   */
  listMembersDelayingCollection(): readonly NodeId[];
  /** Lists the members that count, excluding this node. */
  listCountedMembers(): readonly NodeId[];
  /** The numbers of large values that cannot be read from the store. */
  readonly damagedValues: {
    /** The values that this node has lost, and is requesting from other members. */
    readonly lost: number;
    /** The values that cannot be reached, because a database page that leads to them is damaged. */
    readonly unreachable: number;
  };
  /** The reason why this node has stopped accepting writes, or null if it has not stopped. */
  readonly writeStopReason: string | null;
  /** Whether the store has lost records that the node has not yet fetched again. */
  readonly isHealing: boolean;
  /**
   * The progress of catching up with the cluster after the start: `running`, `done`, or `alone` if the node reaches no
   * peer from which it could catch up.
   */
  readonly initialSync: InitialSyncState;
  /**
   * Whether this node has the operator's list of members. Without the list, the node may be missing revocations, and
   * therefore trusts no member. See sync/recovery.ts.
   */
  readonly hasMemberList: boolean;
  /** Whether this node itself counts. This is false while the node is recovering lost records. */
  readonly countsForQuorum: boolean;
  /** Returns what the recovery is waiting for, or null if the node is not recovering. */
  getRecoveryReport(): RecoveryReport | null;
  /** Increases whenever the result of `getMemberSnapshot` may have changed. */
  readonly memberListVersion: number;
  getMemberSnapshot(): MemberSnapshot;
  /**
   * Returns the metadata that the store saves in addition to the records. The caller must read it when it begins to
   * write to disk, before the core's next step.
   */
  getMetadata(): CurrentMetadata;
}

/** The progress of a node that has lost records, or of a newcomer that lacks the operator's member list. */
export interface RecoveryReport {
  /** What the node is fetching. */
  readonly stage: 'member_list' | 'records';
  /** The number of members that have supplied that data. A member that has lost records itself is not included. */
  readonly received: number;
  /** The number of such members that is enough to finish the stage. */
  readonly needed: number;
  /** The members that have not supplied the data yet, or that are recovering themselves. */
  readonly awaited: readonly NodeId[];
}

/** What a node must know about the members even if its store is lost. It is saved in a separate file. */
export interface MemberSnapshot {
  /** The members that count towards write quorums, excluding this node. */
  readonly counting: readonly NodeId[];
  /** The members from which this node has ever received a message. */
  readonly heard: readonly NodeId[];
  /** The admissions and removals that the operator signed or, if there is no operator, that this node signed. */
  readonly certificates: readonly SignedRecord[];
}

/** Read-only access to the records. */
export type StateView = Pick<
  Replica,
  | 'listEntriesAfter'
  | 'get'
  | 'hasValue'
  | 'iterateKeys'
  | 'lastSerial'
  | 'getLiveRecords'
  | 'iterateLiveDots'
  | 'log'
  | 'findRecord'
  | 'countRecords'
  | 'getRecordsByDot'
  | 'computeRootWithout'
  | 'getRoot'
  | 'countSiblings'
  | 'countKeys'
  | 'tombstoneCount'
  | 'collectedTombstones'
  | 'trie'
  | 'vector'
  | 'getKeyVersion'
>;

/** Reports which lung carries the data, and why. */
export interface ModeReport {
  readonly mode: SyncMode;
  /** The mode that an operator has forced, or null if the node chooses the mode automatically. */
  readonly forced: 'P2P' | 'HTTP' | null;
  /** When the current mode began, in ms since the epoch. */
  readonly since: number;
  /** The latest change of the mode, or null if the mode has never changed. */
  readonly lastSwitch: {
    readonly from: SyncMode;
    readonly to: SyncMode;
    readonly reason: string;
    /** The time of the change, in ms since the epoch. */
    readonly at: number;
  } | null;
}

/** The result of checking this node's wall clock. See upkeep/own-clock.ts. */
export interface ClockReport {
  /** Whether the clock appears to be correct. The node refuses writes while this is false. */
  readonly isSane: boolean;
  /** This node's clock minus the reference time. */
  readonly offsetMs: number;
  /**
   * The source of the reference time. After a start, it is the timestamps of the stored records (`stamps`). Once the
   * peers have confirmed this node's clock, it is their clocks (`peers`).
   */
  readonly against: 'peers' | 'stamps';
}

/** What one peer last reported about its state, and the peer's health on each lung. */
export interface PeerReport {
  readonly id: NodeId;
  /** Whether the peer's store has lost records, or null if the peer has not reported its state yet. */
  readonly isHealing: boolean | null;
  /** The Merkle root that the peer last reported, or null if it has reported none. */
  readonly root: Digest | null;
  /**
   * The position in this node's store up to which the two nodes are known to be in sync. The peer has all records up to
   * this position, and this node has all records that the peer had at that time. See sync/stability.ts.
   */
  readonly stableSerial: number;
  readonly p2p: LinkHealth;
  readonly http: LinkHealth;
}

/** A known member that is currently silent. */
export interface AbsentMember {
  readonly id: NodeId;
  /** How long the member has been silent. Only the time during which this node was running is included. */
  readonly silentMs: number;
  /** When the member was last seen, in ms since the epoch, or null if that is unknown. */
  readonly lastSeenAtMs: number | null;
}

/** A zone (site or rack) that has members that count. The numbers include this node if it is in the zone. */
export interface ZoneReport {
  readonly name: string;
  /** The number of members in the zone that count. */
  readonly counted: number;
  /** The number of those members that would currently respond to a request. */
  readonly reachable: number;
}

/** The numbers that decide whether a write can reach its quorum. */
export interface MembersReport {
  /**
   * The number of members on the member list, including this node. It is null if there is no admission control, so that
   * every node counts.
   */
  readonly admitted: number | null;
  /** Whether this node is on the member list. */
  readonly isMember: boolean;
  /** The number of members that count, including this node. */
  readonly counted: number;
  /** The number of those members that would currently respond to a request, including this node. */
  readonly reachable: number;
  /** The members that would currently not respond. */
  readonly unreachable: readonly NodeId[];
  /** The number of members that a write with `w=majority` needs. */
  readonly majority: number;
  /** The members that are currently silent, starting with the member that has been silent longest. */
  readonly absent: readonly AbsentMember[];
  /** In a large cluster, this node stays in contact with only these members. Null if it stays in contact with all. */
  readonly activeView: readonly NodeId[] | null;
  /** The zones, sorted by name. */
  readonly zones: readonly ZoneReport[];
  /**
   * The members that seem to have admitted fake nodes to the cluster. `id` is the suspected member, and `members` is
   * the number of its admitted nodes that seem to be fake. See members/roster.ts.
   */
  readonly suspects: readonly { readonly id: NodeId; readonly members: number }[];
}
