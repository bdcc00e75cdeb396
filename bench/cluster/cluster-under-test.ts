/**
 * Defines the interface through which the benchmarks write to a cluster of five servers, read from it and inject
 * faults. aethel.ts implements the interface for this project's nodes, and etcd.ts implements it for etcd.
 */
import type { ChildProcess } from 'node:child_process';
import type { HttpPool } from './http-pool.ts';

export const SERVER_COUNT = 5;

/** The default value of a write, for both systems. It is a JSON object of a typical size. */
export const SAMPLE_VALUE_JSON = '{"n":12345,"text":"a value of a usual size"}';

/** Whether a conditional write has succeeded, and the version and the value that the key has afterwards. */
export interface SwapResult {
  readonly isWritten: boolean;
  readonly version: string;
  readonly valueJson: string;
}

export interface ClusterUnderTest {
  readonly name: string;
  /** The servers' processes. The methods identify a server by its index in this list. */
  readonly servers: readonly ChildProcess[];
  /**
   * Writes a value, and resolves when the server has acknowledged the write.
   *
   * @param valueJson The default is `SAMPLE_VALUE_JSON`.
   * @throws If the server refuses the write or the connection breaks.
   */
  put(serverIndex: number, key: string, valueJson?: string): Promise<void>;
  /**
   * Writes the value only if the key has the expected version. Null stands for a key without a value.
   *
   * @throws If the server does not decide, or the connection breaks.
   */
  compareAndSet(
    serverIndex: number,
    key: string,
    expectedVersion: string | null,
    valueJson: string,
  ): Promise<SwapResult>;
  /** Returns whether the server has the key in its local state. */
  hasKey(serverIndex: number, key: string): Promise<boolean>;
  /** Returns whether all servers hold the same data. */
  isConverged(): Promise<boolean>;
  /** Returns the index of the leader. A system without a leader returns the index of any server. */
  findLeader(): Promise<number>;
  /** Closes the connections. The servers keep running until the benchmark's sandbox kills their processes. */
  close(): void;
}

/** A cluster of real servers, to which a benchmark can also connect with clients of its own. */
export interface ListeningCluster extends ClusterUnderTest {
  /** The URLs at which the servers serve clients. */
  readonly urls: readonly string[];
  /** The connections to each server. */
  readonly pools: readonly HttpPool[];
}

/**
 * Returns the element at an index of a list that has one element for each server.
 *
 * @throws RangeError if the list has no such element.
 */
export function getElementAt<T>(elements: readonly T[], index: number): T {
  const element = elements[index];
  if (element === undefined)
    throw new RangeError(`the cluster has no server with the index ${index}. This is a bug in the benchmark`);
  return element;
}
