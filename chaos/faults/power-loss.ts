/**
 * A power loss: the nodes are killed, and their file system is shut down without a flush and mounted again, so that it
 * holds only what was flushed. The evidence is a file that was written just before and not flushed: it must be gone.
 */
import { z } from 'zod';
import type { Fault } from '../core/fault.ts';
import { allOrFirstError } from '../core/util/settle.ts';
import type { FaultKind, MakeBase } from './kind.ts';
import { disksOf } from './parts/disks.ts';
import type { UsedDisk } from './parts/disks.ts';
import { onTopOf } from './parts/on-top.ts';
import { nodes } from './schema.ts';

const schema = z.strictObject({ kind: z.literal('power-loss'), nodes });

export const powerLoss: FaultKind<typeof schema> = {
  schema,
  effect: 'stopped',
  needs: 'disks',
  proof: 'A file that was written but not flushed is gone.',
  trials: (names) => [{ name: 'power loss', spec: { kind: 'power-loss', nodes: names } }],
  backends: {
    containers: {
      by: 'As `kill`, and a helper container shuts the ext4 disk down without a flush.',
      anyProject: true,
      make: ({ nodes: names }, site, makeBase) =>
        losing(names, disksOf(names, site.nodes), makeBase, () =>
          site.disks.refuseOtherUsers(site.nodes.filter(({ name }) => names.includes(name))),
        ),
    },
    processes: 'this fault needs containers',
    // A simulated disk never keeps more than was flushed.
    simulated: { by: 'in virtual time', make: (spec, _site, makeBase) => losing(spec.nodes, [], makeBase) },
  },
};

function losing(
  names: readonly string[],
  disks: readonly UsedDisk[],
  makeBase: MakeBase,
  check?: () => Promise<void>,
): Fault {
  return onTopOf(makeBase({ kind: 'kill', nodes: names }), {
    name: 'power-loss',
    means: 'the disks lose what was not flushed',
    before: async () => {
      await check?.();
      await allOrFirstError(disks.map(({ disk }) => disk.writeUnflushed()));
    },
    change: () =>
      allOrFirstError(
        disks.map(async ({ name, disk }) => ({
          claim: `${name}: unflushed writes are gone`,
          holds: await disk.losePower(),
        })),
      ),
  });
}
