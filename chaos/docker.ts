/** `aethel-chaos/docker`: the parts from which a plug-in builds a cluster of containers. */

// The cluster and its nodes. A plug-in extends both classes.
export { ComposeCluster, type Replica } from './backends/docker/cluster.ts';
export type { NetworkHooks } from './backends/docker/network/network.ts';
export {
  ContainerNode,
  type ContainerNodeContext,
  type ContainerNodeOptions,
} from './backends/docker/node.ts';

// The engine, its images and further containers.
export { cloneContainer, type ContainerChanges } from './backends/docker/clone.ts';
export { connectEngine, executeIn, isPodman, getRunLabels, runToEnd } from './backends/docker/engine.ts';
export type { ContainerInspection } from './backends/docker/engine.ts';
export { describeEnvironment } from './backends/docker/environment.ts';
export { ensureFaultsImage, ensureImage, FAULTS_IMAGE, inspectImage } from './backends/docker/image.ts';
export { openShell } from './backends/docker/shell.ts';

// A wall clock for each node, which the fault `clock` can shift.
export {
  getClockEnvironment,
  CLOCKS_DIRECTORY,
  createFakedClock,
  createClockVolume,
} from './backends/docker/clock.ts';
