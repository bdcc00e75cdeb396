/** The time to converge on three simulated nodes, with and without planted delays. */
import { jest } from '@jest/globals';
import { LAB_EVENTS } from 'aethel-chaos/plugin';
import type { Op, Run, Target, TargetWorkload } from 'aethel-chaos/plugin';
import { Reconciler } from '../../node/protocol/sync/reconciler.ts';
import { CONVERGENCE_MEASUREMENT, EQUAL_ROOTS_MEASUREMENT } from '../model/budgets.ts';
import { LATTICE } from '../plugin/target.ts';
import { runSimulated } from './support/simulated-run.ts';

const DELAY_MS = 2_000;
const TIMEOUT_MS = 120_000;

let soundMs = NaN;

beforeAll(async () => {
  soundMs = getDurationMs(await runIsolation(LATTICE), CONVERGENCE_MEASUREMENT);
}, TIMEOUT_MS);

afterEach(() => jest.restoreAllMocks());

it(
  'rises by a delay in anti-entropy, and so does the time until the roots are equal',
  async () => {
    let now = 0;
    let delayedUntil = -Infinity;
    const startSessionIfDue = Reflect.get(Reconciler.prototype, 'startSessionIfDue');
    jest.spyOn(Reconciler.prototype, 'startSessionIfDue').mockImplementation(function (this: Reconciler, id) {
      if (now >= delayedUntil) startSessionIfDue.call(this, id);
    });

    const delayedRun = await runIsolation(LATTICE, (op) => {
      now = Math.max(now, op.time);
      if (LAB_EVENTS.mark.is(op) && op.value === 'healed') delayedUntil = op.time + soundMs + DELAY_MS;
    });

    const delayedMs = getDurationMs(delayedRun, CONVERGENCE_MEASUREMENT);
    expect(Math.abs(delayedMs - soundMs - DELAY_MS)).toBeLessThan(500);
    expect(getDurationMs(delayedRun, EQUAL_ROOTS_MEASUREMENT)).toBeGreaterThanOrEqual(delayedMs);
  },
  TIMEOUT_MS,
);

it(
  'does not change with a delay in the audit',
  async () => {
    const workloads = LATTICE.workloads.map((workload) =>
      workload.name === 'audit' ? delayRecovery(workload) : workload,
    );

    const delayedRun = await runIsolation({ ...LATTICE, workloads });

    expect(delayedRun.results.verdict).toBe('pass');
    expect(getDurationMs(delayedRun, CONVERGENCE_MEASUREMENT)).toBe(soundMs);
  },
  TIMEOUT_MS,
);

function delayRecovery(workload: TargetWorkload): TargetWorkload {
  return {
    ...workload,
    open(context, schedule) {
      const clients = workload.open(context, schedule);
      const recover = async (healedAt: number): Promise<void> => {
        await context.time.wait(DELAY_MS);
        await clients?.recover?.(healedAt);
      };
      return { ...clients, recover };
    },
  };
}

function runIsolation(target: Target, onOperation: (op: Op) => void = () => {}): Promise<Run> {
  return runSimulated(target, '{ name: cut, steps: [{ isolate: first, after: 0ms, for: 3s }] }', onOperation);
}

function getDurationMs({ results }: Run, name: string): number {
  return results.measurements.find(({ what }) => what === name)?.ms ?? NaN;
}
