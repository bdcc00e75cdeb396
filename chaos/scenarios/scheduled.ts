/**
 * Defines a scenario by its steps: which fault hits which nodes, and when. The rest is the same for all scenarios. The
 * standard checkers judge every scenario, together with any that it names.
 */
import { availability } from '../lattice/checkers/availability.ts';
import { budgets } from '../checkers/budgets.ts';
import type { Checker } from '../checkers/checker.ts';
import { convergence } from '../lattice/checkers/convergence.ts';
import { honestRoot } from '../lattice/checkers/honest-root.ts';
import { lostWrites } from '../lattice/checkers/lost-writes.ts';
import { monotonicReads } from '../lattice/checkers/monotonic-reads.ts';
import type { FaultSpec } from '../faults/registry.ts';
import type { Localized } from '../kernel/messages/message.ts';
import type { Step, Workloads } from '../nemesis/schedule.ts';
import { seeded, shuffled } from '../kernel/seeded.ts';
import type { Scenario, ScheduleOptions } from './scenario.ts';

export interface Scheduled {
  readonly name: string;
  readonly says: Localized;
  /** besides facts and registers, which are always there */
  readonly clients?: Partial<Workloads>;
  /** in addition to the standard checkers */
  readonly checkers?: readonly Checker[];
  /** the standard checkers; default ALWAYS */
  readonly always?: readonly Checker[];
  /** from the last heal to P2P everywhere and equal roots; DESIGN section 8 gives the budget after a cut */
  readonly recoveryBudgetMs?: number | undefined;
  /** how often every node is asked for its status: the measurement error of every mode change; default 100 ms */
  readonly statusEveryMs?: number | undefined;
  /** in any order */
  readonly steps: (cast: Cast) => readonly Strike[];
}

/** The options of one round, with the nodes shuffled by the seed. */
interface Cast extends ScheduleOptions {
  /** as the cluster names them, shuffled by the seed */
  readonly nodes: readonly string[];
  /** the first of them */
  readonly victim: string;
  /** 0 ≤ x < 1 */
  readonly random: () => number;
}

/** Times are ms since the steady state. */
export type Strike = { readonly at: number; readonly holdMs: number } & Action;

export type Action =
  | { readonly spec: FaultSpec }
  | { readonly force: 'P2P' | 'HTTP'; readonly node: string }
  | { readonly intrude: string };

/** 20 facts and 5 register writes a second on five nodes: a third of what two slow cores carry beside the lab. */
const CLIENTS: Workloads = {
  facts: { writeEveryMs: 250, readEveryMs: 40 },
  registers: { writeEveryMs: 1_000, readEveryMs: 250 },
};
/** Polling every 40 ms cost the lab and five nodes 0.7 of a slow core. Slower polls only lengthen measured times. */
const STATUS_EVERY_MS = 100;

/** The checkers whose claims must hold under any fault. */
export const ALWAYS: readonly Checker[] = [lostWrites, convergence, honestRoot, monotonicReads, availability];

export function scheduled(plan: Scheduled): Scenario {
  const { recoveryBudgetMs = null, statusEveryMs = STATUS_EVERY_MS, always = ALWAYS } = plan;
  return {
    name: plan.name,
    says: plan.says,
    checkers: [
      ...new Set([...always, ...(recoveryBudgetMs === null ? [] : [budgets]), ...(plan.checkers ?? [])]),
    ],
    schedule: (options) => ({
      version: 1,
      seed: options.seed,
      nodes: options.nodes,
      workloads: { ...CLIENTS, ...plan.clients },
      statusEveryMs,
      recoveryBudgetMs,
      steps: stepsOf(plan, options),
    }),
  };
}

function stepsOf(plan: Scheduled, options: ScheduleOptions): readonly Step[] {
  const random = seeded(options.seed);
  const rounds = Array.from({ length: options.rounds }, (_, i) => i + 1);
  return rounds
    .flatMap((round) =>
      plan
        .steps(castOf(options, random))
        .toSorted((a, b) => a.at - b.at)
        .map((strike) => ({ round, strike })),
    )
    .map(({ round, strike }, id) => stepOf(strike, { id, ...(options.rounds === 1 ? {} : { round }) }));
}

function castOf(options: ScheduleOptions, random: () => number): Cast {
  const nodes = shuffled(options.nodes, random);
  const [victim] = nodes;
  if (victim === undefined) throw new RangeError('the scenario has no nodes');
  return { ...options, nodes, victim, random };
}

function stepOf(strike: Strike, place: Pick<Step, 'id' | 'round'>): Step {
  const when = { ...place, at: strike.at, holdMs: strike.holdMs };
  if ('spec' in strike) return { ...when, do: 'fault', spec: strike.spec };
  if ('intrude' in strike) return { ...when, do: 'intrude', node: strike.intrude };
  return { ...when, do: 'force', node: strike.node, mode: strike.force };
}
