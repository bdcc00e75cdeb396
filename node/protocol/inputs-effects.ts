/**
 * The complete interface of the pure core: what goes in (`Input`) and what comes out (`Effect`).
 *
 * The caller's duties, in order, for the effects of each step: make every `persist` durable, then perform the rest in
 * the order given. A flush also stores what the node knows besides its records (`ReadView.metadata`), as of the
 * flush's last step. Records in an input must have been verified (the brand says so); the core checks everything else.
 */
import type { LatticeEvent, LungName } from './events.ts';
import type { Awaited, BatchAcknowledgement, Relayed } from './gossip/batch.ts';
import type { Digest, NodeId, RecordId } from './ids.ts';
import type { MemberVerdict } from './members/certificate.ts';
import type { ShutdownNotice } from './members/shutdown.ts';
import type { Before } from './state/pending-changes.ts';
import type { LogEntry } from './state/log/log-page.ts';
import type { Dot, SignedRecord, VerifiedRecord } from './state/record.ts';
import type { VersionVector } from './state/version-vector.ts';
import type {
  Mismatch,
  Precondition,
  RecordSummary,
  StoredRecord,
  Usage,
  WriteEntry,
  Written,
} from './state/write.ts';
import type { SizeFailure } from './sync/page-size.ts';
import type { SyncReply, SyncRequest } from './sync/messages.ts';

/** What the driver passes with every input. The core reads no clock, so this is its only source of time. */
export interface Now {
  /** ms since the epoch; may jump */
  readonly wallMs: number;
  /** ms since some start; never goes back */
  readonly monotonicMs: number;
  /** the store refuses writes, so all changes stay in memory; absent: it accepts them */
  readonly isStoreFailing?: boolean;
  /** how many other nodes the settings and DNS point to; matters only until the node has caught up. Absent: 0 */
  readonly seeds?: number;
}

/** What a node reports about itself with every heartbeat and in every poll. */
export interface Beacon {
  readonly root: Digest;
  /** live records, tombstones and siblings included */
  readonly records: number;
  /** its wall clock, ms since the epoch; null where the lung does not carry it */
  readonly wallMs: number | null;
  /** it watches us, so it wants to hear our heartbeats */
  readonly isWatching: boolean;
  /** the sender is resting: its heartbeats are further apart */
  readonly isResting: boolean;
  /** the sender's store lost records and has not caught up since. Default false */
  readonly isHealing?: boolean;
  /** the sender has not caught up since its start, or is recovering from a loss. Default false */
  readonly isCatchingUp?: boolean;
  /** while it catches up: it knows of a node that it does not hear. Default false */
  readonly isWaiting?: boolean;
  /** it gets gossip from others, so we need not forward any to it. Default false */
  readonly isLazy?: boolean;
  /** the sender's version vector; null if the lung does not carry it, the roots are equal, or it is too long */
  readonly vector: VersionVector | null;
}

/** How many members, this one included, must have a write on disk before it is answered. */
export interface AckDemand {
  readonly need: number | 'majority' | 'all';
  /** how many zones those members must span; at most `need`. Absent: anywhere */
  readonly zones?: number;
  readonly timeoutMs: number;
  /** whether the answer must have the signatures of those members. Default false */
  readonly withSignatures?: boolean;
}

/** Members' signed statements that these records are on their disks (state/acknowledgement.ts). */
export interface Acknowledgement {
  /** in the order in which they were signed; records of other writes may be among them */
  readonly records: readonly RecordId[];
  readonly signatures: readonly { readonly member: NodeId; readonly signature: Uint8Array }[];
}

