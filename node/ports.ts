/**
 * Defines the interfaces between the modules of a node. The runtime and the adapters (the folders lungs, storage,
 * signing, http and observe) implement or use these interfaces, and never import one another. The folder app connects
 * them.
 *
 * These terms occur throughout the file:
 *
 * - A lung is one of the node's two transports, libp2p (called P2P) or HTTP.
 * - A member is a node that has been admitted to the cluster. The operator holds the key that admits and revokes
 *   members.
 * - A record is a signed, immutable write of one key. Its dot is its author together with its sequence number.
 * - The root is the Merkle root of all current records.
 * - The core is the protocol's state machine, in the folder protocol. The runtime passes events to the core, and
 *   carries out the actions that the core requests.
 * - Durable data has been flushed to disk, so that it survives a crash.
 */
import type { ResumePosition } from './protocol/backup/format.ts';
import type {
  AckRequirement,
  Beacon,
  Precondition,
  WriteEntry,
  WriteOutcome,
} from './protocol/inputs-effects.ts';
import type { TimestampedEvent, LinkState, LungName, SyncMode } from './protocol/events.ts';
import type { Digest, NodeId } from './protocol/ids.ts';
import type { MembersReport } from './protocol/read-view.ts';
import type { MembershipDecision } from './protocol/members/certificate.ts';
import type { LogEnd } from './protocol/state/log/author-log.ts';
import type { CommitLog } from './protocol/state/log/commit-log.ts';
import type { KeyRange, KeyScanOptions } from './protocol/state/key-range.ts';
import type { LogEntry } from './protocol/state/log/log-page.ts';
import type { Dot, SignedRecord, VerifiedRecord } from './protocol/state/record.ts';
import type { VersionVector } from './protocol/state/version-vector.ts';
import type { QuotaUsage } from './protocol/state/write.ts';
import type { SizeFailure } from './protocol/sync/page-size.ts';

// ---- lungs ---------------------------------------------------------------------------------------------------------

/** A transport that exchanges messages with the other members. It carries bytes, and knows nothing about records. */
export interface Lung {
  readonly name: LungName;
  /** Resolves when the lung is working. Rejects with a named error that has a `code` if the lung cannot start. */
  start(sink: LungSink): Promise<void>;
  /**
   * Closes every socket, and cancels every timer and pending request. It may be called repeatedly, and also before
   * `start` has finished.
   */
  stop(): Promise<void>;
  /**
   * Begins an action. The method never throws and never blocks. A failure is reported to the sink asynchronously, after
   * `perform` has returned. Nothing is reported after `stop`.
   */
  perform(effect: LungEffect): void;
  /**
   * Adds an address at which a member may be reachable.
   *
   * @param address A multiaddr (libp2p's form of address) for the P2P lung, or a base URL for the HTTP lung.
   * @param isSecondHand Whether a third member has reported the address. The lung tries such an address only a few
   *   times, and forgets it unless a member responds there.
   * @param source The member that has supplied the address. It is absent if the address comes from the settings or from
   *   DNS. The P2P lung keeps only a few addresses from each source.
   */
  addAddress(address: string, isSecondHand?: boolean, source?: NodeId): void;
}

/** The shared secrets that give a node access to its cluster. They may change while the node runs. */
export interface ClusterKeys {
  /** The key that this node uses for everything that it sends. */
  readonly own: Uint8Array;
  /** A second key that other members may use during a key rotation, or null if there is none. */
  readonly accepted: Uint8Array | null;
}

/** A member and its addresses, as one member reports them to another. */
export interface MemberAddresses {
  readonly peer: NodeId;
  /** Multiaddrs for the P2P lung, and base URLs for the HTTP lung. */
  readonly addresses: readonly string[];
}

/** The most members that one message about the members' addresses may list. */
export const MAX_SHARED_MEMBERS = 64;
/** The most addresses that such a message may list for each member. */
export const MAX_SHARED_ADDRESSES = 4;
/** Both lungs forget an address at which nobody has responded for this long, unless the address is added again. */
export const ADDRESS_EXPIRY_MS = 600_000;

