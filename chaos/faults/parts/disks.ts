/**
 * Finds the disks that a fault affects, for the faults `disk-full` and `power-loss`. Several nodes may share one disk,
 * and a node may have no disk.
 */
import type { ClusterNode, NodeDisk } from '../../core/cluster.ts';

/** The properties of a node that the disk faults need. */
export type DiskUser = Pick<ClusterNode, 'name' | 'disk' | 'tryWrite'>;

/** A disk, together with all nodes that store their state on it. */
export interface AffectedDisk {
  /** The name of the disk in messages, which is the comma-separated list of its nodes' names. */
  readonly name: string;
  readonly disk: NodeDisk;
  readonly users: readonly DiskUser[];
}

/** Returns each disk that is used by at least one of the selected nodes. */
export function listAffectedDisks(
  selectedNames: readonly string[],
  allNodes: readonly DiskUser[],
): readonly AffectedDisk[] {
  const nodesByDisk = Map.groupBy(allNodes, (node) => node.disk ?? null);
  const affectedDisks: AffectedDisk[] = [];
  for (const [disk, users] of nodesByDisk) {
    if (disk === null) continue;

    const userNames = users.map((node) => node.name);
    const isAffected = userNames.some((name) => selectedNames.includes(name));
    if (isAffected) affectedDisks.push({ name: userNames.join(', '), disk, users });
  }
  return affectedDisks;
}

/**
 * Checks that every selected node has a disk, and that none of these disks is shared with a node that is not selected.
 *
 * @returns The reason why a disk fault cannot be injected into the selected nodes, or null if it can.
 */
export function findDiskFaultUnsupportedReason(
  selectedNames: readonly string[],
  allNodes: readonly DiskUser[],
): string | null {
  const isSelected = (node: DiskUser): boolean => selectedNames.includes(node.name);

  const nodeWithoutDisk = allNodes.find((node) => node.disk === null && isSelected(node));
  if (nodeWithoutDisk !== undefined)
    return (
      `${nodeWithoutDisk.name} has no disk for this fault. In the target ` +
      "file, set the service's `disk` to its data directory"
    );

  const affectedDisks = listAffectedDisks(selectedNames, allNodes);
  const sharedDisk = affectedDisks.find(({ users }) => !users.every(isSelected));
  return sharedDisk === undefined
    ? null
    : `${sharedDisk.name} share one disk, so the fault cannot affect only ` +
        'some of them. Select all of these nodes in the step';
}
