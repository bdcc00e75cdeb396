/** Kills nodes the way the OOM killer would. The lab does not start them again: their restart policy must. */
import { z } from 'zod';
import type { ContainerNode } from '../backends/docker/node.ts';
import type { FaultKind } from './kind.ts';
import { onProcesses } from './parts/process.ts';
import type { ProcessSteps } from './parts/process.ts';
import { nodes } from './schema.ts';

const schema = z.strictObject({ kind: z.literal('crash'), nodes });

const STEPS: ProcessSteps<ContainerNode> = {
  kind: 'crash',
  means: 'SIGKILL from outside the engine, so that the restart policy applies, to',
  inject: (node) => node.crash(),
  heal: async () => Date.now(),
  check: (node, { life }, before) => ({
    claim: `${node}: its processes are gone`,
    holds: before.life !== null && life !== before.life,
  }),
};

export const crash: FaultKind<typeof schema> = {
  schema,
  effect: 'restarted',
  proof: 'The process is gone, or has been replaced.',
  trials: ([first = '']) => [{ name: 'crash', spec: { kind: 'crash', nodes: [first] } }],
  backends: {
    containers: {
      by: 'A helper container sends SIGKILL. Only the restart policy starts the node again.',
      anyProject: true,
      make: (spec, site) => onProcesses<ContainerNode>(spec.nodes, site.nodes, STEPS),
    },
    processes: 'processes have no restart policy',
    simulated: null,
  },
};
