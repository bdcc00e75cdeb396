/**
 * The graph that bounded views choose, without the nodes. One process cannot hold 10,000 cores that each know all the
 * others, but it can ask the product's own functions for each node's neighbours and feeders.
 */
import { hash } from 'node:crypto';
import { neighboursOf, placesOf } from '../node/protocol/contact/neighbours.ts';
import { feedersOf } from '../node/protocol/contact/view.ts';
import { nodeIdOf, type NodeId } from '../node/protocol/ids.ts';
import { mean } from './scale-measure.ts';
import { metadataBytes, vectorBytes } from './scale-formulas.ts';
import { one, table, whole, type Part, type ReportProgress } from './scale-part.ts';

const SIZES = [30, 100, 300, 1_000, 3_000, 10_000];
const WRITERS = 10;

export interface RingCosts {
  /** the most that any node has */
  readonly links: number;
  /** of a write, per node */
  readonly copies: number;
  /** on the shortest paths to the last node, mean over some writers; Infinity: a node is not reached */
  readonly hops: number;
}

export function rings(most: number, tell: ReportProgress): Part {
  const costs = SIZES.filter((nodes) => nodes <= most).map((nodes) => {
    tell(`${nodes} nodes`);
    return { nodes, ...ringCosts(nodes), metadata: metadataBytes(nodes), vector: vectorBytes(nodes) };
  });
  const rows = [
    ['links of a node', 'links'],
    ['copies per node', 'copies'],
    ['hops of a write', 'hops'],
    ['bytes per commit', 'metadata'],
    ['bytes of a version vector', 'vector'],
  ] as const;
  return {
    text: table(
      ['nodes', ...costs.map(({ nodes }) => whole(nodes))],
      rows.map(([name, field]) => [name, ...costs.map((found) => one(found[field]))]),
    ),
    failures: costs.flatMap(({ nodes, hops }) => (hops < Infinity ? [] : `${nodes} nodes: one is unreached`)),
  };
}

export function ringCosts(nodes: number): RingCosts {
  const all = Array.from({ length: nodes }, (_, n) => {
    const id = nodeIdOf(hash('sha256', `${n}`, 'buffer'));
    return { id, places: placesOf(id), zone: null };
  });
  const links = new Map<NodeId, ReadonlySet<NodeId>>();
  const fed = new Map(all.map(({ id }) => [id, new Set<NodeId>()]));
  for (const self of all) {
    const others = all.filter((other) => other !== self);
    links.set(self.id, neighboursOf(self.places, others));
    for (const feeder of feedersOf(self, others)) fed.get(feeder)?.add(self.id);
  }
  // The author sends its write over all its links.
  const hopsFrom = (author: NodeId): number => {
    const reached = new Set([author]);
    let hops = 0;
    for (let next = [...(links.get(author) ?? [])]; next.length > 0; hops += 1) {
      for (const id of next) reached.add(id);
      next = [...new Set(next.flatMap((id) => [...(fed.get(id) ?? [])]))].filter((id) => !reached.has(id));
    }
    return reached.size === nodes ? hops : Infinity;
  };
  return {
    links: Math.max(...Array.from(links.values(), ({ size }) => size)),
    copies: mean(Array.from(fed.values(), ({ size }) => size)),
    hops: mean(all.slice(0, WRITERS).map(({ id }) => hopsFrom(id))),
  };
}
