/**
 * Groups the nodes of a cluster by the zone that each node reports. A zone is a site or rack that may fail as a whole.
 * The demo's page uses these groups to draw the zones and to cut them off.
 */
import type { NodeView } from '../cluster-view.ts';

export interface ZoneView {
  readonly name: string;
  /** The names of the nodes in this zone. */
  readonly nodes: readonly string[];
  /** The names of all other nodes, including the nodes that have no zone. */
  readonly otherNodes: readonly string[];
}

type NodeWithZone = Pick<NodeView, 'name' | 'zone'>;

/** Lists the zones of the nodes, sorted by name. */
export function listZones(nodes: readonly NodeWithZone[]): readonly ZoneView[] {
  const reportedZones = nodes.map((node) => node.zone).filter((zone) => zone !== null);
  const zoneNames = [...new Set(reportedZones)].toSorted();

  return zoneNames.map((zoneName) => ({
    name: zoneName,
    nodes: nodes.filter((node) => node.zone === zoneName).map((node) => node.name),
    otherNodes: nodes.filter((node) => node.zone !== zoneName).map((node) => node.name),
  }));
}

/** Lists the names of all nodes, so that the nodes of each zone are adjacent and the nodes without a zone come last. */
export function listNodeNamesByZone(nodes: readonly NodeWithZone[]): readonly string[] {
  const namesWithZone = listZones(nodes).flatMap((zone) => zone.nodes);
  const namesWithoutZone = nodes.filter((node) => node.zone === null).map((node) => node.name);
  return [...namesWithZone, ...namesWithoutZone];
}
