/**
 * Defines a fleet, which is the interface through which the scale benchmark controls many real nodes on this machine.
 * processes.ts implements it with local processes, and containers.ts implements it with containers.
 */
import type { HttpNodeClient } from '../../gate/cluster/client.ts';
import type { Sandbox } from '../sandbox.ts';

export interface FleetNode {
  /** A client for the node's HTTP API. */
  readonly client: HttpNodeClient;
  /** Sends SIGKILL to the node, and resolves when its process has exited. */
  kill(): Promise<unknown>;
  /** Starts the node. A node that was killed starts with the state that it had stored. */
  start(): Promise<unknown>;
  /** Reads the CPU time that the node has used since it started. */
  readCpuMs(): Promise<number>;
  /** Reads the text of /proc/PID/status for the node's process. */
  readProcStatus(): Promise<string>;
}

/** Ends a network partition, and returns the number of packets that the partition has dropped. */
export type PartitionHealer = () => Promise<number>;

export interface Fleet {
  /**
   * All nodes, including those that have not been started yet. The first `minoritySize` of them (see `FleetOptions`)
   * are the minority, which a partition separates from the others.
   */
  readonly nodes: readonly FleetNode[];
  /** Starts to drop all packets between the minority and the other nodes. The returned function ends the partition. */
  startPartition(): Promise<PartitionHealer>;
  /** Removes everything that the fleet has created outside the benchmark's sandbox (its temporary directory). */
  close(): Promise<void>;
}

export interface FleetOptions {
  /** The total number of nodes. */
  readonly nodeCount: number;
  /** The number of nodes that a partition separates from the others. */
  readonly minoritySize: number;
  /** Additional environment variables for every node. */
  readonly env: Readonly<Record<string, string>>;
  readonly sandbox: Sandbox;
}

/**
 * The options for each node's HTTP client. The timeout is long, because nodes respond slowly while many of them start
 * at once.
 */
export const CLIENT_OPTIONS = { timeoutMs: 15_000 };
