/** What a target file, its scenarios and its gate may claim. */
import { z } from 'zod';
import { claimsOf, exceptSchema } from '../core/scenario/file.ts';
import { createFinding, createUnknownFinding } from '../core/checker.ts';
import type { Checker } from '../core/checker.ts';
import { defineEvent, ShortText } from '../core/history/op.ts';
import { findBudgetMs } from '../core/history/properties.ts';
import { Budget, Name } from '../core/util/files.ts';
import type { TargetWorkload } from '../core/workload.ts';
import { ADAPTER_LANES, OF_DATA } from '../workloads/adapter/index.ts';
import { judging } from '../workloads/custom/index.ts';
import { availability, recovery } from './times.ts';

/** The workload of recovery, without its clients. */
export const RECOVERY_CHECKS: TargetWorkload = {
  name: 'recovery',
  claims: {
    availability: Budget.describe(
      'longest time without an acknowledged write, or a call or probe that is ok',
    ),
    recovery: Budget.describe('longest time from the end of a fault until all nodes are ready and serve'),
  },
  // `recovery` judges every run; its claim only adds a budget.
  createCheckers: (claims) => {
    const outageMs = findBudgetMs(claims, 'availability');
    return [
      ...(outageMs === null ? [] : [availability(outageMs)]),
      recovery(findBudgetMs(claims, 'recovery')),
    ];
  },
  open: () => null,
};

/** The victims of the faults that hit no needed node. */
export const UNNEEDED = defineEvent('lab', 'unneeded', z.array(ShortText).readonly());

const needed: Checker = {
  name: 'needed',
  claim: 'the calls need the services that had faults',
  begin: () => {
    let names: readonly string[] = [];
    return {
      add: (op) => void (UNNEEDED.is(op) && (names = op.value)),
      evaluate: () =>
        names.length === 0
          ? createFinding([], 'no fault hit only services that the calls left alone')
          : createUnknownFinding(
              `no call needed ${names.join(', ')}, so faults there prove nothing. Point \`steady\` at a page that ` +
                'uses it, or add such a call to a workload. The claim `needed: false` switches this off',
            ),
    };
  },
};

/** The workload of ./needed.ts, without its clients. */
export const NEEDED_CHECKS: TargetWorkload = {
  name: 'needed',
  claims: { needed: z.boolean().optional().describe('each fault hits a service that the calls need') },
  createCheckers: (claims) => ('needed' in claims ? [needed] : []),
  open: () => null,
};

/**
 * Creates the adapter's workload, without its clients.
 *
 * @param findUnsupportedReason returns why the target cannot test a claim, or null if it can
 */
export function adapterChecks(
  findUnsupportedReason = (_claim: string): string | null => null,
): TargetWorkload {
  const schemaOf = (problem: string | null) =>
    (problem === null ? z.boolean() : z.literal(false, problem)).optional();
  return {
    name: 'adapter',
    claims: Object.fromEntries(OF_DATA.map(({ name }) => [name, schemaOf(findUnsupportedReason(name))])),
    lanes: ADAPTER_LANES,
    createCheckers: (made) => OF_DATA.filter(({ name }) => name in made),
    open: () => null,
  };
}

/** The workloads of every target file, without clients and without a user's own checks. */
export const { workloads: WORKLOADS } = judging(
  { workloads: [RECOVERY_CHECKS, NEEDED_CHECKS, adapterChecks()] },
  {},
);

/** `false` withdraws a claim. `except` does the same with a reason. */
export const CLAIMS = claimsOf({ workloads: WORKLOADS });
export const Claims = z.strictObject(CLAIMS).default({});
export const Except = exceptSchema({ workloads: WORKLOADS });

const VariableValue = z.union([z.string().max(2_000), z.number(), z.boolean()]).transform(String);
export const VariableValues = z.record(Name, VariableValue).default({});
