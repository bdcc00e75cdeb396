/** Which nodes belong to which site of the ledger. */
import type { Layout } from '../room/model.ts';

/** Two sites of two nodes. */
export const LEDGER_NODES_MIN = 4;
/** Each site is a process, and a column on the page. */
const SITES_MAX = 3;

/**
 * The first zones become sites if every zone has two nodes. Otherwise the sites are north and south.
 *
 * @param zones the zone of each node; empty: no zones
 */
export function layoutOf(nodes: readonly string[], zones: readonly string[]): Layout {
  const zoned = [...new Set(zones)].map((name) => ({
    name,
    nodes: nodes.filter((_, i) => zones[i] === name),
  }));
  const regions =
    zoned.length >= 2 && zoned.every((zone) => zone.nodes.length >= 2)
      ? zoned.slice(0, SITES_MAX)
      : [
          { name: 'north', nodes: nodes.slice(0, 2) },
          { name: 'south', nodes: nodes.slice(2) },
        ];
  const first = regions[0]?.nodes ?? [];
  return {
    sites: Object.fromEntries(regions.map((region) => [region.name, region.nodes.slice(0, 2)])),
    sides: [first, nodes.filter((node) => !first.includes(node))],
  };
}
