/** The appearance of a node, shared by graph and table. */
import { groupsOf } from '../room/groups.ts';
import { faultsInForce } from '../room/reduce.ts';
import type { CutLung, RoomView } from '../room/model.ts';
import type { Findable } from '../room/search.ts';
import type { NodeView } from '../view.ts';
import type { PageWords } from './page-words.ts';

export interface Look {
  readonly node: NodeView;
  /** the number of its state, 0 for the most common one; null: unknown */
  readonly group: number | null;
  readonly condition: keyof PageWords['conditions'] | null;
  /** killed, frozen, starting or out of reach */
  readonly isOut: boolean;
}

/** With more nodes, the page offers a search, does not animate lungs, and draws active edges only. */
export const CALM_ABOVE = 12;

const LETTERS = 'ABCDEFGHIJ';
/** Further groups share the last colour; their letters still differ. */
export const COLOURS = 5;

export function looksOf(view: RoomView): readonly Look[] {
  const groups = groupsOf(view.cluster);
  const groupOf = new Map(groups.flatMap((group, index) => group.nodes.map((name) => [name, index])));
  return view.cluster.nodes.map((node) => {
    const condition = selectCondition(view, node);
    const isOut =
      condition === 'killed' || condition === 'frozen' || condition === 'down' || condition === 'starting';
    return { node, group: isOut ? null : (groupOf.get(node.name) ?? null), condition, isOut };
  });
}

export function findableOf({ node, condition }: Look, words: PageWords): Findable {
  const state = condition === null ? node.said?.mode : words.conditions[condition];
  return {
    name: node.name,
    labels: [node.zone ?? [], state ?? []].flat(),
    codes: [node.said?.peerId ?? [], node.said?.root ?? []].flat(),
  };
}

export function letterOf(group: number | null): string {
  return group === null ? '' : (LETTERS[group] ?? '?');
}

/** The most serious condition of the node. */
function selectCondition(view: RoomView, node: NodeView): Look['condition'] {
  const lungs = new Set<CutLung>();
  for (const { request } of faultsInForce(view)) {
    if (request.kind === 'kill' && request.node === node.name) return 'killed';
    if (request.kind === 'freeze' && request.node === node.name) return 'frozen';
    if (request.kind === 'cut' && request.nodes.includes(node.name)) lungs.add(request.lung);
  }
  if (node.reach === 'down') return 'down';
  if (node.said === null) return 'starting';
  if (lungs.has('both') || (lungs.has('p2p') && lungs.has('http'))) return 'cutBoth';
  if (lungs.has('p2p')) return 'cutP2p';
  return lungs.has('http') ? 'cutHttp' : null;
}
