/** Starts processes beside nodes that do nothing but use processor time. */
import { z } from 'zod';
import type { ClusterNode, CpuHogs } from '../core/cluster.ts';
import { HOG_SECONDS_MAX } from '../core/cluster.ts';
import type { FaultKind } from '../core/fault-kind.ts';
import type { InferSpec } from '../core/fault-spec.ts';
import { nodes } from '../core/fault-spec.ts';
import { offered } from './parts/offered.ts';
import { StepFault } from './parts/steps.ts';
import { createFaultPerNode } from './parts/together.ts';

const fields = {
  nodes,
  hogs: z.int().min(1).max(16).describe('busy processes beside each of these nodes'),
};

/** Twice what Node needs to start. How much more they get depends on the node's quota and the machine's load. */
const USED_MS_MIN = 150;

export const cpuHog: FaultKind<InferSpec<typeof fields>> = {
  name: 'cpu-hog',
  label: 'busy processors',
  fields,
  needs: 'startCpuHogs',
  docs: {
    does: 'Extra processes beside the node keep the processors busy.',
    proof: 'These processes run and use processor time.',
  },
  createExamples: ({ nodes: [first] }) => ({ four: { nodes: [first], hogs: 4 } }),
  create: (spec, cluster) =>
    createFaultPerNode(spec.nodes, cluster.nodes, (node) => busyNeighbours(spec.hogs, node)),
};

function busyNeighbours(count: number, node: ClusterNode): StepFault {
  let hogs: CpuHogs | null = null;
  return new StepFault({
    name: 'cpu-hog',
    means: `${count} busy processes beside ${node.name}, for ${HOG_SECONDS_MAX} s at most`,
    inject: async () => void (hogs = await offered(node.startCpuHogs?.(count))),
    checkActive: async () => {
      const alive = (await hogs?.countAlive()) ?? 0;
      const usedMs = (await hogs?.cpuMs()) ?? 0;
      return [
        { claim: `${node.name}: ${alive} of ${count} busy processes run`, holds: alive === count },
        {
          claim: `${node.name}: they have used ${usedMs} ms of processor time (${USED_MS_MIN} at least)`,
          holds: usedMs >= USED_MS_MIN,
        },
      ];
    },
    lift: async () => hogs?.stop(),
    checkHealed: async () => {
      const alive = (await hogs?.countAlive()) ?? 0;
      return [{ claim: `${node.name}: ${alive} busy processes left`, holds: alive === 0 }];
    },
  });
}
