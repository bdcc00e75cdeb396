/**
 * What is measured of a single fault, while it is in force and when it is lifted. Faults that overlap others are not
 * measured, because their times would mean nothing. Checkers compare the times with their budgets.
 */
import { isCut } from 'aethel-chaos/plugin';
import type { FaultSpec } from 'aethel-chaos/plugin';
import { BUDGETS_MS, formatFailoverMeasurementName } from '../budgets.ts';
import { getAffectedLungs } from '../cluster/lungs.ts';
import { waitUntilOrThrow } from '../steps.ts';
import { longestUnseen } from '../store/unique-facts.ts';
import type { Fact } from '../store/unique-facts.ts';
import type { GateContext } from '../context.ts';

/** Times on the history's clock. */
export interface FaultInForce {
  readonly id: number;
  readonly spec: FaultSpec;
  /** in force somewhere */
  readonly begunAt: number;
  /** in force everywhere */
  readonly completeAt: number;
  /** a kill: all others count the node as gone; null: not asked */
  readonly noticedAt: number | null;
}

const NOTICE_LIMIT_MS = 30_000;

/** Resolves when all others count a killed node as gone. @returns null unless the fault kills exactly one node */
export async function untilNoticed(context: GateContext, spec: FaultSpec): Promise<number | null> {
  const [victim, ...more] = spec.kind === 'kill' ? (spec.nodes ?? []) : [];
  if (victim === undefined || more.length > 0) return null;
  const others = context.members.filter(({ node }) => node.name !== victim);
  return waitUntilOrThrow(context, `all other nodes to notice the end of ${victim}`, NOTICE_LIMIT_MS, () =>
    others.every(
      ({ node }) => (context.observer.findLatest(node.name)?.p2pAlive ?? others.length) < others.length,
    ),
  );
}

export function measureInForce(context: GateContext, fault: FaultInForce): void {
  const { spec, begunAt: from, noticedAt, id: round } = fault;
  if (noticedAt !== null)
    context.recordMeasurement({
      what: 'killed → noticed by all other nodes',
      from,
      ms: noticedAt - from,
      budgetMs: BUDGETS_MS.failureDetection,
      round,
    });
  const { grudges } = spec;
  if (grudges === undefined || getAffectedLungs(spec) === 'http') return;
  const [mode, budgetMs] =
    getAffectedLungs(spec) === 'p2p' ? (['HTTP', BUDGETS_MS.failover] as const) : (['NONE', null] as const);
  const names = context.members.map(({ node }) => node.name);
  const isAlone = (node: string): boolean =>
    names.every((other) => other === node || isCut(grudges, node, other));
  for (const node of names.filter(isAlone)) {
    const at = context.reachability.findModeReportTime(node, mode, from);
    context.recordMeasurement({
      what: formatFailoverMeasurementName(node, mode),
      from,
      ms: at - from,
      budgetMs,
      round,
    });
    if (mode === 'HTTP') measureFirstOverHttp(context, fault, node);
  }
}

/** Measures only writes made after the cut was complete, because only HTTP can have carried them. */
function measureFirstOverHttp(
  context: GateContext,
  { completeAt, begunAt: from, id: round }: FaultInForce,
  node: string,
): void {
  const crossing = context.facts.facts.filter(({ invokedAt }) => invokedAt > completeAt);
  const outgoing = crossing.filter((fact) => fact.node === node).flatMap(arrivals);
  const incoming = crossing.flatMap((fact) => fact.seenAt.get(node) ?? []);
  const record = (what: string, times: readonly number[]): void =>
    context.recordMeasurement({ what, from, ms: Math.min(...times) - from, budgetMs: null, round });
  record('P2P cut → first write over HTTP, outgoing', outgoing);
  record('P2P cut → first write over HTTP, incoming', incoming);
}

function arrivals({ seenAt }: Fact): readonly number[] {
  return [...seenAt.values()];
}

export function measureLifted(
  context: GateContext,
  { spec, begunAt: from, id: round }: FaultInForce,
  liftedAt: number,
): void {
  const { facts, history, members } = context;
  if (spec.kind === 'kill')
    context.recordMeasurement({
      what: 'restarted → accepts requests',
      from: liftedAt,
      ms: history.now() - liftedAt,
      budgetMs: null,
      round,
    });
  // While every pair has one lung left, a write stays invisible no longer than the failover takes.
  if (spec.kind !== 'partition' || getAffectedLungs(spec) === 'both') return;
  const during = facts.facts.filter(({ ackedAt }) => ackedAt >= from && ackedAt < liftedAt);
  const names = members.map(({ node }) => node.name);
  context.recordMeasurement({
    what: 'longest time until a new write was visible',
    ...(longestUnseen(during, names, history.now()) ?? { from, ms: 0 }),
    budgetMs: BUDGETS_MS.writeVisibility,
    round,
  });
}
