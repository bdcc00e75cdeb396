/** The zones of a cluster, as its nodes name them. */
import type { NodeView } from '../view.ts';

export interface ZoneView {
  readonly name: string;
  readonly nodes: readonly string[];
  /** all nodes outside of it */
  readonly others: readonly string[];
}

type Node = Pick<NodeView, 'name' | 'zone'>;

/** Sorted by name. */
export function zonesOf(nodes: readonly Node[]): readonly ZoneView[] {
  const names = new Set(nodes.flatMap(({ zone }) => zone ?? []));
  return [...names].toSorted().map((name) => ({
    name,
    nodes: nodes.flatMap((node) => (node.zone === name ? node.name : [])),
    others: nodes.flatMap((node) => (node.zone === name ? [] : node.name)),
  }));
}

/** The names of all nodes: those of one zone together, and those without a zone last. */
export function inZoneOrder(nodes: readonly Node[]): readonly string[] {
  const rest = nodes.flatMap(({ name, zone }) => (zone === null ? name : []));
  return [...zonesOf(nodes).flatMap((zone) => zone.nodes), ...rest];
}
