/** Restarts nodes at another address. The other nodes only know the old one and must find them again. */
import { z } from 'zod';
import type { Check } from '../core/fault.ts';
import { answers } from '../lattice/cluster/ask-node.ts';
import type { LabNode } from '../backends/lab-node.ts';
import type { FaultKind } from './kind.ts';
import { StepFault } from './parts/steps.ts';
import { onEach } from './parts/together.ts';
import { nodes } from './schema.ts';

const schema = z.strictObject({ kind: z.literal('restart-elsewhere'), nodes });

export const restartElsewhere: FaultKind<typeof schema> = {
  schema,
  effect: 'restarted',
  proof: 'The address of the node has changed, and the node answers there.',
  trials: ([first = '']) => [
    { name: 'restart elsewhere', spec: { kind: 'restart-elsewhere', nodes: [first] } },
  ],
  backends: {
    containers: {
      by: 'The node restarts while its old IP address is taken, so it gets another one.',
      make: (spec, site) => onEach(spec.nodes, site.nodes, startElsewhere),
    },
    processes: {
      by: 'The node restarts with other ports.',
      make: (spec, site) => onEach(spec.nodes, site.nodes, startElsewhere),
    },
    simulated: null,
  },
};

function startElsewhere(node: LabNode): StepFault {
  let moved = { from: '', to: '' };
  const isThere = async (): Promise<Check> => ({
    claim: `${node.name} answers at its new address`,
    holds: await answers(node.url),
  });
  return new StepFault({
    name: 'restart-elsewhere',
    means: `SIGKILL to ${node.name}, and a restart at another address`,
    inject: async () => {
      moved = await node.startElsewhere();
    },
    inForce: async () => [
      {
        claim: `${node.name} moved from ${moved.from} to ${moved.to}`,
        holds: moved.from !== moved.to,
      },
      await isThere(),
    ],
    lift: async () => undefined,
    healed: async () => [await isThere()],
  });
}
