/**
 * The interfaces between the modules. The runtime and the adapters (lungs, storage, signing, http, observe) implement
 * or use them, and never import one another; app/ connects them.
 */
import type { Held } from './protocol/backup/format.ts';
import type { AckDemand, Beacon, Precondition, WriteEntry, WriteOutcome } from './protocol/inputs-effects.ts';
import type { DatedEvent, LinkState, LungName, SyncMode } from './protocol/events.ts';
import type { Digest, NodeId } from './protocol/ids.ts';
import type { MembersReport } from './protocol/read-view.ts';
import type { MemberVerdict } from './protocol/members/certificate.ts';
import type { LogEnd } from './protocol/state/log/author-log.ts';
import type { CommitLog } from './protocol/state/log/commit-log.ts';
import type { KeyRange, Walk } from './protocol/state/key-range.ts';
import type { LogEntry } from './protocol/state/log/log-page.ts';
import type { Dot, SignedRecord, VerifiedRecord } from './protocol/state/record.ts';
import type { VersionVector } from './protocol/state/version-vector.ts';
import type { Usage } from './protocol/state/write.ts';
import type { SizeFailure } from './protocol/sync/page-size.ts';

/** Reaches the other members: a transport with its exchange discipline. It carries bytes and knows no records. */
export interface Lung {
  readonly name: LungName;
  /** Resolves when the lung works, throws a named error with a `code` when it cannot. */
  start(sink: LungSink): Promise<void>;
  /** Ends every socket, timer and pending exchange. Idempotent; safe before `start` ended. */
  stop(): Promise<void>;
  /**
   * Never throws and never blocks. Failures come back through the sink, which is never called before `perform` returns:
   * what fails at once is reported in a later turn, and not at all after `stop`.
   */
  perform(effect: LungEffect): void;
  /**
   * Adds an address at which a member may be: a multiaddr for p2p, a base URL for http.
   *
   * @param isTold another member reported the address: it is tried a few times, and forgotten unless a member answers
   *   there
   * @param source the member that named the address; absent: the settings or DNS. P2P keeps only a few from each member
   */
  addAddress(address: string, isTold?: boolean, source?: NodeId): void;
}

/** The keys that make a node a member of its cluster. They may change while the node runs. */
export interface ClusterKeys {
  /** for everything that this node sends */
  readonly own: Uint8Array;
  /** second key that members may use while the cluster's key is being changed; null: none */
  readonly accepted: Uint8Array | null;
}

/** A member with its addresses, as another member knows it: multiaddrs and base URLs. */
export interface ToldMember {
  readonly peer: NodeId;
  readonly addresses: readonly string[];
}
/** Members in one message, and addresses of each. */
export const TOLD_MEMBERS_MAX = 64;
export const TOLD_ADDRESSES_MAX = 4;
/** Both lungs forget an address where nobody answers after this time, unless it is named again. A guess. */
export const ADDRESS_FORGET_MS = 600_000;

/** Receives everything that a lung observes. */
export type LungSink = (event: LungEvent) => void;

/** The largest message of gossip. Larger ones are never sent, and refused when they arrive. */
export const MESSAGE_BYTES_MAX = 1_048_576;

/** An estimate of the memory that a client's waiting request holds, without its headers, body and answer. */
export const REQUEST_BYTES = 4_096;
/** The largest question or answer of anti-entropy. A larger one ends its stream. */
export { EXCHANGE_BYTES_MAX } from './protocol/sync/messages.ts';

/** What the runtime asks a lung to do. */
export type LungEffect =
  | { readonly type: 'publish'; readonly bytes: Uint8Array }
  /** to this member alone; lost when there is no link */
  | { readonly type: 'acknowledge'; readonly peer: NodeId; readonly bytes: Uint8Array }
  | { readonly type: 'beat'; readonly peer: NodeId; readonly beacon: Beacon }
  | { readonly type: 'poll'; readonly peer: NodeId; readonly root: Digest; readonly waitMs: number }
  | {
      readonly type: 'send-request';
      readonly peer: NodeId;
      readonly exchange: number;
      readonly bytes: Uint8Array;
      readonly timeoutMs: number;
    }
  | { readonly type: 'reset'; readonly peer: NodeId }
  /** link with these members only, and with those that dial us; null: with all. It may come before `start` */
  | { readonly type: 'view'; readonly peers: readonly NodeId[] | null };

