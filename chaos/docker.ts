/**
 * The entry point `aethel-chaos/docker` of the chaos lab, which is a package for fault-injection tests. It exports the
 * parts from which a plug-in builds a cluster of Docker containers. A plug-in is a module that adapts the lab to one
 * system under test, and plugin.ts exports the rest of what a plug-in needs.
 */

// The base classes for a cluster and for its nodes. A plug-in extends both classes.
export { ComposeCluster, type Replica } from './backends/docker/cluster.ts';
export type { NetworkHooks } from './backends/docker/network/network.ts';
export {
  ContainerNode,
  type ContainerNodeContext,
  type ContainerNodeOptions,
} from './backends/docker/node.ts';

// Helpers for the Docker engine, for images, and for additional containers.
export { cloneContainer, type ContainerChanges } from './backends/docker/clone.ts';
export { connectEngine, executeIn, isPodman, getRunLabels, runToEnd } from './backends/docker/engine.ts';
export type { ContainerInspection } from './backends/docker/engine.ts';
export { describeEnvironment } from './backends/docker/environment.ts';
export { ensureFaultsImage, ensureImage, FAULTS_IMAGE, inspectImage } from './backends/docker/image.ts';
export { openShell } from './backends/docker/shell.ts';

// Helpers that give each node its own wall clock, which the `clock` fault can shift.
export {
  getClockEnvironment,
  CLOCKS_DIRECTORY,
  createFakedClock,
  createClockVolume,
} from './backends/docker/clock.ts';