/** The callback to which a lung reports its events. */
export type LungSink = (event: LungEvent) => void;

/** The size limit of a gossip message. A node never sends a larger message, and refuses to receive one. */
export const MAX_GOSSIP_MESSAGE_BYTES = 1_048_576;

/** An estimate of the memory that a client's pending request takes, apart from its headers, body and response. */
export const REQUEST_OVERHEAD_BYTES = 4_096;
/**
 * The size limit of a request or response in anti-entropy, which is the protocol that compares and repairs the states
 * of two nodes. A larger message closes the stream that carries it.
 */
export { MAX_EXCHANGE_BYTES } from './protocol/sync/messages.ts';

/** An action that the runtime instructs a lung to perform. */
export type LungEffect =
  /** Sends a gossip message to all members. */
  | { readonly type: 'publish'; readonly bytes: Uint8Array }
  /** Sends an acknowledgement of stored records to one member. It is dropped if there is no link to that member. */
  | { readonly type: 'acknowledge'; readonly peer: NodeId; readonly bytes: Uint8Array }
  /** Sends a heartbeat. Its beacon is a summary of this node's state. */
  | { readonly type: 'beat'; readonly peer: NodeId; readonly beacon: Beacon }
  /**
   * Requests a summary of the peer's state over HTTP. If the peer's root equals `root`, the peer delays its response
   * until its root changes, for at most `waitMs`.
   */
  | { readonly type: 'poll'; readonly peer: NodeId; readonly root: Digest; readonly waitMs: number }
  /** Sends an anti-entropy request. The event that reports the result has the same `exchange` number. */
  | {
      readonly type: 'send-request';
      readonly peer: NodeId;
      readonly exchange: number;
      readonly bytes: Uint8Array;
      readonly timeoutMs: number;
    }
  /** Ends the transfer of a request if it is still running. The lung need not report the request's outcome. */
  | { readonly type: 'cancel-request'; readonly exchange: number }
  /** Closes the connections to the peer. The lung decides when to connect again. */
  | { readonly type: 'reset'; readonly peer: NodeId }
  /**
   * Limits the lung to links with these members, and with members that connect to this node themselves. If `peers` is
   * null, the lung links with all members. This effect may be performed before `start`.
   */
  | { readonly type: 'view'; readonly peers: readonly NodeId[] | null };

