/**
 * A cluster as its backend made it: the machines, how to talk to their nodes, and which equipment for faults this
 * machine has. `breakable` (./open.ts) turns it into a `LabCluster`.
 */
import type { ClusterNode, LabBackend, Machines } from '../../core/cluster.ts';
import type { NodeClient } from './client.ts';

/** The two ways between nodes, each with a port of its own. */
export type Lung = 'p2p' | 'http';

export interface Site extends Machines {
  readonly backend: LabBackend;
  /** bearer token of the write API; null where loopback may write without one */
  readonly apiToken: string | null;
  /** makes a client for a node without HTTP; absent: clients use the node's URL */
  readonly clientOf?: (node: ClusterNode) => NodeClient;
  readonly equipment: Equipment;
}

/** A step of changing the cluster's key, as the node's command `key` names it. */
export type KeyStep = 'add' | 'use' | 'remove';

/** A member with a program or settings of its own. */
export interface Guest {
  /** a module, from the project's root; default: the node's own */
  readonly program?: string;
  readonly env: Readonly<Record<string, string>>;
}

/** What some faults need and not every cluster has. */
export type Need = 'clocks' | 'disks';

export interface Equipment {
  /** for each need, why it is missing; null: it is there */
  readonly lacks: Readonly<Record<Need, string | null>>;
  readonly hasImage: (name: string) => boolean;
  readonly portRoles: readonly string[];
  /** A target's project, or one that somebody else started. Only the faults for any project are possible. */
  readonly isForeign: boolean;
  readonly networks: Networks;
}

export interface Networks {
  /** the roles of the UDP ports */
  readonly udpRoles: readonly string[];
  /** for each node without a network of its own: whose network it uses; null: none */
  readonly owners: ReadonlyMap<string, string | null>;
}

export const FULLY_EQUIPPED: Equipment = {
  lacks: { clocks: null, disks: null },
  hasImage: () => false,
  portRoles: ['p2p', 'http'],
  isForeign: false,
  networks: { udpRoles: [], owners: new Map() },
};