/** What a lung reports. `peer` is authenticated; everything that the peer says may be false. */
export type LungEvent =
  /**
   * an authenticated link to this member is up (p2p: connected and subscribed to the topic; http: an encrypted answer)
   */
  | { readonly type: 'link'; readonly peer: NodeId; readonly state: 'up'; readonly address: string }
  /** the last link to this member is certainly down (closed, reset, aborted), not merely silent */
  | { readonly type: 'link'; readonly peer: NodeId; readonly state: 'down'; readonly reason: string }
  /** this member was heard */
  | {
      readonly type: 'peer-seen';
      readonly peer: NodeId;
      readonly rttMs: number | null;
      readonly beacon: Beacon | null;
      /** the member's wall clock, if the message had no beacon; ms since the epoch */
      readonly wallMs?: number;
    }
  /** a poll of this member failed */
  | { readonly type: 'silent'; readonly peer: NodeId; readonly reason: string }
  | { readonly type: 'gossip'; readonly peer: NodeId; readonly bytes: Uint8Array }
  | { readonly type: 'acknowledged'; readonly peer: NodeId; readonly bytes: Uint8Array }
  /**
   * a member asks; `answer` is called once with the reply, or with null to refuse. The lung calls `taken` when the
   * whole reply has been sent
   */
  | {
      readonly type: 'request-received';
      readonly peer: NodeId;
      readonly bytes: Uint8Array;
      readonly answer: (bytes: Uint8Array | null, taken?: () => void) => void;
      /** whether the member still waits for the reply; absent: it does */
      readonly isAwaited?: () => boolean;
    }
  | {
      readonly type: 'response-received';
      readonly peer: NodeId;
      readonly exchange: number;
      readonly bytes: Uint8Array;
      readonly rttMs: number;
    }
  | {
      readonly type: 'request-failed';
      readonly peer: NodeId;
      readonly exchange: number;
      readonly reason: string;
      /** whether the size of the message may be the reason; absent: no sign of it */
      readonly doubt?: SizeFailure;
    }
  /** another live process has the identity of this member, or our own: its messages are signed with that key */
  | {
      readonly type: 'twin';
      readonly peer: NodeId;
      readonly instance: string;
      /** when it started, ms since the epoch */
      readonly sinceMs: number;
      /** it has our own identity, and started before us */
      readonly isOlder: boolean;
    }
  /** a peer without the cluster's key, or a broken message, was refused */
  | {
      readonly type: 'refused';
      readonly peer: NodeId | null;
      readonly what: 'message' | 'peer';
      readonly reason: string;
    };

/**
 * The purpose of a lung's bytes; `poll`: asks for a peer's state over HTTP; `probe`: finds out who lives at an address.
 */
export type TrafficKind = 'beat' | 'gossip' | 'exchange' | 'poll' | 'probe';
/** Called for each message that a lung sends or receives, so it must be cheap. */
export type CountBytes = (direction: 'in' | 'out', kind: TrafficKind, bytes: number) => void;

/**
 * What one write to the store changes, atomically. Serials are numbers chosen by the core and never reused within a
 * process.
 */
export interface StoreBatch {
  readonly put: readonly { readonly serial: number; readonly bytes: Uint8Array }[];
  readonly remove: readonly number[];
  readonly meta: BatchMeta;
  /** what this node signed, for its log of commits; absent: nothing */
  readonly commits?: readonly LogEntry[];
}

/** The meta that one write stores. Its metadata may be only an addendum to the stored one (metadata-log.ts). */
export interface BatchMeta extends StoreMeta {
  /** Size in bytes of the stored metadata to which this metadata is appended. Absent: it replaces the stored one. */
  readonly follows?: number;
}

/** The metadata that is stored atomically with each batch of records. */
export interface StoreMeta {
  /** the last sequence that this node used for a record of its own */
  readonly sequence: number;
  /** the greatest stamp seen */
  readonly wallMs: number;
  readonly counter: number;
  /** opaque to the store; null: never written */
  readonly metadata: Uint8Array | null;
}

/** Damage in the store. */
export interface StoreFault {
  /** the damaged record's serial; null: records are missing altogether */
  readonly serial: number | null;
  /** the store replaces one that was lost as a whole */
  readonly isTotal: boolean;
  readonly detail: string;
  /** the start of the damaged bytes, not to be trusted; null: nothing is left */
  readonly bytes: Uint8Array | null;
}

/** The operator creates this file in the state directory to accept the loss of what is damaged. */
export const ACCEPT_LOSS_FILE = 'accept-loss';

