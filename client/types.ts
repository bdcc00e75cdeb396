/** The answers of nodes, with the field names of the HTTP API. Newer nodes may add fields. */
import type { LatticeError } from './errors.ts';

export type Json = string | number | boolean | null | readonly Json[] | { readonly [name: string]: Json };

export interface Entry<T = Json> {
  readonly key: string;
  readonly value: T;
  /** names one write of this key; for `ifMatch` */
  readonly version: string;
  /** the node that accepted the write */
  readonly author: string;
  /** ms since the epoch */
  readonly timestamp: number;
  /** when the value expires, ms since the epoch; absent: never */
  readonly expires_at?: number;
  /** whether concurrent writes lost against this value */
  readonly conflict: boolean;
  /** from `get` and `list`: the node reaches no other member, so there may be a newer value */
  readonly stale?: true;
  /** from `get`: changes whenever the responding node loses records; absent: it never has */
  readonly incarnation?: string;
}

/** A concurrent write that lost. The next write at a node that has seen it replaces it. */
export interface Sibling<T = Json> {
  readonly value: T | null;
  readonly deleted: boolean;
  readonly version: string;
  readonly author: string;
  readonly timestamp: number;
}

/** Members' signed statements that these versions are on their disks. Versions of other writes may be among them. */
export interface Acknowledgement {
  readonly versions: readonly string[];
  /** `signature`: Ed25519, in base64 */
  readonly signatures: readonly { readonly peer_id: string; readonly signature: string }[];
}

export interface Written {
  readonly key: string;
  readonly version: string;
  readonly merkle_root: string;
  /** nodes that have the write on disk */
  readonly acks: number;
  /** only with the option `signatures` */
  readonly acknowledgements?: readonly Acknowledgement[];
}

export type BatchEntry =
  | { readonly key: string; readonly value: Json; readonly ttl_ms?: number }
  | { readonly key: string; readonly delete: true };

export interface WrittenBatch {
  readonly entries: readonly { readonly key: string; readonly version: string; readonly created: boolean }[];
  readonly merkle_root: string;
  readonly acks: number;
  /** only with the option `signatures` */
  readonly acknowledgements?: readonly Acknowledgement[];
}

/** `cursor`: where another `watch` of the same prefix would resume. */
export type Change<T = Json> = { readonly cursor: string } & (
  | ({ readonly type: 'put' } & Entry<T>)
  /** `expired`: the value reached its expiry time; no client deleted it */
  | { readonly type: 'delete'; readonly key: string; readonly expired?: true }
  /** forget what you have: every key with a value follows as a `put` */
  | { readonly type: 'snapshot' }
  /** the snapshot is complete */
  | { readonly type: 'live' }
  /** changes may not arrive for now; the watch keeps trying */
  | { readonly type: 'stale'; readonly error: LatticeError }
  /** ends `stale`; what was missed follows */
  | { readonly type: 'resumed' }
);
