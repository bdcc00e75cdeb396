/** Which disks a fault hits. */
import type { Disk } from '../../backends/disk.ts';
import type { EquippedNode, LabNode } from '../../backends/lab-node.ts';

export type StatefulNode = Pick<LabNode, 'name' | 'onState'>;
export type DiskUser = Pick<EquippedNode, 'name' | 'disk'> & Partial<Pick<EquippedNode, 'tryWrite'>>;

export interface UsedDisk {
  /** the names of its users */
  readonly name: string;
  readonly disk: Disk;
  readonly users: readonly DiskUser[];
}

export function disksOf(names: readonly string[], nodes: readonly DiskUser[]): readonly UsedDisk[] {
  return [...Map.groupBy(nodes, ({ disk }) => disk)].flatMap(([disk, users]) =>
    disk !== null && users.some(({ name }) => names.includes(name))
      ? { name: users.map(({ name }) => name).join(', '), disk, users }
      : [],
  );
}

/** Replicas may share a disk. Then a fault must name all of them. */
export function whyNotOnDisks(names: readonly string[], nodes: readonly DiskUser[]): string | null {
  const without = nodes.find(({ name, disk }) => disk === null && names.includes(name));
  if (without !== undefined) return `${without.name} has no disk; name one in the target`;
  const shared = disksOf(names, nodes).find(({ users }) => users.some(({ name }) => !names.includes(name)));
  return shared === undefined ? null : `${shared.name} share one disk, so the fault must hit all of them`;
}
