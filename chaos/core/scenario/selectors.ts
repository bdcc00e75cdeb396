/** How a step of a scenario file names its nodes. */
import { z } from 'zod';
import { shuffled } from '../util/seeded.ts';
import { ScenarioUnsupportedError } from '../lab.ts';
import type { PlanContext } from './scheduled.ts';
import type { Layout } from './scenario.ts';

/** By their place in the order that the seed gives the nodes, so the same in all steps. */
const PLACES: ReadonlyMap<string, readonly number[]> = new Map([
  ['first', [0, 1]],
  ['second', [1, 2]],
  ['third', [2, 3]],
  ['others', [1]],
]);
/** These depend on who leads at the moment of the step. A minority and a majority include the leader. */
const BY_LEADER = ['leader', 'follower', 'minority', 'majority'];
const ROLES = [...BY_LEADER, 'one', 'all', 'each', ...PLACES.keys()];

const Selector = z.string().min(1).max(100);
export const Who = z
  .union([Selector, z.array(Selector).min(1).max(20)], 'must name nodes, such as leader or [first, second]')
  .describe(`${ROLES.join(', ')}, the name of a service or a node, or a list of these`);
export type Who = z.infer<typeof Who>;

export interface Selection {
  readonly nodes: readonly string[];
  /** see `Step` */
  readonly leader?: string;
}

/** @returns what is wrong with these names; null: nothing */
export function problemOfWho(who: Who, { services, nodes }: Layout): string | null {
  const known = [...new Set([...ROLES, ...services.keys(), ...nodes])];
  const strange = [who].flat().find((name) => !known.includes(name));
  if (strange !== undefined)
    return `${strange} is not one of ${known.join(', ')}; a target lists its nodes under services`;
  return Array.isArray(who) && who.includes('each') ? '`each` cannot stand in a list' : null;
}

/** @returns one selection, or for `each` one per node. @throws ScenarioUnsupportedError if nobody fits */
export function select(who: Who, { layout, nodes: order, random }: PlanContext): readonly Selection[] {
  // A service may be called `leader`, too.
  const named = (name: string): readonly string[] | undefined =>
    layout.services.get(name) ?? (layout.nodes.includes(name) ? [name] : undefined);
  if (who === 'each' && named(who) === undefined) return order.map((node) => ({ nodes: [node] }));
  const names = [who].flat();
  const roles = names.filter((name) => named(name) === undefined);
  const needsLeader = roles.some((role) => BY_LEADER.includes(role));
  const ranked = needsLeader || roles.includes('one') ? shuffled(order, random) : order;
  const majority = Math.floor(ranked.length / 2) + 1;
  const byRole = new Map([
    ['leader', ranked.slice(0, 1)],
    ['follower', ranked.slice(1, 2)],
    ['one', ranked.slice(0, 1)],
    ['minority', ranked.slice(0, ranked.length - majority)],
    ['majority', ranked.slice(0, majority)],
    ['all', layout.nodes],
    ...Array.from(PLACES, ([place, range]) => [place, order.slice(...range)] as const),
  ]);
  const nodes = names.flatMap((name) => {
    const found = named(name) ?? byRole.get(name) ?? [];
    if (found.length > 0) return found;
    throw new ScenarioUnsupportedError(`${order.length} nodes have no ${name}`);
  });
  const [leader] = ranked;
  return [{ nodes: [...new Set(nodes)], ...(needsLeader && leader !== undefined && { leader }) }];
}
