/**
 * Finds who is responsible for members that this node never heard, which may be invented. Invented members can sign
 * certificates too, so the search follows chains of certificates. It reads each certificate at most four times.
 */
import type { NodeId } from '../ids.ts';

export interface Admitter {
  readonly id: NodeId;
  /** unheard members that are on the list only through it */
  readonly members: number;
}

export interface Admitted {
  /** members that this node has heard, itself included */
  readonly heard: ReadonlySet<NodeId>;
  readonly unheard: ReadonlySet<NodeId>;
  /** whom a member admitted */
  readonly by: (admitter: NodeId) => Iterable<NodeId>;
}

/**
 * Members whose revocation would remove at least `min` unheard ones, highest count first. Such a group may hang on one
 * unheard member. Then that one is named, because the member that admitted it may be honest.
 */
export function admittersOf(admitted: Admitted, min: number): readonly Admitter[] {
  const { heard, unheard, by } = admitted;
  const throughHeard = soleSources(heard, admitted);
  const entrants = new Set([...heard].flatMap((id) => [...by(id)].filter((member) => unheard.has(member))));
  const throughEntrant = soleSources(entrants, admitted);
  const entrantOf = (id: NodeId): NodeId | null => throughEntrant.get(id) ?? null;
  const entrantsNamed = counted([...unheard].map(entrantOf), min);
  const named = new Set<NodeId | null>(entrantsNamed.map(({ id }) => id));
  const others = [...unheard].filter((id) => !named.has(id) && !named.has(entrantOf(id)));
  const heardNamed = counted(
    others.map((id) => throughHeard.get(id) ?? null),
    min,
  );
  return [...entrantsNamed, ...heardNamed].sort((a, b) => b.members - a.members);
}

/** For each unheard member, the source from which chains of unheard members lead to it; null: there are several. */
function soleSources(
  sources: ReadonlySet<NodeId>,
  { unheard, by }: Admitted,
): ReadonlyMap<NodeId, NodeId | null> {
  const sole = new Map<NodeId, NodeId | null>();
  const due = Array.from(sources, (id): readonly [NodeId, NodeId | null] => [id, id]);
  for (const [admitter, source] of due) {
    for (const member of by(admitter)) {
      const known = sole.get(member);
      if (!unheard.has(member) || sources.has(member) || known === null || known === source) continue;
      const found = known === undefined ? source : null;
      sole.set(member, found);
      due.push([member, found]);
    }
  }
  return sole;
}

function counted(ids: readonly (NodeId | null)[], min: number): readonly Admitter[] {
  const counts = new Map<NodeId, number>();
  for (const id of ids) if (id !== null) counts.set(id, (counts.get(id) ?? 0) + 1);
  return Array.from(counts, ([id, members]) => ({ id, members })).filter(({ members }) => members >= min);
}
