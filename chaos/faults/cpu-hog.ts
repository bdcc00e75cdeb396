/**
 * Defines the fault `cpu-hog`, which starts "hogs" next to each selected node. A hog is a process that does nothing but
 * use processor time, so that less time is left for the node.
 */
import { z } from 'zod';
import type { ClusterNode, CpuHogs } from '../core/cluster.ts';
import { MAX_HOG_SECONDS } from '../core/cluster.ts';
import type { FaultKind } from '../core/fault-kind.ts';
import type { InferSpec } from '../core/fault-spec.ts';
import { nodesSchema } from '../core/fault-spec.ts';
import { requireCapability } from './parts/required-capability.ts';
import { StepFault } from './parts/step-fault.ts';
import { createFaultPerNode } from './parts/composite-fault.ts';

/** The schemas of the fault's options. */
const fields = {
  nodes: nodesSchema,
  hogs: z.int().min(1).max(16).describe('This many CPU-intensive processes run next to each selected node.'),
};

/**
 * The processor time that the hogs must have used for the fault to count as effective. Merely starting a hog takes
 * about half as long. A higher minimum could be missed on a busy machine, or under a CPU quota.
 */
const MIN_USED_CPU_MS = 150;

export const cpuHog: FaultKind<InferSpec<typeof fields>> = {
  name: 'cpu-hog',
  label: 'busy processors',
  fields,
  needs: 'startCpuHogs',
  docs: {
    does: 'Starts extra processes next to the node that keep the processors busy.',
    proof: 'The extra processes are running and have used processor time.',
  },
  createExamples: (layout) => ({ four: { nodes: [layout.nodes[0]], hogs: 4 } }),
  create: (spec, cluster) =>
    createFaultPerNode(spec.nodes, cluster.nodes, (node) => createCpuHogFault(spec.hogs, node)),
};

function createCpuHogFault(hogCount: number, node: ClusterNode): StepFault {
  // This is null until `inject` has started the hogs. The other steps then use it.
  let hogs: CpuHogs | null = null;
  return new StepFault({
    name: 'cpu-hog',
    means: `${hogCount} busy processes run next to ${node.name} for at most ${MAX_HOG_SECONDS} s`,
    inject: async () => {
      // `startCpuHogs` is an optional method of a node, but `needs` above guarantees that this node has it.
      hogs = await requireCapability(node.startCpuHogs?.(hogCount));
    },
    checkActive: async () => {
      const runningCount = (await hogs?.countAlive()) ?? 0;
      const usedCpuMs = (await hogs?.readCpuTimeMs()) ?? 0;
      return [
        {
          claim: `${node.name}: ${runningCount} of ${hogCount} busy processes are running`,
          holds: runningCount === hogCount,
        },
        {
          claim:
            `${node.name}: the busy processes have used ${usedCpuMs} ms of ` +
            `processor time (expected: at least ${MIN_USED_CPU_MS} ms)`,
          holds: usedCpuMs >= MIN_USED_CPU_MS,
        },
      ];
    },
    lift: async () => hogs?.stop(),
    checkHealed: async () => {
      const runningCount = (await hogs?.countAlive()) ?? 0;
      return [{ claim: `${node.name}: ${runningCount} busy processes remain`, holds: runningCount === 0 }];
    },
  });
}
