/**
 * Opens the lattice in any backend. A backend's code is loaded only when it is used: testcontainers alone takes half a
 * second.
 */
import { createInjector } from 'aethel-chaos/plugin';
import type { Backend, Injector, LabBackend } from 'aethel-chaos/plugin';
import { LATTICE_FAULTS } from '../faults/index.ts';
import type { LatticeCluster, LatticeNode, LatticeOptions } from './cluster.ts';
import type { ContainerCluster } from './containers/cluster.ts';
import type { ProcessCluster, ProcessClusterOptions } from './processes/cluster.ts';
import type { SimulatedCluster } from './simulated/cluster.ts';

export type OpenedCluster = LatticeCluster &
  (ContainerCluster | ProcessCluster | SimulatedCluster) &
  Injector;
/** A cluster of real nodes. */
export type RealCluster = Extract<OpenedCluster, { readonly backend: Backend }>;
export type RealNode = LatticeNode & Required<Pick<LatticeNode, 'runInStateDirectory'>>;

/** Only the process backend reads `command`, `main` and `mainEnv`, and only the simulated one `seed`. */
export type OpenOptions = LatticeOptions &
  Pick<ProcessClusterOptions, 'command' | 'main' | 'mainEnv'> & { readonly seed?: number };

/** @throws BackendUnavailableError, NodeStartError, or the signal's reason */
export async function openCluster(backend: Backend, options: OpenOptions): Promise<RealCluster>;
export async function openCluster(backend: LabBackend, options: OpenOptions): Promise<OpenedCluster>;
export async function openCluster(backend: LabBackend, given: OpenOptions): Promise<OpenedCluster> {
  const env = {
    ...(given.limitsSeed !== undefined && { AETHEL_TEST_LIMITS_SEED: String(given.limitsSeed) }),
    ...(given.prepare?.failpoints === true && { AETHEL_TEST_FAILPOINTS: 'true' }),
    ...given.env,
  };
  const options = { ...given, env };
  switch (backend) {
    case 'containers':
      return withFaults(await (await import('./containers/cluster.ts')).startContainerCluster(options));
    case 'processes':
      return withFaults(await (await import('./processes/cluster.ts')).startProcessCluster(options));
    case 'simulated':
      return withFaults(
        (await import('./simulated/cluster.ts')).startSimulatedCluster({ seed: 0, ...options }),
      );
  }
}

/** Adds the injector of the lattice's faults to the cluster, in place, for callers that run no scenario. */
export function withFaults<C extends LatticeCluster>(cluster: C): C & Injector {
  return Object.assign(cluster, createInjector(LATTICE_FAULTS, cluster));
}