/** An event that a lung reports. The id in `peer` is authenticated, but anything that the peer sends may be false. */
export type LungEvent =
  /**
   * An authenticated link to the member is up. For P2P, the member is connected and has subscribed to the gossip topic.
   * For HTTP, the member has sent an encrypted response.
   */
  | { readonly type: 'link'; readonly peer: NodeId; readonly state: 'up'; readonly address: string }
  /** The last link to the member was closed, reset or aborted. A link that is merely silent is not reported as down. */
  | { readonly type: 'link'; readonly peer: NodeId; readonly state: 'down'; readonly reason: string }
  /** A message from the member has arrived, which shows that the member is alive. */
  | {
      readonly type: 'peer-seen';
      readonly peer: NodeId;
      /** The round-trip time, or null if the message did not allow measuring it. */
      readonly rttMs: number | null;
      /** The summary of the member's state, or null if the message had none. */
      readonly beacon: Beacon | null;
      /** The member's wall clock, in ms since the epoch. It is given only for a message without a beacon. */
      readonly wallMs?: number;
    }
  /** A poll of the member has failed. */
  | { readonly type: 'silent'; readonly peer: NodeId; readonly reason: string }
  /** A gossip message has arrived. */
  | { readonly type: 'gossip'; readonly peer: NodeId; readonly bytes: Uint8Array }
  /** The member has acknowledged that it has stored records. */
  | { readonly type: 'acknowledged'; readonly peer: NodeId; readonly bytes: Uint8Array }
  /** The member has sent an anti-entropy request. */
  | {
      readonly type: 'request-received';
      readonly peer: NodeId;
      readonly bytes: Uint8Array;
      /**
       * Sends the response, or refuses the request if `bytes` is null. The receiver of the event calls it once. The
       * lung calls `onSent` when it has sent the whole response.
       */
      readonly respond: (bytes: Uint8Array | null, onSent?: () => void) => void;
      /**
       * Returns whether the member is still waiting for the response. If this function is absent, the member counts as
       * waiting.
       */
      readonly isRequesterWaiting?: () => boolean;
    }
  /** The member has responded to a `send-request` effect. */
  | {
      readonly type: 'response-received';
      readonly peer: NodeId;
      readonly exchange: number;
      readonly bytes: Uint8Array;
      readonly rttMs: number;
    }
  /** A `send-request` effect has ended without a response. */
  | {
      readonly type: 'request-failed';
      readonly peer: NodeId;
      readonly exchange: number;
      readonly reason: string;
      /** The evidence that the size of the message has caused the failure. It is absent or null if there is none. */
      readonly sizeFailure?: SizeFailure;
    }
  /**
   * A duplicate identity was detected: a second running process signs its messages with the key of `peer`, which may
   * be this node itself.
   */
  | {
      readonly type: 'twin';
      readonly peer: NodeId;
      /** The random id that the second process has generated at its start. */
      readonly instance: string;
      /** When the second process started, in ms since the epoch. */
      readonly sinceMs: number;
      /** Whether the second process has this node's identity and has started before this process. */
      readonly isOlder: boolean;
    }
  /** The lung has refused either a peer that lacks the cluster key, or a malformed message. */
  | {
      readonly type: 'refused';
      /** The sender, or null if its identity is unknown. */
      readonly peer: NodeId | null;
      readonly what: 'message' | 'peer';
      readonly reason: string;
    };

/**
 * The purpose of the bytes that a lung transfers:
 *
 * - `beat` is a heartbeat.
 * - `gossip` spreads new records.
 * - `exchange` is an anti-entropy request or response.
 * - `poll` requests a summary of a peer's state over HTTP.
 * - `probe` finds out which node listens at an address.
 */
export type TrafficKind = 'beat' | 'gossip' | 'exchange' | 'poll' | 'probe';
/** Counts traffic for the metrics. A lung calls it for each message that it sends or receives, so it must be cheap. */
export type TrafficCounter = (direction: 'in' | 'out', kind: TrafficKind, bytes: number) => void;

// ---- storage -------------------------------------------------------------------------------------------------------

/**
 * The changes that one write applies to the store atomically. The store identifies each record by a serial number,
 * which the core chooses and never reuses while the process runs.
 */
export interface StoreBatch {
  /** The encoded records to add. */
  readonly put: readonly { readonly serial: number; readonly bytes: Uint8Array }[];
  /** The serial numbers of the records to remove. */
  readonly remove: readonly number[];
  readonly meta: BatchMeta;
  /** New entries for the log of the commits (groups of records) that this node has signed, if there are any. */
  readonly commits?: readonly LogEntry[];
}

/**
 * The state of the core that a batch stores besides its records. To keep batches small, `metadata` may hold only the
 * bytes to append to the stored metadata (see metadata-log.ts).
 */
export interface BatchMeta extends StoreMeta {
  /**
   * If this field is present, `metadata` is appended to the stored metadata, which must be this many bytes long. If it
   * is absent, `metadata` replaces the stored metadata.
   */
  readonly appendOffset?: number;
}

/** The state of the core, other than its records, that is stored atomically with each batch. */
export interface StoreMeta {
  /** The last sequence number that this node has used for a record of its own. */
  readonly sequence: number;
  /** The wall-clock part of the greatest timestamp that the node has seen. Timestamps use a hybrid logical clock. */
  readonly wallMs: number;
  /** The logical part of that timestamp. */
  readonly counter: number;
  /** Further state of the core, which the store does not interpret. It is null if it has never been written. */
  readonly metadata: Uint8Array | null;
}

