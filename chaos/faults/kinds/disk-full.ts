/** Fills the disk of nodes to the last byte. The disk is a small file system that holds only the node's state. */
import { say } from '../../kernel/messages/message.ts';
import { z } from 'zod';
import type { LabNode } from '../../backends/lab-node.ts';
import type { FaultKind } from '../kind.ts';
import { StepFault } from '../means/steps.ts';
import { onEach } from '../means/together.ts';
import { nodes } from '../schema.ts';

const schema = z.strictObject({ kind: z.literal('disk-full'), nodes });

/** A store has free space inside its own file. Each check writes large values to use it up. */
const LARGE = 50_000;
const WRITES_PER_LOOK = 20;
const SMALL = 10;

export const diskFull: FaultKind<typeof schema> = {
  schema,
  effect: 'no-writes',
  needs: 'smallDisks',
  proof: 'The disk has no free byte, and the node acknowledges no write.',
  trials: ([first = '']) => [{ name: 'disk full', spec: { kind: 'disk-full', nodes: [first] } }],
  backends: {
    containers: {
      by: 'The node has a small disk of its own (tmpfs), which the lab fills.',
      make: (spec, site) => onEach(spec.nodes, site.nodes, fullDisk),
    },
    processes: {
      by: 'The same, with ext4 or tmpfs (needs root).',
      make: (spec, site) => onEach(spec.nodes, site.nodes, fullDisk),
    },
    simulated: null,
  },
};

function fullDisk(node: LabNode): StepFault {
  return new StepFault({
    name: 'disk-full',
    means: `a file fills the file system of ${node.name}, which holds only its state`,
    back: 'remove the file',
    inject: () => node.fillDisk(),
    bites: async () => {
      let { taken, said } = await node.tryWrite(LARGE);
      for (let count = 1; taken && count < WRITES_PER_LOOK; count += 1)
        ({ taken, said } = await node.tryWrite(LARGE));
      // Measure after the writes, which may have used up a last free page.
      const free = await node.freeBytes();
      return [
        { claim: say('evidence.free-bytes', { node: node.name, free }), holds: free === 0 },
        { claim: say('evidence.write-refused', { node: node.name, answer: said }), holds: !taken },
      ];
    },
    lift: () => node.emptyDisk(),
    healed: async () => {
      const { taken, said } = await node.tryWrite(SMALL);
      const free = await node.freeBytes();
      return [
        { claim: say('evidence.free-bytes', { node: node.name, free }), holds: free > 0 },
        { claim: say('evidence.write-taken', { node: node.name, answer: said }), holds: taken },
      ];
    },
  });
}