/** The node's durable store of records and metadata. */
export interface Storage {
  /**
   * All sound records in serial order, for a start. A record's bytes are valid until the next one is read.
   *
   * @param damaged called for damage while the records are read; each load reports it again until `dropDamaged`.
   *   Without it the first damage throws StorageCorruptError. Damage to `meta` always throws.
   */
  load(damaged?: (fault: StoreFault) => void): {
    readonly meta: StoreMeta | null;
    readonly records: Iterable<{ readonly serial: number; readonly bytes: Uint8Array }>;
  };
  /**
   * Resolves when the batch is durable: it survives SIGKILL and power loss. Batches become durable in the order of the
   * calls.
   */
  write(batch: StoreBatch): Promise<void>;
  /**
   * The sound bytes under a serial, valid until the next call. Null when there are none; what was written a moment ago
   * may not be there yet.
   */
  read(serial: number): Uint8Array | null;
  /** Removes what the last load found damaged, and stores this meta. Call it before any write. */
  dropDamaged(meta: StoreMeta): Promise<void>;
  close(): Promise<void>;
}

/** A batch of records as the core has them. */
export interface RecordBatch extends Omit<StoreBatch, 'put'> {
  /** by serial */
  readonly put: ReadonlyMap<number, SignedRecord>;
}

/** How far a store is from filling its disk. */
export interface DiskSpace {
  readonly roomBytes: number; // free on the disk, plus the part of LMDB's file behind its last page
  readonly usedBytes: number; // LMDB's file up to its last page
  readonly liveBytes: number; // the part of `usedBytes` that is not free pages
  readonly leafBytes: number; // the part of `liveBytes` that holds small values
}

/** Stores batches for the group commit. */
export interface BatchWriter {
  /** Resolves when the batch is durable, as for `Storage.write`. */
  writeRecords(batch: RecordBatch): Promise<void>;
}

/** Verifies the signatures of members' records. */
export interface Verifier {
  /**
   * Checks each record as `verifyRecord` does. A later call may be answered first. The caller limits how many records
   * wait.
   *
   * @param told called once with a verdict per record, in order; possibly before `verify` returns
   */
  verify(
    records: readonly SignedRecord[],
    told: (verdicts: readonly (VerifiedRecord | null)[]) => void,
  ): void;
}

/** Time and timers. Tests pass a clock that they advance by hand. */
export interface Clock {
  /** ms since the epoch; may jump */
  wallMs(): number;
  /** ms since some start; never goes back */
  monotonicMs(): number;
  /** @returns a function that cancels */
  after(ms: number, run: () => void): () => void;
}