export type WriteOutcome =
  | {
      readonly ok: true;
      readonly written: readonly Written[];
      /** members that have it on disk, this one included */
      readonly acks: number;
      /** only if requested: what these members signed */
      readonly acknowledgements?: readonly Acknowledgement[];
    }
  /** durable here, and it will spread; but too few members had it in time */
  | {
      readonly ok: false;
      readonly reason: 'acks';
      readonly acks: number;
      readonly need: number;
      /** only if zones were requested: how many zones have the write */
      readonly zones?: { readonly have: number; readonly need: number };
    }
  /** not written: fewer zones are reachable than were requested; both lists are sorted */
  | {
      readonly ok: false;
      readonly reason: 'zones';
      readonly reachable: readonly string[];
      readonly unreachable: readonly string[];
      readonly need: number;
    }
  /** not written: fewer members can be reached than were asked for */
  | { readonly ok: false; readonly reason: 'members'; readonly reachable: number; readonly need: number }
  /** not written: this node's clock is too far from its peers' */
  | { readonly ok: false; readonly reason: 'clock'; readonly detail: string }
  /** not written: its deadline passed before its turn came */
  | { readonly ok: false; readonly reason: 'late' }
  /** not written: the operator has not admitted this node, so no member would accept the write */
  | { readonly ok: false; readonly reason: 'outsider' }
  /** not written: the store lost records, and a healing node signs nothing */
  | { readonly ok: false; readonly reason: 'healing' }
  /** not written: the write has a condition or needs a quorum, and this node is recovering from a loss of records */
  | { readonly ok: false; readonly reason: 'recovering' }
  /** not written: an older live process has this node's identity */
  | { readonly ok: false; readonly reason: 'twin'; readonly detail: string }
  /** not written: the condition does not hold, or there is nothing to delete */
  | Mismatch
  /** not written: no room in memory, or in the store */
  | ({
      readonly ok: false;
      readonly reason: 'full';
      readonly of: 'memory' | 'store';
      readonly remedy: string;
    } & Usage)
  /** invalid entries: a limit, a lone surrogate */
  | { readonly ok: false; readonly reason: 'invalid'; readonly detail: string };

/** One timer per name; setting it again replaces it. */
export type TimerName = 'tick' | 'beat' | 'gossip' | 'collect' | `poll:${string}` | `acks:${number}`;

/** Its entries are written all or none. */
export interface WriteRequest {
  /** the caller's number for this request, returned with its reply */
  readonly request: number;
  readonly entries: readonly WriteEntry[];
  readonly precondition: Precondition | null;
  /** null: this node alone */
  readonly acks: AckDemand | null;
  /** ms since the epoch; after it, the caller answers `late` and does not step the write. Absent: none */
  readonly deadlineMs?: number | undefined;
  /** instead of the entries: this node signs that it stops, see members/shutdown.ts */
  readonly shutdown?: ShutdownNotice;
  /** instead of the entries: an admission or removal of other nodes to sign, see members/certificate-index.ts */
  readonly verdict?: MemberVerdict;
  /** instead of the entries: where this node's audit log ends, see members/audit-end.ts */
  readonly auditEnd?: string;
}

/** What is known of the time before the store lost records. */
export interface Loss {
  /** when the loss was found, ms since the epoch */
  readonly atMs: number;
  /** the members that the node had heard by then; null: that list is lost too */
  readonly members: readonly NodeId[] | null;
}

/** What a node that has lost records knows about the quorums that it was part of. See sync/recovery.ts. */
export interface RecoveryPlan {
  /** The other members that counted for `w=` before the loss, as far as they are known. */
  readonly formerMembers: readonly NodeId[];
  /** A copy of the member list has survived, and was up to date at the time of the loss. */
  readonly isMemberListCurrent: boolean;
}

/** What the node found in its state directory. */
export interface StartConditions {
  /** What the store lost, or null if the store is intact. */
  readonly loss: Loss | null;
  /** The node has never caught up, so the values that it has do not show that it knows the cluster. */
  readonly isJoining?: boolean;
  /** Present if the node has lost records in any way, including a restore, and has not recovered since. */
  readonly recovery?: RecoveryPlan | null;
  /** The certificates that were kept outside a store that has lost records. */
  readonly savedCertificates?: readonly VerifiedRecord[];
}

