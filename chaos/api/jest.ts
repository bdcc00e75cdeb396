/**
 * `import 'aethel-chaos/jest'`: the checks as matchers, which must be awaited. It also closes each lab after the test
 * that started it and its `afterEach`, even if that timed out, and removes shared projects after the last test.
 */
import { AssertionError } from 'node:assert';
import {
  assertConverges,
  assertHolds,
  assertLosesNoWrites,
  assertPasses,
  assertReachesStatus,
} from './checks.ts';
import { LabProcess, LabRun } from './lab-process.ts';
import type { Fields } from './types.ts';

/** `import 'aethel-chaos/jest'` adds these to `expect`. Await each. `toPass` is `assertPasses`, and so on. */
export interface LabMatchers {
  toPass(): Promise<void>;
  toHold(claim: string): Promise<void>;
  toLoseNoWrites(): Promise<void>;
  toConverge(): Promise<void>;
  toReachStatus(wanted: Fields, limitMs?: number): Promise<void>;
}

declare global {
  namespace jest {
    // oxlint-disable-next-line no-unused-vars -- the parameter must be that of jest's own declaration
    interface Matchers<R> extends LabMatchers {}
  }
}

/** The types of `expect` from @jest/globals. */
declare module 'expect' {
  // oxlint-disable-next-line no-unused-vars -- as above
  interface Matchers<R> extends LabMatchers {}
}

const CLOSE_LIMIT_MS = 120_000;

expect.extend({
  toPass: matcherOf(assertPasses, 'the run passed'),
  toHold: matcherOf(assertHolds, 'the claim holds'),
  toLoseNoWrites: matcherOf(assertLosesNoWrites, 'no write was lost'),
  toConverge: matcherOf(assertConverges, 'the nodes converged'),
  toReachStatus: matcherOf(assertReachesStatus, 'the node reached the status'),
});

// Jest runs this `afterEach` before those of the user, so it only notes which labs are due.
let [older, due] = [new Set<LabRun>(), [] as readonly LabRun[]];
beforeEach(async () => {
  older = new Set(LabRun.open);
  await closeAll(due);
}, CLOSE_LIMIT_MS);
afterEach(() => void (due = [...LabRun.open].filter((run) => !older.has(run))));
afterAll(() => closeAll(LabProcess.running), CLOSE_LIMIT_MS);

function matcherOf<Args extends unknown[]>(check: (...args: Args) => Promise<void>, passed: string) {
  return async (...args: Args): Promise<{ pass: boolean; message: () => string }> => {
    try {
      await check(...args);
      return { pass: true, message: () => passed };
    } catch (error) {
      if (!(error instanceof AssertionError)) throw error;
      return { pass: false, message: () => error.message };
    }
  };
}

async function closeAll(all: Iterable<LabRun | LabProcess>): Promise<void> {
  await Promise.all(Array.from(all, (one) => one.close()));
}
