/**
 * Defines the fault `disk-full`, which fills the disks of the selected nodes to the last byte. Each such disk is a
 * small file system that holds nothing but the state of nodes.
 */
import type { FaultKind } from '../core/fault-kind.ts';
import type { NodesSpec } from '../core/fault-spec.ts';
import type { EvidenceCheck } from '../core/fault.ts';
import { listAffectedDisks, findDiskFaultUnsupportedReason } from './parts/disks.ts';
import type { DiskUser, AffectedDisk } from './parts/disks.ts';
import { requireCapability } from './parts/required-capability.ts';
import { StepFault } from './parts/step-fault.ts';
import { createFaultPerNode } from './parts/composite-fault.ts';

// A node's database may have a few megabytes of free space inside its own files, so it can still accept writes on a
// full disk. The check that the fault is active therefore first uses up that space. It sends up to 200 large writes,
// which add up to 10 MB.
const LARGE_WRITE_CHARACTERS = 50_000;
const MAX_LARGE_WRITES = 200;

/** The size of the write that shows that a node accepts writes again after the fault. */
const SMALL_WRITE_CHARACTERS = 10;

export const diskFull: FaultKind<NodesSpec> = {
  name: 'disk-full',
  label: 'disk full',
  needs: 'disk',
  effect: 'no-writes',
  // The scenario `random` may inject this fault, on one random node. The command `explore` may not, because it overlaps
  // faults, and a second fault would spoil the evidence that the disk is full.
  exploreVariants: { 'disk-full': { victims: ['one'], only: 'random' } },
  docs: {
    does: 'Fills the disk with a file.',
    proof: 'The disk has no free space. If the lab can write to the node, no write is acknowledged.',
  },
  createExamples: (layout) => ({ 'one node': { nodes: [layout.nodes[0]] } }),
  findUnsupportedReason: (spec, { nodes }) => {
    const disks = listAffectedDisks(spec.nodes, nodes);
    const hasUnfillableDisk = disks.some(({ disk }) => disk.fill === undefined);
    return hasUnfillableDisk
      ? 'the lab cannot fill the disks of these nodes. Run the nodes in containers, or remove the disk-full step'
      : findDiskFaultUnsupportedReason(spec.nodes, nodes);
  },
  create: (spec, { nodes }) => {
    // Several nodes may share a disk, so there must be one fault per disk. Despite its name, `createFaultPerNode` works
    // for any named items.
    const disks = listAffectedDisks(spec.nodes, nodes);
    const diskNames = disks.map(({ name }) => name);
    return createFaultPerNode(diskNames, disks, createDiskFullFault);
  },
};

function createDiskFullFault({ name, disk, users }: AffectedDisk): StepFault {
  // The free space is unknown until the disk has been filled. NaN makes every check of the free space fail.
  let freeBytes = Number.NaN;

  const checkDisk = async (shouldBeFull: boolean): Promise<readonly EvidenceCheck[]> => {
    const freeSpaceCheck = {
      claim: `${name}: ${freeBytes} bytes free on its disk`,
      holds: shouldBeFull ? freeBytes === 0 : freeBytes > 0,
    };
    const writeChecksPerNode = await Promise.all(users.map((node) => checkWrites(node, shouldBeFull)));
    return [freeSpaceCheck, ...writeChecksPerNode.flat()];
  };

  return new StepFault({
    name: 'disk-full',
    means: `a file fills the disk of ${name}`,
    inject: async () => {
      freeBytes = await requireCapability(disk.fill?.());
    },
    checkActive: () => checkDisk(true),
    // `lift` removes the fault. Like `fill`, `empty` returns the number of free bytes.
    lift: async () => {
      freeBytes = await requireCapability(disk.empty?.());
    },
    checkHealed: () => checkDisk(false),
  });
}

/**
 * Checks that a node refuses writes if its disk should be full, and that it accepts a write otherwise.
 *
 * @returns A list with one check. The list is empty if the lab cannot write to the node, or if the node refuses writes
 *   for a reason other than its disk.
 */
async function checkWrites(node: DiskUser, shouldBeFull: boolean): Promise<readonly EvidenceCheck[]> {
  if (node.tryWrite === undefined) return [];

  let result = await node.tryWrite(shouldBeFull ? LARGE_WRITE_CHARACTERS : SMALL_WRITE_CHARACTERS);
  if (shouldBeFull) {
    // Write until the node refuses. A null result means that the refusal has a cause other than the disk.
    for (let writeCount = 1; writeCount < MAX_LARGE_WRITES; writeCount += 1) {
      if (result === null || !result.isAccepted) break;
      result = await node.tryWrite(LARGE_WRITE_CHARACTERS);
    }
  }
  if (result === null) return [];

  const claim = `${node.name}: a write is ${shouldBeFull ? 'not ' : ''}acknowledged (${result.response})`;
  const shouldBeAccepted = !shouldBeFull;
  return [{ claim, holds: result.isAccepted === shouldBeAccepted }];
}