export type Input =
  /** always the first input */
  | ({ readonly type: 'start' } & StartConditions)
  | { readonly type: 'timer'; readonly timer: TimerName }
  | { readonly type: 'lung'; readonly lung: LungName; readonly state: 'up' | 'down'; readonly reason: string }
  | {
      readonly type: 'link';
      readonly peer: NodeId;
      readonly lung: LungName;
      readonly state: 'up' | 'down';
      readonly reason: string;
    }
  | {
      readonly type: 'peer-seen';
      readonly peer: NodeId;
      readonly lung: LungName;
      /** round trip in ms where one was measured */
      readonly rttMs: number | null;
      readonly beacon: Beacon | null;
      /** the peer's wall clock if it came without a beacon, ms since the epoch */
      readonly wallMs?: number;
    }
  | { readonly type: 'silent'; readonly peer: NodeId; readonly lung: LungName; readonly reason: string }
  /** in the order in which they are applied */
  | { readonly type: 'write'; readonly writes: readonly WriteRequest[] }
  | {
      readonly type: 'gossip';
      readonly peer: NodeId;
      readonly records: readonly VerifiedRecord[];
      /** absent: nobody waits for acknowledgements, or not all records were genuine */
      readonly awaited?: Awaited | null;
    }
  /** this member has all records of a batch on its disk, if the signature is genuine */
  | ({ readonly type: 'acknowledged'; readonly peer: NodeId } & BatchAcknowledgement)
  /** this member passes on acknowledgements of others */
  | ({ readonly type: 'relayed'; readonly peer: NodeId } & Relayed)
  /** a request from this member has arrived and is still being verified; `records` are those verified so far */
  | {
      readonly type: 'request-arriving';
      readonly peer: NodeId;
      readonly lung: LungName;
      readonly records?: readonly VerifiedRecord[];
    }
  | {
      readonly type: 'request-received';
      readonly peer: NodeId;
      readonly lung: LungName;
      readonly exchange: number;
      readonly message: SyncRequest<VerifiedRecord>;
      /** the most records in the answer; default: as many as fit into a message */
      readonly recordsMax?: number;
    }
  /**
   * part of a page of records that continues after `after`; the rest is still being verified and comes with `response-received`
   */
  | {
      readonly type: 'response-arriving';
      readonly peer: NodeId;
      readonly lung: LungName;
      readonly exchange: number;
      readonly after: Dot | null;
      readonly records: readonly VerifiedRecord[];
    }
  | {
      readonly type: 'response-received';
      readonly peer: NodeId;
      readonly lung: LungName;
      readonly exchange: number;
      readonly message: SyncReply<VerifiedRecord>;
    }
  | {
      readonly type: 'request-failed';
      readonly peer: NodeId;
      readonly lung: LungName;
      readonly exchange: number;
      readonly reason: string;
      /** whether the message's size may have caused the failure; absent: no sign of that */
      readonly doubt?: SizeFailure;
    }
  /**
   * another live process has the identity of this member; `isOlder`: the identity is ours, and that process started
   * first
   */
  | {
      readonly type: 'twin';
      readonly peer: NodeId;
      readonly instance: string;
      readonly sinceMs: number;
      readonly isOlder: boolean;
    }
  /** certificates that the operator signed, see members/certificate.ts */
  | { readonly type: 'certified'; readonly records: readonly VerifiedRecord[] }
  | { readonly type: 'force'; readonly mode: 'P2P' | 'HTTP' | null };

export type Effect =
  | {
      readonly type: 'persist';
      readonly put: readonly StoredRecord[];
      readonly remove: readonly number[];
      /** one entry for each change of a key; the first of a key has its live records before this step */
      readonly before: readonly Before[];
      /** what this node signed in this step */
      readonly commits: readonly LogEntry[];
      /** last sequence this node used, and the greatest stamp it has seen: durable before use */
      readonly sequence: number;
      readonly wallMs: number;
      readonly counter: number;
    }
  | { readonly type: 'reply'; readonly request: number; readonly outcome: WriteOutcome }
  /** fresh records to every member that gossip reaches */
  | {
      readonly type: 'publish';
      readonly records: readonly SignedRecord[];
      /** this node waits for acknowledgements; null: it does not */
      readonly awaited: Awaited | null;
    }
  /** to the author of a batch, over P2P: its records are durable here */
  | ({ readonly type: 'acknowledge'; readonly peer: NodeId } & BatchAcknowledgement)
  /** acknowledgements on their way to the author of a batch, over P2P; this node's own may be among them */
  | ({ readonly type: 'relay'; readonly peer: NodeId } & Relayed)
  /** the P2P lung must link with these members only; null: with all */
  | { readonly type: 'view'; readonly peers: readonly NodeId[] | null }
  /** a heartbeat on the direct stream of a P2P link */
  | { readonly type: 'beat'; readonly peer: NodeId; readonly beacon: Beacon }
  /**
   * a conditional poll over HTTP: `peer-seen` when it answers, `silent` when it does not; answers early when the peer's
   * root differs from `root`
   */
  | { readonly type: 'poll'; readonly peer: NodeId; readonly root: Digest; readonly waitMs: number }
  | {
      readonly type: 'send-request';
      readonly peer: NodeId;
      readonly lung: LungName;
      readonly exchange: number;
      readonly message: SyncRequest;
    }
  | { readonly type: 'send-response'; readonly exchange: number; readonly message: SyncReply }
  /** give up a P2P connection that has gone silent; the lung redials on its own schedule */
  | { readonly type: 'reset'; readonly peer: NodeId; readonly lung: LungName }
  | { readonly type: 'timer'; readonly timer: TimerName; readonly afterMs: number | null }
  | { readonly type: 'emit'; readonly event: LatticeEvent };

export type { Precondition, RecordSummary, WriteEntry, Written };
