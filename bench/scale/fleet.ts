/** Many real nodes on this machine, as the scale suite needs them: processes or containers. */
import type { LatticeClient } from '../../gate/cluster/client.ts';
import type { Sandbox } from '../sandbox.ts';

export interface FleetNode {
  readonly client: LatticeClient;
  /** SIGKILL; resolves when the process is gone */
  kill(): Promise<unknown>;
  /** starts a killed node on the state that it had */
  start(): Promise<unknown>;
  /** processor time since its start, ms */
  cpuMs(): Promise<number>;
  /** the text of its /proc/PID/status */
  procStatus(): Promise<string>;
}

export interface Fleet {
  /** the first `minority` of them can be cut off */
  readonly nodes: readonly FleetNode[];
  /**
   * Drops the packets between the minority and the others. @returns a function that lifts the cut and returns the
   * number of dropped packets
   */
  cut(): Promise<() => Promise<number>>;
  /** Removes all that was made outside the sandbox. */
  close(): Promise<void>;
}

export interface FleetOptions {
  readonly nodes: number;
  readonly minority: number;
  /** further settings of every node */
  readonly env: Readonly<Record<string, string>>;
  readonly sandbox: Sandbox;
}

/** Fifty nodes that start on two cores answer slowly. */
export const CLIENT_OPTIONS = { timeoutMs: 15_000 };
