/**
 * A power loss: the nodes are killed, and their file system is shut down without a flush and mounted again, so that it
 * holds only what was flushed. The evidence is a file that was written just before and not flushed: it must be gone.
 */
import { z } from 'zod';
import { say } from '../../kernel/messages/message.ts';
import type { FaultKind } from '../kind.ts';
import { onTopOf } from '../means/on-top.ts';
import { allOrFirstError } from '../../kernel/settle.ts';
import { nodes } from '../schema.ts';

const schema = z.strictObject({ kind: z.literal('power-loss'), nodes });

const NAMED = { name: 'power-loss', means: 'the disk loses what was not flushed' };

export const powerLoss: FaultKind<typeof schema> = {
  schema,
  effect: 'stopped',
  needs: 'powerCuts',
  proof: 'A file that was written but not flushed is gone.',
  trials: (names) => [{ name: 'power loss', spec: { kind: 'power-loss', nodes: names } }],
  backends: {
    containers: say('unsupported.power-cut'),
    processes: {
      by: 'As `kill`, and the ext4 file system is shut down without a flush (needs root).',
      make: (spec, site, makeBase) =>
        onTopOf(makeBase({ kind: 'kill', nodes: spec.nodes }), {
          ...NAMED,
          change: () =>
            allOrFirstError(
              site.nodes
                .filter(({ name }) => spec.nodes.includes(name))
                .map(async (node) => ({
                  claim: say('evidence.unflushed', { node: node.name }),
                  holds: await node.cutPower(),
                })),
            ),
        }),
    },
    simulated: {
      // A simulated disk never keeps more than was flushed.
      by: 'in virtual time',
      make: (spec, _site, makeBase) =>
        onTopOf(makeBase({ kind: 'kill', nodes: spec.nodes }), { ...NAMED, change: async () => [] }),
    },
  },
};
