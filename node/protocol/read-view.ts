/**
 * What readers see of a node: the HTTP API, the metrics, the lab's checks. Nothing here changes anything; every change
 * is an `Input`.
 *
 * All answers show the current state in memory, which may not be on disk yet. The runtime waits until it is.
 */
import type { SyncMode } from './events.ts';
import type { Digest, NodeId } from './ids.ts';
import type { LinkHealth } from './contact/detector.ts';
import type { CurrentMetadata } from './state/metadata.ts';
import type { SignedRecord } from './state/record.ts';
import type { Replica } from './state/replica.ts';
import type { Usage } from './state/write.ts';
import type { InitialSyncState } from './sync/initial-sync.ts';

/** What callers may ask the core between two steps. Changes go through `step` only. */
export interface ReadView {
  readonly state: StateView;
  mode(): ModeReport;
  /** Whether this node may stamp writes. */
  clock(): ClockReport;
  /** The local health multiplier, 1 to 9. @param now ms, monotonic */
  healthAt(now: number): number;
  /** Who counts for `w=`, and who is silent now: longest silent first. */
  members(): MembersReport;
  /** The zone that this node or another has; null: none that is known. */
  zoneOf(id: NodeId): string | null;
  /** The operator revoked this node, or admitted others only. All members ignore it. */
  isOutsider(id: NodeId): boolean;
  /** Whether the state has the author's writes with these sequences, or what has replaced them. */
  hasWrites(author: NodeId, from: number, to: number): boolean;
  /** In the order in which they were first met. */
  peers(): readonly PeerReport[];
  /** What the records take, in memory and in the store. `isShort`: members have records for which there was no room. */
  usage(): { readonly memory: Usage; readonly store: Usage; readonly isShort: boolean };
  /** Advice for the operator of a full node, in sentences. */
  howToFreeSpace(): string;
  /** Why values outlive their time-to-live now; null: they do not. */
  readonly expirySuspension: string | null;
  /** The absent members that hold back the collection of tombstones, if there are any. */
  awaitedByTombstones(): readonly NodeId[];
  /** The other members that count for `w=`. */
  counting(): readonly NodeId[];
  /** Large values that cannot be read: `lost` ones are asked from members, `unreachable` ones lie behind a bad page. */
  readonly damagedValues: { readonly lost: number; readonly unreachable: number };
  /** Why this node has stopped accepting writes; null: it accepts them. */
  readonly retirement: string | null;
  /** The store lost records that have not come back. */
  readonly isHealing: boolean;
  readonly initialSync: InitialSyncState;
  /** False while this node trusts no member, because it may lack revocations. See sync/recovery.ts. */
  readonly hasMemberList: boolean;
  /** False while this node recovers from a loss of records. See sync/recovery.ts. */
  readonly countsForQuorum: boolean;
  /** Returns what the recovery is waiting for, or null if the node is not recovering. */
  getRecoveryReport(): RecoveryReport | null;
  /** Increases whenever the result of `getMemberSnapshot` may have changed. */
  readonly memberListVersion: number;
  getMemberSnapshot(): MemberSnapshot;
  /** What the store keeps beside the records: to be read when a flush begins, before the next step. */
  metadata(): CurrentMetadata;
}

/** The progress of a node that has lost records, or of a newcomer that lacks the operator's member list. */
export interface RecoveryReport {
  /** What the node is fetching. */
  readonly stage: 'member_list' | 'records';
  /** How many intact members have supplied it, and how many are enough. */
  readonly received: number;
  readonly needed: number;
  /** The members that have not supplied it, or that are recovering themselves. */
  readonly awaited: readonly NodeId[];
}

/** What a node must know about its members even if its store is lost. */
export interface MemberSnapshot {
  /** The other members that count for `w=`. */
  readonly counting: readonly NodeId[];
  /** The members that this node has ever heard. */
  readonly heard: readonly NodeId[];
  /** The admissions and removals that the operator signed or, without an operator, that this node signed. */
  readonly certificates: readonly SignedRecord[];
}

/** Read-only access to the records. */
export type StateView = Pick<
  Replica,
  | 'entriesAfter'
  | 'get'
  | 'hasValue'
  | 'keysIn'
  | 'lastSerial'
  | 'live'
  | 'liveDots'
  | 'log'
  | 'record'
  | 'recordCount'
  | 'recordsOf'
  | 'rootWithout'
  | 'root'
  | 'siblingCount'
  | 'size'
  | 'tombstoneCount'
  | 'trie'
  | 'vector'
  | 'versionOf'
>;

/** Which lung carries the data, and why. `forced` is an operator’s choice; `lastSwitch` is null before the first. */
export interface ModeReport {
  readonly mode: SyncMode;
  readonly forced: 'P2P' | 'HTTP' | null;
  /** ms since the epoch */
  readonly since: number;
  readonly lastSwitch: {
    readonly from: SyncMode;
    readonly to: SyncMode;
    readonly reason: string;
    readonly at: number;
  } | null;
}

/** The verdict on this node’s wall clock (upkeep/own-clock.ts). While it is not sane, the node stamps no writes. */
export interface ClockReport {
  readonly isSane: boolean;
  /** our clock minus what it is compared with, ms */
  readonly offsetMs: number;
  /** `stamps`: compared with the stamps of the live records, as long as the peers have not confirmed our clock */
  readonly against: 'peers' | 'stamps';
}

/** What one peer last said about its state, and the failure detector’s verdict on it for each lung. */
export interface PeerReport {
  readonly id: NodeId;
  /** its store lost records, as it last said; null before it said anything */
  readonly isHealing: boolean | null;
  readonly root: Digest | null;
  /** it has all that is stored here up to this serial, and we have all that it had by then (sync/stability.ts) */
  readonly stableSerial: number;
  readonly p2p: LinkHealth;
  readonly http: LinkHealth;
}

/** A member that was met and is silent now. */
export interface AbsentMember {
  readonly id: NodeId;
  /** ms of this node's waking time */
  readonly silentMs: number;
  /** ms since the epoch; null: not known */
  readonly heardAtMs: number | null;
  /**
   * when it stops counting for `w=` if it stays silent and this node runs, ms since the epoch; null: it does not count
   */
  readonly countsUntilMs: number | null;
}

/** A zone with members that count for `w=`. This node is included. */
export interface ZoneReport {
  readonly name: string;
  readonly counted: number;
  /** how many of them would answer now */
  readonly reachable: number;
}

/** The numbers behind `w=`: how many members count, how many would answer now, and which are absent. */
export interface MembersReport {
  /** members on the list, this node included; null: nobody is admitted, everybody counts */
  readonly admitted: number | null;
  /** this node is on the list */
  readonly isMember: boolean;
  /** this node included */
  readonly counted: number;
  /** how many of them would answer now, this node included */
  readonly reachable: number;
  /** what `w=majority` needs */
  readonly majority: number;
  readonly absent: readonly AbsentMember[];
  /** the members with which a node of a large cluster keeps contact; null: all */
  readonly activeView: readonly NodeId[] | null;
  /** sorted by name */
  readonly zones: readonly ZoneReport[];
  /** who may have invented members, and how many; see members/roster.ts */
  readonly suspects: readonly { readonly id: NodeId; readonly members: number }[];
}
