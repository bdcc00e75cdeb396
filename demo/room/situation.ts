/** What is happening now, as payers see it. The most serious thing wins. */
import type { BooksView, RoomView } from './model.ts';
import { faultsInForce } from './reduce.ts';

export type Situation =
  | { readonly type: 'closed' | 'well' | 'split' | 'rejoining' | 'process' }
  | { readonly type: 'down'; readonly site: string; readonly pauseMs: number }
  | { readonly type: 'nodes'; readonly names: readonly string[] }
  | { readonly type: 'lung'; readonly lung: 'p2p' | 'http' };

export function situationOf(view: RoomView, { sites, isFrozen, isClosed }: BooksView): Situation {
  if (isClosed) return { type: 'closed' };
  const down = sites.find(({ isPaying }) => !isPaying);
  if (down !== undefined) return { type: 'down', site: down.name, pauseMs: down.pauseMs };
  const [near = [], far = []] = sites.map(({ nodes }) => nodes);
  if (near.every((a) => far.every((b) => areApart(view, a, b)))) return { type: 'split' };
  const { nodes } = view.cluster;
  const isAlone = (name: string): boolean =>
    nodes.every((other) => other.name === name || areApart(view, name, other.name));
  const names = nodes.filter(({ name, reach }) => reach === 'down' || isAlone(name)).map(({ name }) => name);
  if (names.length > 0) return { type: 'nodes', names };
  if (sites.some(({ processes }) => processes.some(({ isServing }) => !isServing)))
    return { type: 'process' };
  const [lung] = faultsInForce(view).flatMap(({ request }) =>
    'lung' in request && request.lung !== 'both' ? request.lung : [],
  );
  if (lung !== undefined) return { type: 'lung', lung };
  return { type: isFrozen ? 'rejoining' : 'well' };
}

/** Whether the faults in force cut both lungs between two nodes. */
export function areApart(view: RoomView, a: string, b: string): boolean {
  const cut = faultsInForce(view).flatMap(({ request }) => {
    if (request.kind === 'cut')
      return request.nodes.includes(a) || request.nodes.includes(b) ? request.lung : [];
    if (request.kind !== 'partition') return [];
    return request.groups.some((group) => group.includes(a) && group.includes(b)) ? [] : request.lung;
  });
  return ['p2p', 'http'].every((lung) => cut.some((one) => one === 'both' || one === lung));
}
