/** Fills the disk of nodes to the last byte. The disk is a small file system that holds only their state. */
import { z } from 'zod';
import type { Check, Fault } from '../core/fault.ts';
import type { FaultKind } from './kind.ts';
import { disksOf } from './parts/disks.ts';
import type { DiskUser, UsedDisk } from './parts/disks.ts';
import { StepFault } from './parts/steps.ts';
import { onEach } from './parts/together.ts';
import { nodes } from './schema.ts';

const schema = z.strictObject({ kind: z.literal('disk-full'), nodes });

/** A store has up to some megabytes free inside its own files. The check writes up to 10 MB to use them up. */
const LARGE = 50_000;
const WRITES_MAX = 200;
const SMALL = 10;

export const diskFull: FaultKind<typeof schema> = {
  schema,
  effect: 'no-writes',
  needs: 'disks',
  proof: 'The disk has no free byte, and a node of the lattice acknowledges no write.',
  trials: ([first = '']) => [{ name: 'disk full', spec: { kind: 'disk-full', nodes: [first] } }],
  backends: {
    containers: { by: 'A helper container fills the ext4 disk.', anyProject: true, make },
    processes: 'this fault needs containers',
    simulated: null,
  },
};

function make(spec: z.infer<typeof schema>, site: { readonly nodes: readonly DiskUser[] }): Fault {
  const disks = disksOf(spec.nodes, site.nodes);
  return onEach(
    disks.map(({ name }) => name),
    disks,
    fullDisk,
  );
}

function fullDisk({ name, disk, users }: UsedDisk): StepFault {
  let free = Number.NaN;
  const checks = async (isFull: boolean): Promise<readonly Check[]> => [
    { claim: `${name}: ${free} bytes free on its disk`, holds: isFull ? free === 0 : free > 0 },
    ...(await Promise.all(users.map((user) => tryWrites(user, isFull)))).flat(),
  ];
  return new StepFault({
    name: 'disk-full',
    means: `a file fills the disk of ${name}`,
    inject: async () => void (free = await disk.fill()),
    inForce: () => checks(true),
    lift: async () => void (free = await disk.empty()),
    healed: () => checks(false),
  });
}

/** @returns nothing for a node to which the lab cannot write by itself */
async function tryWrites(node: DiskUser, isFull: boolean): Promise<readonly Check[]> {
  if (node.tryWrite === undefined) return [];
  let { taken, said } = await node.tryWrite(isFull ? LARGE : SMALL);
  for (let count = 1; isFull && taken && count < WRITES_MAX; count += 1)
    ({ taken, said } = await node.tryWrite(LARGE));
  const claim = `${node.name}: a write is ${isFull ? 'not ' : ''}acknowledged (${said})`;
  return [{ claim, holds: taken !== isFull }];
}
