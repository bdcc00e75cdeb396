/** The lattice's own faults need real nodes that the lab has started. */
import type { Cluster, FaultSpec } from 'aethel-chaos/plugin';
import type { ContainerCluster } from '../cluster/containers/cluster.ts';
import type { ProcessCluster } from '../cluster/processes/cluster.ts';

export type OwnCluster = ContainerCluster | ProcessCluster;

/** @returns null if this is an `OwnCluster` */
export function whyNotOwn({ kind }: FaultSpec, cluster: Cluster): string | null {
  if (cluster.backend === 'simulated') return `the simulator does not model ${kind}`;
  return 'isAdopted' in cluster && cluster.isAdopted === true
    ? `${kind} needs a lattice that the lab has started`
    : null;
}
