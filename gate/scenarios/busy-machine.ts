/** Defines a scenario that overloads the machine for a minute, by running CPU-bound processes next to every node. */
import { defineScenario } from 'aethel-chaos/plugin';

/** The number of CPU-bound processes ("hogs") in the whole cluster, however many nodes it has. */
const TOTAL_HOG_COUNT = 40;
/** The limit of the fault `cpu-hog`, which starts these processes. */
const MAX_HOGS_PER_NODE = 16;

export const busyMachineScenario = defineScenario({
  name: 'busy-machine',
  description: 'keeps the machine at a load average of 40 for a minute: all nodes converge afterwards',
  // The cluster must recover within this many milliseconds after the overload.
  claims: { recovery: 30_000 },
  planSteps({ nodes }) {
    const hogsPerNode = Math.min(MAX_HOGS_PER_NODE, Math.ceil(TOTAL_HOG_COUNT / nodes.length));
    // The only step injects the fault after 500 ms, and heals it a minute later.
    return [{ at: 500, holdMs: 60_000, spec: { kind: 'cpu-hog', nodes: [...nodes], hogs: hogsPerNode } }];
  },
});
