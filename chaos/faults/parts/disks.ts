/** Which disks a fault hits. */
import type { ClusterNode, NodeDisk } from '../../core/cluster.ts';

export type DiskUser = Pick<ClusterNode, 'name' | 'disk' | 'tryWrite'>;

export interface UsedDisk {
  /** the names of its users */
  readonly name: string;
  readonly disk: NodeDisk;
  readonly users: readonly DiskUser[];
}

export function disksOf(names: readonly string[], nodes: readonly DiskUser[]): readonly UsedDisk[] {
  return [...Map.groupBy(nodes, ({ disk }) => disk ?? null)].flatMap(([disk, users]) =>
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
