/**
 * Defines the interfaces through which users reach a store. aethel.ts implements them for our nodes, and etcd.ts for
 * etcd. Every value is a string, and every method throws unless the store reports success.
 */
import type { ClusterUnderTest } from '../cluster/cluster-under-test.ts';

export interface KeyAccess {
  /** Resolves when a majority has the write on disk. */
  put(key: string, value: string): Promise<void>;
  /** Reads the server's own copy. */
  get(key: string): Promise<unknown>;
}

export interface Api extends KeyAccess {
  /** Writes all keys with one batch or transaction. */
  putAll(keys: readonly string[], value: string): Promise<void>;
  /** Writes on the condition that the key has no value. */
  create(key: string, value: string): Promise<void>;
  /** Returns the values of all keys that have the prefix, from the server's own copy. */
  list(prefix: string): Promise<readonly unknown[]>;
}

/** Receives a write that a watch has reported. */
export type WatchListener = (key: string, value: unknown) => void;

/** A running cluster. Its interfaces use the leader, or the first server if there is no leader. */
export interface System {
  readonly cluster: ClusterUnderTest;
  readonly http: Api;
  readonly library: Api;
  readonly cli: KeyAccess;
  /** Plain HTTP at another server, with which the writes are verified. */
  readonly witness: Api;
  /**
   * Watches a prefix at another server through the library, and resolves when the watch is established.
   *
   * @returns A function that ends the watch.
   */
  watch(prefix: string, listener: WatchListener): Promise<() => Promise<void>>;
  close(): void;
}
