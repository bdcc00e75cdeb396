/** What the lattice's three backends add to a cluster: how to talk to its nodes. */
import type { Cluster, ClusterNode, ClusterOptions } from 'aethel-chaos/plugin';
import type { Bank } from './bank.ts';
import type { NodeClient } from './client.ts';
import type { ClusterCpuTimes } from './cpu-times.ts';

export interface LatticeCluster extends Cluster {
  readonly nodes: readonly LatticeNode[];
  /** bearer token of the write API; null where loopback may write without one */
  readonly apiToken: string | null;
  /** the operator and the tokens; absent or null: the cluster is not set up as a bank */
  readonly bank?: Bank | null;
  /** makes a client for a node without HTTP; absent: clients use the node's URL */
  readonly clientOf?: (node: LatticeNode) => NodeClient;
  /** One call at a time. Rejects if this machine does not tell. Absent: the nodes need no processor. */
  cpuTimes?(): Promise<ClusterCpuTimes>;
}

export interface LatticeNode extends ClusterNode {
  /**
   * Base URL of the node's HTTP API as seen from here. A restart may change it: do not cache it. Reading it never
   * throws; while the node does not run, nothing answers there.
   */
  readonly url: string;
  /** Resolves when it serves. @throws NodeStartError */
  start(): Promise<StartReport>;
  /** processor time that it has used since its start, all threads, in ms */
  cpuMs(): Promise<number>;
}

/** Milliseconds since the epoch. */
export interface StartReport {
  /** its process was created */
  readonly launchedAt: number;
}

export interface LatticeOptions extends ClusterOptions {
  /** 1–20 */
  readonly nodes: number;
  /** containers: the directory with docker-compose.yml and the node's source; default: this repository */
  readonly checkout?: string | undefined;
  /** `bank`: see bank.ts; simulated nodes ignore it */
  readonly setup?: 'default' | 'bank';
  /** default: no preparation */
  readonly prepare?: LatticePreparation;
  /** The zones of the first nodes, in their order. Default: no zones */
  readonly zones?: readonly string[];
  /** the nodes draw small limits from this seed; default: they have the usual ones */
  readonly limitsSeed?: number | undefined;
  /** further environment for every node, overriding the cluster's own */
  readonly env?: Readonly<Record<string, string>>;
}

/** What must be there before the nodes start, because a fault needs it. */
export interface LatticePreparation {
  /** every node runs on a clock of its own, which can be set */
  readonly clocks?: boolean;
  /**
   * The nodes' state lies on disks that can be full or lose power; do not measure the cost of a flush there.
   * `nodesMin`: the fewest nodes that one such fault hits. Default: no disks.
   */
  readonly disks?: { readonly nodesMin: number };
  /** guests will join, and containers need an image for them; default false */
  readonly guests?: boolean;
  /** the nodes may be armed with failpoints; default false */
  readonly failpoints?: boolean;
  /** the image that containers start with; default: the image under test */
  readonly firstImage?: string | undefined;
}

/** A member with a program or settings of its own. */
export interface Guest {
  /** a module, from the project's root; default: the node's own */
  readonly program?: string;
  readonly env: Readonly<Record<string, string>>;
}
