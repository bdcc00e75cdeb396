/**
 * Where the ledger runs in the lab. Each site has nodes of its own, and both share the fifth. Each of its two processes
 * stands beside one of its own nodes, and a cut of both lungs separates it from the same nodes.
 */
import { cutsLink, type FaultWindow } from '../fault-windows.ts';

export interface LedgerLayout {
  /** by site */
  readonly witnesses: Readonly<Record<string, readonly string[]>>;
  readonly shared: string;
  readonly processes: readonly Placed[];
}

export interface Placed {
  readonly name: string;
  readonly site: string;
  /** the node beside it */
  readonly home: string;
}

export const LEDGER_NODES_MIN = 5;

/** Two of three witnesses decide. From seven nodes on, three of four do. Further nodes only replicate. */
export function layoutOf(nodes: readonly string[]): LedgerLayout {
  const own = (...places: number[]): string[] =>
    places.slice(0, nodes.length < 7 ? 2 : 3).map((place) => nodes[place] ?? '');
  const shared = nodes[4] ?? '';
  const witnesses = { north: [...own(0, 1, 5), shared], south: [...own(2, 3, 6), shared] };
  const processes = Object.entries(witnesses).flatMap(([site, its]) =>
    its.slice(0, 2).map((home, i) => ({ name: `${site}-${i + 1}`, site, home })),
  );
  return { witnesses, shared, processes };
}

/** The own nodes of a site, and all others. */
export function sidesOf(
  { witnesses, shared }: LedgerLayout,
  site: string,
  nodes: readonly string[],
): [string[], string[]] {
  const isOwn = (node: string): boolean => node !== shared && witnesses[site]?.includes(node) === true;
  return [nodes.filter(isOwn), nodes.filter((node) => !isOwn(node))];
}

/** Whether cuts separate the two nodes on both lungs at this time. */
export function areApart(windows: readonly FaultWindow[], a: string, b: string, at: number): boolean {
  const inForce = windows.filter(({ begunAt, liftedAt }) => begunAt <= at && at < liftedAt);
  return (['p2p', 'http'] as const).every((lung) => inForce.some((one) => cutsLink(one, a, b, lung)));
}
