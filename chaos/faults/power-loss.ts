/**
 * A power loss: the nodes are killed, and their file system is shut down without a flush and mounted again, so that it
 * holds only what was flushed. The evidence is a file that was written just before and not flushed: it must be gone.
 */
import type { FaultKind } from '../core/fault-kind.ts';
import type { NodesSpec } from '../core/fault-spec.ts';
import { allOrFirstError } from '../core/util/settle.ts';
import { kill } from './kill.ts';
import { disksOf, whyNotOnDisks } from './parts/disks.ts';
import { extendFault } from './parts/on-top.ts';

export const powerLoss: FaultKind<NodesSpec> = {
  name: 'power-loss',
  label: 'power loss',
  needs: 'disk',
  effect: 'stopped',
  exploreVariants: { 'power-loss': { rank: 5, victims: ['all', 'majority', 'leader'], only: 'explore' } },
  docs: {
    does: 'As `kill`, and the disk is shut down without a flush.',
    proof: 'A file that was written but not flushed is gone.',
  },
  createExamples: ({ nodes }) => ({ 'all nodes': { nodes } }),
  findUnsupportedReason: (spec, { nodes }) => whyNotOnDisks(spec.nodes, nodes),
  create: (spec, cluster) => {
    const disks = disksOf(spec.nodes, cluster.nodes);
    return extendFault(kill.create(spec, cluster), {
      name: 'power-loss',
      means: 'the disks lose what was not flushed',
      before: async () => {
        await cluster.refuseOtherDiskUsers?.(spec.nodes);
        await allOrFirstError(disks.map(async ({ disk }) => disk.writeUnflushed?.()));
      },
      change: () =>
        allOrFirstError(
          disks.map(async ({ name, disk }) => ({
            claim: `${name}: unflushed writes are gone`,
            holds: await disk.losePower(),
          })),
        ),
    });
  },
};