/** One piece of damage that was found in the store. */
export interface StoreFault {
  /** The serial number of the damaged record, or null if records are missing altogether. */
  readonly serial: number | null;
  /** Whether the whole store was lost, and has been replaced with a new one. */
  readonly isWholeStoreLost: boolean;
  readonly detail: string;
  /** The first bytes of the damaged record, which must not be trusted. It is null if nothing is left of the record. */
  readonly bytes: Uint8Array | null;
}

/** The operator creates a file with this name in the state directory to accept the loss of damaged records. */
export const ACCEPT_LOSS_FILE = 'accept-loss';

/** The node's durable store of records and metadata. */
export interface Storage {
  /**
   * Reads the store when the node starts. The result has all intact records, in the order of their serial numbers. The
   * bytes of a record are valid only until the next record is read.
   *
   * @param onDamage Is called for each piece of damage that is found while the records are read. Every load reports the
   *   damage again until `dropDamaged` has removed it.
   * @throws StorageCorruptError if `meta` is damaged, or if a record is damaged and `onDamage` is not given.
   */
  load(onDamage?: (fault: StoreFault) => void): {
    readonly meta: StoreMeta | null;
    readonly records: Iterable<{ readonly serial: number; readonly bytes: Uint8Array }>;
  };
  /**
   * Resolves when the batch is durable, which means that it survives SIGKILL and a loss of power. Batches become
   * durable in the order of the calls.
   */
  write(batch: StoreBatch): Promise<void>;
  /**
   * Reads the record with this serial number. The bytes are valid only until the next call. Returns null if there is no
   * intact record, which may also happen for a record that was written only a moment ago.
   */
  read(serial: number): Uint8Array | null;
  /**
   * Removes the damaged records that the last load has found, and stores `meta`. This method must be called before any
   * write.
   */
  dropDamaged(meta: StoreMeta): Promise<void>;
  close(): Promise<void>;
}

/** A batch as the core produces it, with records that are not encoded yet. */
export interface RecordBatch extends Omit<StoreBatch, 'put'> {
  /** The records to add, keyed by serial number. */
  readonly put: ReadonlyMap<number, SignedRecord>;
}

/**
 * The disk space that the store uses, and the space that it has left. The store is one file of the database LMDB, which
 * keeps a B-tree in pages of a fixed size.
 */
export interface DiskSpace {
  /** The free space on the disk, plus the unused part of the file after its last page. */
  readonly roomBytes: number;
  /** The size of the file up to the end of its last page. */
  readonly usedBytes: number;
  /** The part of `usedBytes` that holds data, which excludes the free pages. */
  readonly liveBytes: number;
  /** The part of `liveBytes` in the B-tree's leaf pages. Small values are stored there, and large values elsewhere. */
  readonly leafBytes: number;
}

/** Stores batches of records. Each batch combines the writes of many clients, so that they share one flush. */
export interface BatchWriter {
  /** Resolves when the batch is durable, with the same guarantees as `Storage.write`. */
  writeRecords(batch: RecordBatch): Promise<void>;
}

// ---- signatures, time and logging ----------------------------------------------------------------------------------

/** Verifies the signatures of the records that members send. */
export interface Verifier {
  /**
   * Checks each record as `verifyRecord` does. Calls may finish in any order. The verifier does not limit its queue, so
   * the caller must limit the number of pending records.
   *
   * @param onVerified Is called once, possibly before `verify` returns. It gets one result for each record, in the same
   *   order. The result for an invalid record is null.
   */
  verify(
    records: readonly SignedRecord[],
    onVerified: (results: readonly (VerifiedRecord | null)[]) => void,
  ): void;
}

/** The source of time and timers. Tests pass a clock that they advance manually. */
export interface Clock {
  /** Returns the time in ms since the epoch. This time may jump in either direction. */
  getWallMs(): number;
  /** Returns the time in ms since an arbitrary origin. This time never goes backwards. */
  getMonotonicMs(): number;
  /** Calls `callback` once, after the delay. Returns a function that cancels the timer. */
  setTimer(delayMs: number, callback: () => void): () => void;
}

