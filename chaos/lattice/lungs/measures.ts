/**
 * What is measured of a single fault, while it is in force and when it is lifted. Faults that overlap others are not
 * measured, because their times would mean nothing. Checkers compare the times with their budgets.
 */
import type { FaultSpec } from '../../core/fault-spec.ts';
import { isCut } from '../../core/grudges.ts';
import { BUDGETS_MS, modeAfterCut } from '../budgets.ts';
import { lungsOf } from '../cluster/lungs.ts';
import type { Play } from '../steps.ts';
import { until } from '../steps.ts';
import { longestUnseenMs } from '../store/unique-facts.ts';
import type { Fact } from '../store/unique-facts.ts';

/** Times on the history's clock. */
export interface Observed {
  readonly id: number;
  readonly spec: FaultSpec;
  /** in force somewhere */
  readonly begunAt: number;
  /** in force everywhere */
  readonly wholeAt: number;
  /** a kill: all others count the node as gone; null: not asked */
  readonly noticedAt: number | null;
}

const NOTICE_LIMIT_MS = 30_000;

/** Resolves when all others count a killed node as gone. @returns null unless the fault kills exactly one node */
export async function untilNoticed(play: Play, spec: FaultSpec): Promise<number | null> {
  const [victim, ...more] = spec.kind === 'kill' ? (spec.nodes ?? []) : [];
  if (victim === undefined || more.length > 0) return null;
  const others = play.members.filter(({ node }) => node.name !== victim);
  return until(play, `all other nodes to notice the end of ${victim}`, NOTICE_LIMIT_MS, () =>
    others.every(({ node }) => (play.observer.latest(node.name)?.p2pAlive ?? others.length) < others.length),
  );
}

export function measureInForce(play: Play, observed: Observed): void {
  const { spec, begunAt: from, noticedAt, id: round } = observed;
  if (noticedAt !== null)
    play.measured({
      what: 'killed → noticed by all other nodes',
      from,
      ms: noticedAt - from,
      budgetMs: BUDGETS_MS.noticed,
      round,
    });
  const { grudges } = spec;
  if (grudges === undefined || lungsOf(spec) === 'http') return;
  const [mode, budgetMs] =
    lungsOf(spec) === 'p2p' ? (['HTTP', BUDGETS_MS.failover] as const) : (['NONE', null] as const);
  const names = play.members.map(({ node }) => node.name);
  const isAlone = (node: string): boolean =>
    names.every((other) => other === node || isCut(grudges, node, other));
  for (const node of names.filter(isAlone)) {
    const latest = play.observer.latest(node);
    const at = latest?.status.sync_mode === mode ? latest.modeSince : Infinity;
    play.measured({ what: modeAfterCut(node, mode), from, ms: at - from, budgetMs, round });
    if (mode === 'HTTP') measureFirstOverHttp(play, observed, node);
  }
}

/** Measures only writes made after the cut was complete, because only HTTP can have carried them. */
function measureFirstOverHttp(
  play: Play,
  { wholeAt, begunAt: from, id: round }: Observed,
  node: string,
): void {
  const crossing = play.facts.facts.filter(({ invokedAt }) => invokedAt > wholeAt);
  const outgoing = crossing.filter((fact) => fact.node === node).flatMap(arrivals);
  const incoming = crossing.flatMap((fact) => fact.seenAt.get(node) ?? []);
  const note = (what: string, times: readonly number[]): void =>
    play.measured({ what, from, ms: Math.min(...times) - from, budgetMs: null, round });
  note('P2P cut → first write over HTTP, outgoing', outgoing);
  note('P2P cut → first write over HTTP, incoming', incoming);
}

function arrivals({ seenAt }: Fact): readonly number[] {
  return [...seenAt.values()];
}

export function measureLifted(
  play: Play,
  { spec, begunAt: from, id: round }: Observed,
  liftedAt: number,
): void {
  const { facts, history, members } = play;
  if (spec.kind === 'kill')
    play.measured({
      what: 'restarted → accepts requests',
      from: liftedAt,
      ms: history.now() - liftedAt,
      budgetMs: null,
      round,
    });
  // While every pair has one lung left, a write stays invisible no longer than the failover takes.
  if (spec.kind !== 'partition' || lungsOf(spec) === 'both') return;
  const during = facts.facts.filter(({ ackedAt }) => ackedAt >= from && ackedAt < liftedAt);
  const names = members.map(({ node }) => node.name);
  const ms = longestUnseenMs(during, from, names, history.now());
  play.measured({
    what: 'longest time until a new write was visible',
    from,
    ms,
    budgetMs: BUDGETS_MS.unseen,
    round,
  });
}
