/** Fills the disk of nodes to the last byte. The disk is a small file system that holds only their state. */
import type { FaultKind } from '../core/fault-kind.ts';
import type { NodesSpec } from '../core/fault-spec.ts';
import type { EvidenceCheck } from '../core/fault.ts';
import { disksOf, whyNotOnDisks } from './parts/disks.ts';
import type { DiskUser, UsedDisk } from './parts/disks.ts';
import { offered } from './parts/offered.ts';
import { StepFault } from './parts/steps.ts';
import { createFaultPerNode } from './parts/together.ts';

/** A store has up to some megabytes free inside its own files. The check writes up to 10 MB to use them up. */
const LARGE = 50_000;
const WRITES_MAX = 200;
const SMALL = 10;

export const diskFull: FaultKind<NodesSpec> = {
  name: 'disk-full',
  label: 'disk full',
  needs: 'disk',
  effect: 'no-writes',
  exploreVariants: { 'disk-full': { victims: ['one'], only: 'random' } },
  docs: {
    does: 'A file fills the disk.',
    proof: 'The disk has no free byte. If the lab can write to the node, no write is acknowledged.',
  },
  createExamples: ({ nodes: [first] }) => ({ 'one node': { nodes: [first] } }),
  findUnsupportedReason: (spec, { nodes }) =>
    disksOf(spec.nodes, nodes).some(({ disk }) => disk.fill === undefined)
      ? 'these disks cannot be filled'
      : whyNotOnDisks(spec.nodes, nodes),
  create: (spec, { nodes }) => {
    const disks = disksOf(spec.nodes, nodes);
    return createFaultPerNode(
      disks.map(({ name }) => name),
      disks,
      fullDisk,
    );
  },
};

function fullDisk({ name, disk, users }: UsedDisk): StepFault {
  let free = Number.NaN;
  const checks = async (isFull: boolean): Promise<readonly EvidenceCheck[]> => [
    { claim: `${name}: ${free} bytes free on its disk`, holds: isFull ? free === 0 : free > 0 },
    ...(await Promise.all(users.map((user) => tryWrites(user, isFull)))).flat(),
  ];
  return new StepFault({
    name: 'disk-full',
    means: `a file fills the disk of ${name}`,
    inject: async () => void (free = await offered(disk.fill?.())),
    checkActive: () => checks(true),
    lift: async () => void (free = await offered(disk.empty?.())),
    checkHealed: () => checks(false),
  });
}

/** @returns nothing for a node to which the lab cannot write, or whose refusal says nothing about the disk */
async function tryWrites(node: DiskUser, isFull: boolean): Promise<readonly EvidenceCheck[]> {
  if (node.tryWrite === undefined) return [];
  let result = await node.tryWrite(isFull ? LARGE : SMALL);
  for (let count = 1; isFull && result?.isAccepted === true && count < WRITES_MAX; count += 1)
    result = await node.tryWrite(LARGE);
  if (result === null) return [];

  const { isAccepted, answer } = result;
  const claim = `${node.name}: a write is ${isFull ? 'not ' : ''}acknowledged (${answer})`;
  return [{ claim, holds: isAccepted !== isFull }];
}