/** The node's log. Callers keep the message constant, and put the facts in fields. Fields with secrets are redacted. */
export interface Logger {
  error(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  debug(message: string, fields?: LogFields): void;
}

/**
 * The facts of a log line. A field is redacted if its name suggests a secret. `tag` names the subsystem, and is printed
 * in brackets before the message. Examples are STARTUP, LATTICE_P2P, P2P_HEARTBEAT, HTTP_SYNC and RECONCILIATION.
 */
export type LogFields = { readonly tag?: string } & Readonly<Record<string, unknown>>;

/** The node's Ed25519 key pair, which is kept in the state directory. */
export interface Identity {
  readonly id: NodeId;
  /** The public key, of 32 bytes. */
  readonly publicKey: Uint8Array;
  /** The private key, of 32 bytes. It must never be logged. */
  readonly seed: Uint8Array;
  /** Returns the 64-byte signature of these bytes. */
  sign(bytes: Uint8Array): Uint8Array;
}

// ---- the node's status ---------------------------------------------------------------------------------------------

/** The health of the link to one peer over one lung. */
export interface LinkStatus {
  readonly state: LinkState;
  /** The time since the last message from the peer, or null if there has been none. */
  readonly timeSinceLastSeenMs: number | null;
  /** The round-trip time, or null if it has not been measured yet. */
  readonly rttMs: number | null;
}

/** What the node's status shows about one peer. A field is null while its value is unknown. */
export interface PeerStatus {
  readonly peerId: NodeId;
  readonly zone: string | null;
  readonly url: string | null;
  /** Whether the peer accepts no incoming connections, and fetches this node's requests instead. */
  readonly isDialOutOnly: boolean;
  readonly p2p: LinkStatus;
  readonly http: LinkStatus;
  readonly root: Digest | null;
  /** The peer is known to have every record of this node's store up to this serial number. */
  readonly stableSerial: number;
}

/** The steps of a connection to a member, in their order. Not every connection has every step. */
export type ConnectionStep = 'dns' | 'proxy' | 'connect' | 'tls' | 'response' | 'authentication';

/** A configured address at which the latest attempt to reach a member has failed. */
export interface AddressFailure {
  /** A base URL or a multiaddr. */
  readonly address: string;
  readonly step: ConnectionStep;
  readonly reason: string;
  /** For how long all attempts have failed. */
  readonly durationMs: number;
}

/** A snapshot of the node's status, for the route `/api/lattice/p2p/status` and for the metrics. */
export interface NodeStatus {
  readonly name: string;
  /** The number of the node's state directory on a shared volume, or null if the node has its own directory. */
  readonly slot: number | null;
  readonly peerId: NodeId;
  /** The site or rack in which the node runs, or null if none is configured. */
  readonly zone: string | null;
  readonly p2p: {
    readonly enabled: boolean;
    readonly started: boolean;
    /** The reason why the P2P lung could not start, or null. */
    readonly error: string | null;
    readonly topic: string;
    readonly listenMultiaddrs: readonly string[];
    readonly bootstrapPeers: readonly string[];
  };
  /** The URLs of the peers that the HTTP lung knows. */
  readonly httpUrls: readonly string[];
  /** Whether this node accepts no incoming connections from other sites. */
  readonly isDialOutOnly: boolean;
  readonly addressFailures: readonly AddressFailure[];
  /** The lung that currently carries the data, or `NONE`. */
  readonly mode: SyncMode;
  /** The mode that an administrator has forced, or null if the node chooses the mode itself. */
  readonly forcedMode: 'P2P' | 'HTTP' | null;
  /** When the current mode began, in ms since the epoch. */
  readonly modeSince: number;
  /** The last change of the mode, or null if there has been none. */
  readonly lastSwitch: {
    readonly from: SyncMode;
    readonly to: SyncMode;
    readonly reason: string;
    readonly at: number;
  } | null;
  readonly root: Digest;
  /** The number of keys that have a value. */
  readonly size: number;
  /** The number of records that have lost against a concurrent write. They stay until their key is written again. */
  readonly siblings: number;
  /** The number of records of deletes that have not been garbage-collected yet. */
  readonly tombstones: number;
  /** The number of this node's writes that are not known to be on a majority of the members. */
  readonly unconfirmedWrites: number;
  /** The approximate space that the records take, together with its limit. The limit is Infinity if there is none. */
  readonly usage: { readonly memory: QuotaUsage; readonly store: QuotaUsage };
  readonly peers: readonly PeerStatus[];
  /** The members that count towards the quorum of a write, which a client chooses with the parameter `w=`. */
  readonly members: Omit<MembersReport, 'reachable' | 'unreachable' | 'suspects'> & {
    /** The ids of the other members that count, including members with which this node has no link. */
    readonly countedIds: readonly NodeId[];
  };
  /** The factor, from 1 to 9, by which the node lengthens its timeouts under load. See protocol/local-health.ts. */
  readonly localHealth: number;
  readonly conditions: readonly Condition[];
}

/** A problem that the node currently has. app/conditions.ts defines the possible conditions. */
export interface Condition {
  readonly name: string;
  /**
   * Whether the node reports that it is not ready while it has the problem. If false, the problem is only a warning.
   */
  readonly blocksReadiness: boolean;
  /** A description of the problem. */
  readonly text: string;
  /** Advice on how to fix the problem. */
  readonly remedy: string;
}

// ---- the interface that the HTTP routes use ------------------------------------------------------------------------

/** The current record of a key. If there were concurrent writes, it is the winner, and the others are its siblings. */
export interface ReadEntry {
  readonly key: string;
  /** The value as JSON text. It is null if the winner is a delete, which is shown only because it has siblings. */
  readonly value: string | null;
  readonly version: string;
  readonly author: NodeId;
  /** The wall-clock part of the record's timestamp, in ms since the epoch. */
  readonly timestamp: number;
  /** When the value expires, in ms since the epoch. It is absent if the value never expires. */
  readonly expiresAt?: number;
  /** The concurrent records that have lost against the winner. A sibling with the value null is a delete. */
  readonly siblings: readonly {
    readonly value: string | null;
    readonly version: string;
    readonly author: NodeId;
    readonly timestamp: number;
  }[];
}

/** Selects the keys that a listing shows, and their order. */
export type ListingRange = KeyRange & KeyScanOptions;

/** One page of a listing of keys. */
export interface KeyPage {
  readonly keys: readonly string[];
  /** The last key of the page if more keys follow, and otherwise null. */
  readonly next: string | null;
}

/** One page of a listing of entries. */
interface EntryListingPage {
  readonly entries: readonly ReadEntry[];
  /** The keys that were left out because their values are damaged. See `isLenient` of `LatticeApi.listEntries`. */
  readonly unreadable?: readonly string[];
  /** The last key of the page if more keys follow, and otherwise null. */
  readonly next: string | null;
}

/**
 * An event for a client that watches keys. A watch may first send a snapshot of all current entries, and then sends the
 * changes. A new watch that is given `cursor` resumes after this event.
 */
export type KeyWatchEvent = { readonly cursor: string } & (
  | { readonly type: 'put'; readonly entry: ReadEntry }
  | { readonly type: 'delete'; readonly key: string; readonly isExpired?: true }
  /** The snapshot omits this key, because its value is damaged. */
  | { readonly type: 'unreadable'; readonly key: string }
  /**
   * A snapshot begins. The client must discard all earlier events, and then receives all entries in the order of their
   * keys.
   */
  | { readonly type: 'snapshot' }
  /** The snapshot is complete. The following events are changes. */
  | { readonly type: 'live' }
);

/** One client's subscription to the changes of a range of keys. */
export interface KeyWatch {
  /** The position at which a new watch would resume this one. */
  readonly cursor: string;
  /**
   * Returns the next events, with up to about `maxBytes` of keys and values. If the list is empty, the caller waits
   * for the callback `onEventsAvailable` that it has passed to `LatticeApi.watch`.
   */
  takeEvents(maxBytes: number): readonly KeyWatchEvent[];
  close(): void;
}

/** A JSON document that a third party can verify offline. See protocol/state/proof/proof-document.ts. */
export type ProofDocument = object;

/** The outcome of a write, together with the root of a durable state that includes the write. */
export type WriteOutcomeWithRoot = WriteOutcome & { readonly root: Digest };

/**
 * A node that has just started may lack records that the other members have. This type states how far the node must
 * have caught up before it may respond to a client.
 *
 * - `all` requires that the node has fetched all records.
 * - `absence` is for responses such as "this key does not exist". It requires the same, except that a node which
 *   reaches no other member may respond anyway.
 */
export type CatchUpRequirement = 'absence' | 'all';

/** The writes of one author whose sequence numbers are between `from` and `to`, both included. */
export interface WriteSpan {
  readonly author: NodeId;
  /**
   * An author's sequence numbers form consecutive runs, with an occasional jump between them, as after a restart. This
   * is the first number of the run that contains the span. Spans of the same run can be merged.
   */
  readonly runStart: number;
  readonly from: number;
  readonly to: number;
}

/** A summary of the node's durable state. */
export interface StateSummary {
  readonly root: Digest;
  /** The number of keys that have a value. */
  readonly size: number;
  /** The end of the log of the commits that this node has signed, or null if it is unknown. */
  readonly log: LogEnd | null;
  /**
   * The version vector, which is the set of dots that the node had seen when it had this root. It is included only on
   * request. Even then it is left out if it is too long, or if it describes a state that is not durable yet.
   */
  readonly vector?: VersionVector | null;
}

/** An administrative action, as it is written to the audit log. */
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
  /** The name of the API token that was used. Without a token, it names the cause, such as "the file accept-loss". */
  readonly by: string;
  /** The client's address, or null if the action was taken on the node's own machine. */
  readonly from: string | null;
  readonly detail: Readonly<Record<string, unknown>>;
}

