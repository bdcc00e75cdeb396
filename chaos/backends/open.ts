/**
 * Opens a cluster in any backend. A backend's code is loaded only when it is used: testcontainers alone takes half a
 * second.
 */
import type { ClusterOptions, LabBackend, Backend } from '../core/cluster.ts';
import type { ContainerSite } from '../lattice/cluster/containers/cluster.ts';
import type { ProcessClusterOptions, ProcessSite } from '../lattice/cluster/processes/cluster.ts';
import type { SimulatedSite } from '../lattice/cluster/simulated/cluster.ts';

export type AnySite = ContainerSite | ProcessSite | SimulatedSite;

/** Only the process backend reads `command`, `main` and `mainEnv`. */
export type OpenOptions = ClusterOptions & Pick<ProcessClusterOptions, 'command' | 'main' | 'mainEnv'>;

/** Throws BackendUnavailableError, NodeStartError, or the signal's reason. */
export async function openSite(backend: Backend, options: OpenOptions): Promise<ContainerSite | ProcessSite>;
export async function openSite(
  backend: LabBackend,
  options: OpenOptions & { readonly seed: number },
): Promise<AnySite>;
export async function openSite(
  backend: LabBackend,
  options: OpenOptions & { readonly seed?: number },
): Promise<AnySite> {
  switch (backend) {
    case 'containers':
      return (await import('../lattice/cluster/containers/cluster.ts')).startContainerCluster(options);
    case 'processes':
      return (await import('../lattice/cluster/processes/cluster.ts')).startProcessCluster(options);
    case 'simulated':
      return (await import('../lattice/cluster/simulated/cluster.ts')).startSimulatedCluster({ seed: 0, ...options });
  }
}