/** The log. Keep the message constant, and put the facts into fields. Fields named like a secret are redacted. */
export interface Logger {
  error(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  debug(message: string, fields?: LogFields): void;
}
/**
 * `tag` is printed as `[TAG]` in front of the message: STARTUP, LATTICE_P2P, P2P_HEARTBEAT, HTTP_SYNC, RECONCILIATION
 */
export type LogFields = { readonly tag?: string } & Readonly<Record<string, unknown>>;

/** Ed25519 key of this node, kept in the state directory. */
export interface Identity {
  readonly id: NodeId;
  /** 32 bytes */
  readonly publicKey: Uint8Array;
  /** 32 bytes; never logged */
  readonly seed: Uint8Array;
  /** 64 bytes over the given bytes */
  sign(bytes: Uint8Array): Uint8Array;
}

/** The health of one peer over one lung. Times are in ms; null: not measured yet. */
export interface LinkStatus {
  readonly state: LinkState;
  readonly lastHeardMs: number | null;
  readonly rttMs: number | null;
}

/** One peer, as the status shows it. */
export interface PeerStatus {
  readonly peerId: NodeId;
  readonly zone: string | null;
  readonly url: string | null;
  readonly p2p: LinkStatus;
  readonly http: LinkStatus;
  readonly root: Digest | null;
  /** see `PeerReport` */
  readonly stableSerial: number;
}

/** A snapshot of the node, for `/api/lattice/p2p/status` and the metrics. */
export interface NodeStatus {
  readonly name: string;
  /** the slot of a shared volume that holds the state; null: the node has a state directory of its own */
  readonly slot: number | null;
  readonly peerId: NodeId;
  readonly zone: string | null;
  readonly p2p: {
    readonly enabled: boolean;
    readonly started: boolean;
    readonly error: string | null;
    readonly topic: string;
    readonly listenMultiaddrs: readonly string[];
    readonly bootstrapPeers: readonly string[];
  };
  readonly httpUrls: readonly string[];
  readonly mode: SyncMode;
  readonly forcedMode: 'P2P' | 'HTTP' | null;
  /** ms since the epoch */
  readonly modeSince: number;
  readonly lastSwitch: {
    readonly from: SyncMode;
    readonly to: SyncMode;
    readonly reason: string;
    readonly at: number;
  } | null;
  readonly root: Digest;
  /** keys that have a value */
  readonly size: number;
  /** concurrent records that lost, and stay until the next write of their key */
  readonly siblings: number;
  /** deletes that are not collected yet */
  readonly tombstones: number;
  /** approximate space that the records take, and its limit; Infinity: no limit */
  readonly usage: { readonly memory: Usage; readonly store: Usage };
  readonly peers: readonly PeerStatus[];
  /** the members that count for `w=` */
  readonly members: Omit<MembersReport, 'reachable' | 'suspects'> & {
    /** The other members that count, including those with which this node has no link. */
    readonly counting: readonly NodeId[];
  };
  /** the local health multiplier, 1 to 9; see protocol/local-health.ts */
  readonly localHealth: number;
  readonly conditions: readonly Condition[];
}

/** Something that is wrong with the node now; see app/conditions.ts. */
export interface Condition {
  readonly name: string;
  /** false: a warning */
  readonly blocksReadiness: boolean;
  readonly text: string;
  readonly remedy: string;
}

/** The winning record of a key, with its siblings. */
export interface ReadEntry {
  readonly key: string;
  /** JSON text; null: the winner is a tombstone, shown because concurrent writes lost to it (`siblings`) */
  readonly value: string | null;
  readonly version: string;
  readonly author: NodeId;
  /** ms since the epoch, from the record's stamp */
  readonly timestamp: number;
  /** when the value expires, ms since the epoch; absent: never */
  readonly expiresAt?: number;
  /** concurrent records that lost; value null is a concurrent delete */
  readonly siblings: readonly {
    readonly value: string | null;
    readonly version: string;
    readonly author: NodeId;
    readonly timestamp: number;
  }[];
}

/** Which keys a listing shows, and in which order. */
export type Listed = KeyRange & Walk;

/** One page of a listing of keys. */
export interface KeyPage {
  readonly keys: readonly string[];
  /** the last key of the page when more keys follow, else null */
  readonly next: string | null;
}

/** An event for a watcher. `cursor`: where a new watcher would resume after this event. */
export type Watched = { readonly cursor: string } & (
  | { readonly type: 'put'; readonly entry: ReadEntry }
  | { readonly type: 'delete'; readonly key: string; readonly isExpired?: true }
  /** the snapshot omits this key, because its value is damaged */
  | { readonly type: 'unreadable'; readonly key: string }
  /** earlier events are void: all entries follow, in the order of their keys */
  | { readonly type: 'snapshot' }
  /** the snapshot is complete */
  | { readonly type: 'live' }
);

/** One reader of changes. */
export interface Watch {
  readonly cursor: string;
  /** The next events, up to about `bytesMax` of keys and values. Empty: wait until woken. */
  next(bytesMax: number): readonly Watched[];
  close(): void;
}

/** A JSON document that a third party can check offline; see protocol/state/proof/proof-document.ts. */
export type ProofDocument = object;

/** The outcome of a write, with the root of the durable state at that time, which includes the write. */
export type WriteAnswer = WriteOutcome & { readonly root: Digest };

/**
 * What an answer claims: that keys are absent, or that the node has all records. A member that hears nobody claims the
 * first, as it would in any partition.
 */
export type Need = 'absence' | 'all';

/** The writes of one author from one sequence to another, both included. */
export interface Span {
  readonly author: NodeId;
  /** no sequence is unused from this one up to `to`, so spans of the same run can be joined */
  readonly run: number;
  readonly from: number;
  readonly to: number;
}

/** The Merkle root and size of the durable state. */
export interface StateSummary {
  readonly root: Digest;
  /** keys that have a value */
  readonly size: number;
  /** the end of the log of this node's own commits; null: unknown */
  readonly log: LogEnd | null;
  /** what the node had seen at this root; absent unless it was asked for, is short enough and is durable */
  readonly vector?: VersionVector | null;
}

/** Something that an operator did, for the audit log. */
export interface OperatorAction {
  readonly action:
    | 'accept-loss'
    | 'acknowledge'
    | 'backup'
    | 'leave'
    | 'members'
    | 'reload'
    | 'restore'
    | 'switch';
  /** the name of the token, or what stood in for one */
  readonly by: string;
  /** the client's address; null: it was done on the machine */
  readonly from: string | null;
  readonly detail: Readonly<Record<string, unknown>>;
}

/**
 * What the HTTP API asks of the node. Reads wait for the flush under way, so nothing is shown that a crash could undo.
 */
export interface LatticeApi {
  /** Resolves when the records are durable here. Rejects with StorageFailedError or NodeStoppingError. */
  write(
    entries: readonly WriteEntry[],
    precondition: Precondition | null,
    acks: AckDemand | null,
    deadlineMs?: number,
  ): Promise<WriteAnswer>;
  /**
   * Returns a promise only if it waits until the key's last change is durable. When too many reads wait, it shows the
   * older, durable entry instead. With `isForProof` it always waits, to show the same state as `proof`.
   */
  read(key: string, options?: { readonly isForProof: boolean }): ReadEntry | null | Promise<ReadEntry | null>;
  /** Spans that contain these writes. A key without a dot stands for its live records. */
  spansOf(writes: readonly { readonly key: string; readonly dot?: Dot }[]): readonly Span[];
  /** Whether reads show these writes, or what has replaced them. */
  hasSpan(span: Span): boolean;
  /** The node is part of a cluster, but reaches no other member. */
  isCutOff(): boolean;
  /** A proof of inclusion or non-inclusion in the state at the time of the call. */
  proof(key: string): Promise<ProofDocument>;
  /** The node's own commits that a checkpoint may cover, valid in this turn of the event loop; null: none. */
  commitLog(): CommitLog | null;
  /** @param hasVector for a member's poll */
  state(hasVector?: boolean): Promise<StateSummary>;
  /** Waits up to `waitMs` while the root is still `root`, or until `signal` aborts. */
  awaitChange(root: string, waitMs: number, signal: AbortSignal): Promise<void>;
  /**
   * Live entries in the order of the keys' UTF-8 bytes. A page ends before `bytesMax` of values, siblings included, but
   * has at least one entry. `next` is its last key when more follow.
   *
   * @param isLenient a damaged value does not fail the page; its key is in `unreadable`
   */
  entries(
    listed: Listed,
    limit: number,
    bytesMax: number,
    isLenient?: boolean,
  ): Promise<{
    readonly entries: readonly ReadEntry[];
    readonly unreadable?: readonly string[];
    readonly next: string | null;
  }>;
  /** Only the keys, without reading a value. */
  keys(listed: Listed, limit: number): Promise<KeyPage>;
  /**
   * Follows the keys under a prefix.
   *
   * @param cursor from an earlier watch, `now`, or null to start with a snapshot. An unknown cursor acts like null
   * @param wake called when there may be more events
   * @param isLenient a damaged value does not fail the snapshot
   */
  watch(prefix: string, cursor: string | null, wake: () => void, isLenient?: boolean): Watch;
  status(): NodeStatus;
  force(mode: 'P2P' | 'HTTP' | null): void;
  /**
   * Takes certificates that the cluster's operator signed. Resolves when they are durable here; `reason`: why one of
   * them was rejected
   */
  certify(certificates: readonly Uint8Array[]): Promise<{ ok: true } | { ok: false; reason: string }>;
  /**
   * Without an operator's key: this node signs what it is told about members, and acts on it. Resolves as `certify`
   * does
   */
  judge(verdict: MemberVerdict): Promise<{ ok: true } | { ok: false; reason: string }>;
  /**
   * This node leaves the cluster for good and ends. Resolves when most others have its data, or with the reason why it
   * stays
   */
  leave(): Promise<string | null>;
  /**
   * The whole state of one moment as a file, piece by piece (protocol/backup/format.ts). Whoever stops reading must
   * call `return`, as a loop over it does.
   */
  backup(held: Held): AsyncGenerator<Uint8Array, void, undefined>;
  /**
   * Waits briefly until the node has caught up since its start. `read` and `write` do that themselves; call it before
   * a listing, proof, watch or backup.
   *
   * @throws NodeCatchingUpError
   */
  caughtUp(need: Need): Promise<void>;
  conditions(): readonly Condition[];
  subscribe(listener: (event: DatedEvent) => void): () => void;
  sign(bytes: Uint8Array): Uint8Array;
}
