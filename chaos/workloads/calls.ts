/** Claims about the calls of any workload: they end, outlive a graceful stop, are fast, and mostly succeed. */
import { z } from 'zod';
import { createFinding, requireCoverage } from '../core/checker.ts';
import type { Checker, Finding, Violation } from '../core/checker.ts';
import { CallTracker } from '../core/history/call.ts';
import type { Call } from '../core/history/call.ts';
import { FAULT_EVENT, LAB_EVENTS } from '../core/history/events.ts';
import type { Op } from '../core/history/op.ts';
import { findBudgetMs } from '../core/history/properties.ts';
import { Budget } from '../core/util/files.ts';
import { quantile } from '../core/util/quantile.ts';
import type { TargetWorkload } from '../core/workload.ts';
import { operationOf } from './adapter/adapter-lines.ts';
import { isCustom } from './custom/history.ts';

const Share = z
  .string()
  .regex(/^(100|\d\d?(\.\d+)?)%$/, 'must be a share like 5%')
  .transform((text) => Number.parseFloat(text) / 100);

/** A call needs this long to reach its server, so a later one may be refused by a graceful stop. A guess. */
const ARRIVAL_MS = 100;

/** By claim: its schema, what it says, and its check. */
const CLAIMS = {
  'calls-end': [
    Budget.describe('longest time that a call may last while no fault is in force'),
    'every call ends',
    callsEnd,
  ],
  'graceful-stop': [z.boolean().optional(), 'no call that began before a graceful stop fails', gracefulStop],
  latency: [Budget.describe('longest time of any call'), 'no call takes longer than its limit', latency],
  'latency-p99': [Budget.describe('99 % of the calls end within it'), '99 % of the calls end in time', p99],
  'error-rate': [
    z
      .union([z.literal(false), Share])
      .optional()
      .describe('greatest share of calls that are not ok, like 5%'),
    'the share of errors stays within its limit',
    errorRate,
  ],
} as const;

/** It has no clients. It judges the calls of an adapter, of a steady probe and of a user's workloads. */
export const callClaims: TargetWorkload = {
  name: 'calls',
  claims: Object.fromEntries(Object.entries(CLAIMS).map(([name, [schema]]) => [name, schema])),
  createCheckers: (claims) =>
    Object.entries(CLAIMS)
      .filter(([name]) => name in claims)
      .map(([name, [, claim, check]]): Checker => ({
        name,
        claim,
        category: name === 'graceful-stop' ? 'safety' : 'calls',
        begin: (_nodes, share) => {
          const seen = share(Seen);
          const hasCalls = () => [seen.calls.length > 0, 'no call was made'] as const;
          return {
            add: () => undefined,
            evaluate: () => requireCoverage(check(seen, findBudgetMs(claims, name) ?? 0), hasCalls()),
          };
        },
      })),
  open: () => null,
};

/** The calls that ended after the steady state was reached, and the times of the faults. */
class Seen {
  readonly calls: Call[] = [];
  readonly faults = new Map<number, { readonly kind: string; readonly from: number; to: number }>();
  readonly #pairing = new CallTracker();
  #isSteady = false;

  add(op: Op): void {
    const call = this.#pairing.add(op);
    const operation = operationOf(call);
    // A swap that sees another value has done its work.
    if (this.#isSteady && call !== null && (isCustom(call) || operation !== null))
      this.calls.push({ ...call, output: null, ...(operation?.isMismatch && { outcome: 'ok' }) });
    if (LAB_EVENTS.mark.is(op) && op.value === 'steady') this.#isSteady = true;
    if (!FAULT_EVENT.is(op)) return;
    const { id, phase, spec } = op.value;
    if (phase === 'begun') this.faults.set(id, { kind: spec.kind, from: op.time, to: Infinity });
    if (phase === 'lifted') Object.assign(this.faults.get(id) ?? {}, { to: op.time });
  }
}

function callsEnd({ calls, faults }: Seen, limitMs: number): Finding {
  const violations = calls.flatMap((call) => {
    const healedAt = [...faults.values()].flatMap(({ from, to }) => (from < call.endedAt ? to : []));
    const ms = call.endedAt - Math.max(call.invokedAt, ...healedAt);
    return ms > limitMs ? violation(call, `was still open after ${Math.round(ms)} ms without a fault`) : [];
  });
  return createFinding(violations, `${calls.length} calls`);
}

function gracefulStop({ calls, faults }: Seen): Finding {
  const { stops = [], others = [] } = Object.groupBy(faults.values(), ({ kind }) =>
    kind === 'stop' ? 'stops' : 'others',
  );
  const open = calls.filter(
    ({ invokedAt, endedAt }) =>
      stops.some(({ from }) => invokedAt <= from - ARRIVAL_MS && endedAt >= from) &&
      others.every(({ from, to }) => from > endedAt || to < invokedAt),
  );
  const failed = open.filter(({ outcome }) => outcome !== 'ok');
  return requireCoverage(
    createFinding(
      failed.map((call) => violation(call, `began before the stop, and failed: ${call.error}`)),
      `${open.length} calls were open at a stop`,
    ),
    [open.length > 0, `no call had been open for ${ARRIVAL_MS} ms at a step \`stop\`; add a slow call`],
  );
}

function latency({ calls }: Seen, limitMs: number): Finding {
  const slow = calls.filter((call) => msOf(call) > limitMs).toSorted((a, b) => msOf(b) - msOf(a));
  const violations = slow.map((call) => violation(call, `took ${msOf(call)} ms`));
  return createFinding(violations, `${calls.length} calls, limit ${limitMs} ms`);
}

function p99(seen: Seen, limitMs: number): Finding {
  const ms = seen.calls.length === 0 ? 0 : quantile(seen.calls.map(msOf), 0.99);
  const detail = `p99 of ${seen.calls.length} calls: ${ms} ms, limit ${limitMs} ms`;
  return { ...(ms > limitMs ? latency(seen, limitMs) : createFinding([], '')), detail };
}

/** Its counterexamples are the kinds of error, the most frequent first. */
function errorRate({ calls }: Seen, limit: number): Finding {
  const failed = calls.filter(({ outcome }) => outcome !== 'ok');
  const kinds = [...Map.groupBy(failed, ({ f, error }) => `${f} ${error?.replaceAll(/\d+/g, '')}`).values()];
  const violations = kinds
    .toSorted((a, b) => b.length - a.length)
    .flatMap((all) =>
      all.slice(0, 1).map((call) => violation(call, `failed ${all.length} times: ${call.error}`)),
    );
  const detail = `${failed.length} of ${calls.length} calls failed, limit ${Number((100 * limit).toFixed(6))} %`;
  return { ...createFinding(failed.length > limit * calls.length ? violations : [], ''), detail };
}

function msOf({ invokedAt, endedAt }: Call): number {
  return Math.round(endedAt - invokedAt);
}

function violation({ f, node, invokedAt }: Call, what: string): Violation {
  return { what: `${f} at ${node} ${what}`, at: invokedAt, node };
}
