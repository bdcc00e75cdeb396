/**
 * A scenario as a file in YAML or JSON. It reads like an experiment on a target, but its steps may overlap, and its
 * claims are the checkers that know the lattice.
 *
 * @see docs/CHAOS.md, "Adding a scenario"
 */
import { z } from 'zod';
import { availability } from '../lattice/checkers/availability.ts';
import { budgets } from '../checkers/budgets.ts';
import { carried } from '../lattice/checkers/carried.ts';
import { conflictsSurfaced } from '../lattice/checkers/conflicts.ts';
import { conservation } from '../lattice/checkers/conservation.ts';
import { membersOnly } from '../lattice/checkers/members-only.ts';
import { modeHonesty } from '../lattice/checkers/mode-honesty.ts';
import { monotonicReads } from '../lattice/checkers/monotonic-reads.ts';
import { noFailedWrites } from '../lattice/checkers/no-failed-writes.ts';
import { NODES_MAX } from '../faults/schema.ts';
import { Duration, Name, parseText, readText } from '../kernel/files.ts';
import { sayKnown } from '../kernel/messages/message.ts';
import { BUDGETS_MS } from '../lattice/budgets.ts';
import { STEPS_MAX, Workloads } from '../nemesis/schedule.ts';
import { FileStep, strikesOf } from './file-step.ts';
import type { Scenario } from './scenario.ts';
import { ALWAYS, scheduled } from './scheduled.ts';
import type { Strike } from './scheduled.ts';

/** The checkers that a file can switch on or off. */
const CHOICES = [
  monotonicReads,
  availability,
  budgets,
  modeHonesty,
  carried,
  conflictsSurfaced,
  conservation,
  membersOnly,
  noFailedWrites,
];

const Claims = z.strictObject({
  ...Object.fromEntries(CHOICES.map(({ name }) => [name, z.boolean().optional()])),
  recovery: z.union([z.literal('budget').transform(() => BUDGETS_MS.recovery), Duration]).optional(),
});

const LARGEST = Array.from({ length: NODES_MAX }, (_, i) => `node${i + 1}`);

const ScenarioFile = z.strictObject({
  name: Name,
  hypothesis: z.string().min(1).max(1_000).optional(),
  clients: Workloads.unwrap().omit({ facts: true, registers: true }).default({}),
  'status-every': Duration.refine((ms) => ms >= 10, 'must be at least 10ms').optional(),
  steps: z
    .array(FileStep)
    .min(1)
    .max(100)
    .superRefine((steps, context) => {
      if (context.issues.length > 0) return;
      const problem = problemOf(steps.flatMap((step) => strikesOf(step, LARGEST)));
      if (problem !== null) context.addIssue(problem);
    }),
  claims: Claims.refine(
    (claims) => claims.recovery === undefined || Reflect.get(claims, budgets.name) !== false,
    '`recovery` needs the checker `budgets`',
  ).default({}),
});

/** @throws BadFileError */
export function readScenario(file: string): Scenario {
  const source = readText(file);
  const { name, hypothesis, clients, steps, claims, ...rest } = parseText(source, ScenarioFile, file);
  const wanted: Readonly<Record<string, unknown>> = claims;
  const always = ALWAYS.filter((checker) => wanted[checker.name] !== false);
  const scenario = scheduled({
    name,
    says: hypothesis ?? sayKnown(`scenario.${name}`) ?? name,
    clients,
    always,
    checkers: CHOICES.filter((checker) => wanted[checker.name] === true),
    recoveryBudgetMs: claims.recovery,
    statusEveryMs: rest['status-every'],
    steps: ({ nodes }) => steps.flatMap((step) => strikesOf(step, nodes)),
  });
  return { ...scenario, source };
}

/** Rejects too many faults, and a `force` that is cut short: another `force` or a restart of the node ends it. */
function problemOf(strikes: readonly Strike[]): string | null {
  if (strikes.length > STEPS_MAX) return `make more than ${STEPS_MAX} faults on ${NODES_MAX} nodes`;
  const disturbs = (other: Strike, node: string): boolean =>
    'force' in other
      ? other.node === node
      : 'spec' in other && 'nodes' in other.spec && other.spec.nodes.includes(node);
  const overlap = (one: Strike, other: Strike): boolean =>
    other !== one && other.at <= one.at + one.holdMs && one.at <= other.at + other.holdMs;
  const isDisturbed = (one: Strike): boolean =>
    'force' in one && strikes.some((other) => overlap(one, other) && disturbs(other, one.node));
  return strikes.some(isDisturbed)
    ? '`force` may overlap only with a partition, or with steps on other nodes'
    : null;
}