/** The result of a request to change the cluster's membership. */
type MembershipChangeResult = { ok: true } | { ok: false; reason: string };

/**
 * The operations that the node offers to its HTTP routes. Reads wait for any flush that is in progress, so they never
 * return data that a crash could undo.
 */
export interface LatticeApi {
  /**
   * Writes the entries, and resolves when their records are durable on this node.
   *
   * @param acks The acknowledgements of other members that the write must also wait for, or null if it needs none.
   * @param deadlineMs In ms since the epoch. A write that has not begun by this time is refused.
   * @throws StorageFailedError or NodeStoppingError, as a rejection.
   */
  write(
    entries: readonly WriteEntry[],
    precondition: Precondition | null,
    acks: AckRequirement | null,
    deadlineMs?: number,
  ): Promise<WriteOutcomeWithRoot>;
  /**
   * Reads a key. The result is null if the key has no entry.
   *
   * The method returns a promise only if it has to wait, for example until the key's last change is durable. If too
   * many reads are already waiting, it returns the key's previous, durable entry at once. `isForProof` disables this
   * shortcut, so that the method reads the same state as `createProof`.
   */
  read(key: string, options?: { readonly isForProof: boolean }): ReadEntry | null | Promise<ReadEntry | null>;
  /** Computes spans that contain these writes. A write without a dot stands for all current records of its key. */
  computeSpans(writes: readonly { readonly key: string; readonly dot?: Dot }[]): readonly WriteSpan[];
  /** Returns whether reads at this node reflect all writes of the span, or later writes that have replaced them. */
  hasSpan(span: WriteSpan): boolean;
  /** Returns whether the node is part of a cluster, but reaches no other member. */
  isCutOff(): boolean;
  /** Creates a proof that the key is, or is not, part of the state at the time of the call. */
  createProof(key: string): Promise<ProofDocument>;
  /**
   * Returns the log of this node's own commits, or null if there is none. The log includes only the commits for which
   * the node may already sign a checkpoint (a summary of the log). The result is valid only during the current turn of
   * the event loop.
   */
  readCommitLog(): CommitLog | null;
  /**
   * Returns a summary of the durable state.
   *
   * @param includesVector Whether to include the version vector, which a member's poll needs.
   */
  readStateSummary(includesVector?: boolean): Promise<StateSummary>;
  /** Resolves when the node's root differs from `root`, when `waitMs` has passed, or when `signal` aborts. */
  waitForChange(root: string, waitMs: number, signal: AbortSignal): Promise<void>;
  /**
   * Lists one page of entries, sorted by the UTF-8 bytes of their keys.
   *
   * @param maxBytes The limit on the total size of the values, including siblings. A page may exceed the limit if it
   *   has only one entry.
   * @param isLenient If true, a damaged value does not make the call fail. Its key is listed in `unreadable` instead.
   */
  listEntries(
    range: ListingRange,
    limit: number,
    maxBytes: number,
    isLenient?: boolean,
  ): Promise<EntryListingPage>;
  /** Lists one page of keys, without reading their values. */
  listKeys(range: ListingRange, limit: number): Promise<KeyPage>;
  /**
   * Subscribes to the changes of the keys that have this prefix.
   *
   * @param cursor A cursor from an earlier watch, or `now` to get only future changes. If the cursor is null or
   *   unknown, the watch begins with a snapshot of all entries.
   * @param onEventsAvailable Is called when the watch may have more events.
   * @param isLenient If true, a damaged value does not make the snapshot fail.
   */
  watch(prefix: string, cursor: string | null, onEventsAvailable: () => void, isLenient?: boolean): KeyWatch;
  getStatus(): NodeStatus;
  /** Forces the node to use this lung for its data. With null, the node chooses the lung itself again. */
  forceMode(mode: 'P2P' | 'HTTP' | null): void;
  /**
   * Applies membership certificates that the cluster's operator has signed. Resolves when they are durable on this
   * node, or with the reason why one of them was rejected.
   */
  applyCertificates(certificates: readonly Uint8Array[]): Promise<MembershipChangeResult>;
  /**
   * Merges tombstones from a backup, and replicates those that are new. Resolves when they are durable on this node.
   *
   * @returns False if the node has refused some, for lack of space or because their timestamps are in the future.
   */
  addTombstones(tombstones: readonly VerifiedRecord[]): Promise<boolean>;
  /**
   * Admits, revokes or forgets members in a cluster that has no operator key. This node signs the decision itself.
   * Resolves when the decision is durable on this node, or with the reason why it was rejected.
   */
  applyMembershipDecision(decision: MembershipDecision): Promise<MembershipChangeResult>;
  /**
   * Makes this node leave the cluster permanently, after which it stops. Resolves with null once most of the other
   * members have this node's data, or with the reason why the node cannot leave.
   */
  leaveCluster(): Promise<string | null>;
  /**
   * Streams a backup of the whole state at one moment, in the file format of protocol/backup/format.ts. A caller that
   * stops reading early must call the generator's `return` method, which `for await` does automatically.
   *
   * @param resumePosition The records that the caller already has from an interrupted backup.
   */
  streamBackup(resumePosition: ResumePosition): AsyncGenerator<Uint8Array, void, undefined>;
  /**
   * Waits briefly until the node has caught up with the other members since its start. `read` and `write` do this
   * themselves. The caller must do it before a listing, proof, watch or backup.
   *
   * @throws NodeCatchingUpError if the node does not catch up in time.
   */
  waitUntilCaughtUp(requirement: CatchUpRequirement): Promise<void>;
  /** Lists the problems that the node currently has. */
  listConditions(): readonly Condition[];
  /** Subscribes to the node's events. Returns a function that unsubscribes. */
  subscribe(listener: (event: TimestampedEvent) => void): () => void;
  /** Signs the bytes with the node's identity key. */
  sign(bytes: Uint8Array): Uint8Array;
}
