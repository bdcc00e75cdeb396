/** Starts processes beside nodes that do nothing but use processor time. */
import { z } from 'zod';
import { HOG_SECONDS_MAX } from '../backends/lab-node.ts';
import type { Hogs, LabNode } from '../backends/lab-node.ts';
import type { FaultKind } from './kind.ts';
import { StepFault } from './parts/steps.ts';
import { onEach } from './parts/together.ts';
import { nodes } from './schema.ts';

const schema = z.strictObject({
  kind: z.literal('cpu-hog'),
  nodes,
  hogs: z.int().min(1).max(16).describe('busy processes beside each of these nodes'),
});

/** Processor time that proves that the busy processes run. A healthy node uses a hundredth of it. */
const USED_MS_MIN = 500;

export const cpuHog: FaultKind<typeof schema> = {
  schema,
  effect: 'blurred',
  proof: 'These processes run and use processor time.',
  trials: ([first = '']) => [{ name: 'cpu hog: 4', spec: { kind: 'cpu-hog', nodes: [first], hogs: 4 } }],
  backends: {
    containers: {
      by: "Extra processes in the node's container keep the processors busy.",
      make: (spec, site) => onEach(spec.nodes, site.nodes, (node) => busyNeighbours(spec.hogs, node)),
    },
    processes: {
      by: 'Extra processes keep the processors busy.',
      make: (spec, site) => onEach(spec.nodes, site.nodes, (node) => busyNeighbours(spec.hogs, node)),
    },
    simulated: null,
  },
};

function busyNeighbours(count: number, node: LabNode): StepFault {
  let hogs: Hogs | null = null;
  let before = 0;
  return new StepFault({
    name: 'cpu-hog',
    means: `${count} busy processes beside ${node.name}, for ${HOG_SECONDS_MAX} s at most`,
    inject: async () => {
      hogs = await node.hog(count);
      before = await hogs.cpuMs();
    },
    inForce: async () => {
      const alive = (await hogs?.alive()) ?? 0;
      const usedMs = ((await hogs?.cpuMs()) ?? 0) - before;
      return [
        { claim: `${node.name}: ${alive} of ${count} busy processes run`, holds: alive === count },
        {
          claim: `${node.name}: ${Math.round(usedMs)} ms of processor time used (${USED_MS_MIN} at least)`,
          holds: usedMs >= USED_MS_MIN,
        },
      ];
    },
    lift: async () => hogs?.stop(),
    healed: async () => {
      const alive = (await hogs?.alive()) ?? 0;
      return [{ claim: `${node.name}: ${alive} busy processes left`, holds: alive === 0 }];
    },
  });
}
