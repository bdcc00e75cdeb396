/**
 * Defines the fault `power-loss`. The selected nodes are killed, and their file system is shut down without a flush and
 * mounted again, so that it keeps only the data that had been flushed.
 *
 * To prove that the fault took effect, the lab writes a file just before the kill and does not flush it. That file must
 * be gone afterwards.
 */
import type { FaultKind } from '../core/fault-kind.ts';
import type { NodesSpec } from '../core/fault-spec.ts';
import type { EvidenceCheck } from '../core/fault.ts';
import { waitForAll } from '../core/util/promises.ts';
import { kill } from './kill.ts';
import { listAffectedDisks, findDiskFaultUnsupportedReason } from './parts/disks.ts';
import type { AffectedDisk } from './parts/disks.ts';
import { extendFault } from './parts/fault-extension.ts';

export const powerLoss: FaultKind<NodesSpec> = {
  name: 'power-loss',
  label: 'power loss',
  // The cluster must offer control over the nodes' disks.
  needs: 'disk',
  effect: 'stopped',
  // The command `explore` searches for bugs by trying faults, lowest `rank` first. It tries this fault on all nodes, on
  // a majority and on the leader. `only` keeps the fault out of the random scenarios.
  exploreVariants: { 'power-loss': { rank: 5, victims: ['all', 'majority', 'leader'], only: 'explore' } },
  docs: {
    does: 'Kills the node, and shuts down its disk without flushing it.',
    proof: 'A file that was written but not flushed is gone.',
  },
  createExamples: (layout) => ({ 'all nodes': { nodes: layout.nodes } }),
  findUnsupportedReason: (spec, { nodes }) => findDiskFaultUnsupportedReason(spec.nodes, nodes),
  create: (spec, cluster) => {
    const disks = listAffectedDisks(spec.nodes, cluster.nodes);
    const killFault = kill.create(spec, cluster);
    return extendFault(killFault, {
      name: 'power-loss',
      // Describes for the report how the fault is produced.
      means: 'the disks lose all writes that were not flushed',
      // `prepare` runs before the kill, and `applyChange` after it.
      prepare: async () => {
        // This throws if anything besides the selected nodes uses their disks.
        await cluster.refuseOtherDiskUsers?.(spec.nodes);
        await waitForAll(disks.map(async ({ disk }) => disk.writeUnflushed?.()));
      },
      applyChange: () => waitForAll(disks.map(cutPower)),
    });
  },
};

/** Discards the unflushed data of a disk, and returns a check that passes if that data is really gone. */
async function cutPower({ name, disk }: AffectedDisk): Promise<EvidenceCheck> {
  const areUnflushedWritesGone = await disk.losePower();
  return { claim: `${name}: unflushed writes are gone`, holds: areUnflushedWritesGone };
}
