/**
 * Simulates a power cut. The nodes are killed, and their file system is shut down without a flush and mounted again, so
 * that it holds only what was flushed. Then the nodes start again. The evidence is a file that was written at the same
 * moment and not flushed: it must be gone.
 */
import { say } from '../../kernel/messages/message.ts';
import { z } from 'zod';
import { answers } from '../../backends/ask-node.ts';
import type { ProcessNode } from '../../backends/processes/node.ts';
import type { FaultKind } from '../kind.ts';
import { StepFault } from '../means/steps.ts';
import { onEach } from '../means/together.ts';
import { nodes } from '../schema.ts';

const schema = z.strictObject({ kind: z.literal('lost-writes'), nodes });

export const lostWrites: FaultKind<typeof schema> = {
  schema,
  effect: 'restarted',
  needs: 'powerCuts',
  proof: 'A file that was written but not flushed is gone.',
  trials: ([first = '']) => [{ name: 'lost writes', spec: { kind: 'lost-writes', nodes: [first] } }],
  backends: {
    // A volume is on the host's own file system, and a tmpfs cannot lose only its unflushed data.
    containers: say('unsupported.power-cut'),
    processes: {
      by: 'The node is killed. Its ext4 file system is shut down without a flush and mounted again (needs root).',
      make: (spec, site) => onEach(spec.nodes, site.nodes, powerLoss),
    },
    simulated: null,
  },
};

function powerLoss(node: ProcessNode): StepFault {
  let isLost = false;
  return new StepFault({
    name: 'lost-writes',
    means: `SIGKILL to ${node.name}, its file system shut down without a flush, and a restart`,
    back: 'nothing: the node already runs again, on what it had flushed',
    inject: async () => {
      await node.kill();
      isLost = await node.cutPower();
      await node.start();
    },
    bites: async () => [
      { claim: say('evidence.unflushed', { node: node.name }), holds: isLost },
      { claim: say('evidence.answers', { node: node.name }), holds: await answers(node.url) },
    ],
    lift: async () => undefined,
    healed: async () => [
      { claim: say('evidence.answers', { node: node.name }), holds: await answers(node.url) },
    ],
  });
}
