/**
 * The entry point `aethel-chaos/jest`, which connects this fault-injection package to jest. A test starts a "lab",
 * which is a running copy of a Docker Compose project into which the test injects faults.
 *
 * Importing this file has two effects:
 *
 * - It adds the assertions of checks.ts to `expect` as asynchronous matchers.
 * - It cleans up. Each lab that a test has started is closed after that test and its `afterEach` hooks, even if the
 *   test has timed out. Compose projects that several tests share are removed after the last test.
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
import type { StatusFields } from './types.ts';

/** The matchers that `import 'aethel-chaos/jest'` adds to `expect`. Every matcher must be awaited. */
export interface LabMatchers {
  /**
   * Calls `assertPasses` for a lab.
   *
   * @example
   * await expect(lab).toPass();
   */
  toPass(): Promise<void>;
  /**
   * Calls `assertHolds` for a lab.
   *
   * @example
   * await expect(lab).toHold('no-duplicates');
   */
  toHold(claim: string): Promise<void>;
  /**
   * Calls `assertLosesNoWrites` for a lab.
   *
   * @example
   * await expect(lab).toLoseNoWrites();
   */
  toLoseNoWrites(): Promise<void>;
  /**
   * Calls `assertConverges` for a lab.
   *
   * @example
   * await expect(lab).toConverge();
   */
  toConverge(): Promise<void>;
  /**
   * Calls `assertReachesStatus` for a node.
   *
   * @example
   * await expect(lab.node('node-1')).toReachStatus({ role: 'leader' });
   */
  toReachStatus(expectedFields: StatusFields, timeoutMs?: number): Promise<void>;
}

/** Declares the matchers for the global `expect`. */
declare global {
  namespace jest {
    // oxlint-disable-next-line no-unused-vars -- the type parameter must match jest's own declaration
    interface Matchers<R> extends LabMatchers {}
  }
}

/** Declares the matchers for the `expect` that is imported from `@jest/globals`. */
declare module 'expect' {
  // oxlint-disable-next-line no-unused-vars -- the type parameter must match jest's own declaration
  interface Matchers<R> extends LabMatchers {}
}

const CLOSE_TIMEOUT_MS = 120_000;

expect.extend({
  toPass: toMatcher(assertPasses, 'the run passed'),
  toHold: toMatcher(assertHolds, 'the claim was verified'),
  toLoseNoWrites: toMatcher(assertLosesNoWrites, 'no write was lost'),
  toConverge: toMatcher(assertConverges, 'the nodes converged'),
  toReachStatus: toMatcher(assertReachesStatus, 'the node reached the status'),
});

/**
 * Each started lab is represented by one `LabRun`. This set holds the runs that began before the current test, for
 * example in `beforeAll`. They stay open after the test.
 */
let runsOpenBeforeTest = new Set<LabRun>();
/** The runs that the previous test has started and not closed. */
let runsToClose: readonly LabRun[] = [];

// Jest calls this hook before the user's `afterEach` hooks, which may still need their labs. This hook therefore only
// records which runs to close, and the `beforeEach` hook of the next test closes them.
afterEach(() => {
  runsToClose = [...LabRun.openRuns].filter((run) => !runsOpenBeforeTest.has(run));
});

beforeEach(async () => {
  runsOpenBeforeTest = new Set(LabRun.openRuns);
  await closeAll(runsToClose);
}, CLOSE_TIMEOUT_MS);

// A `LabProcess` is the child process that manages one Compose project. Closing it removes the project.
afterAll(() => closeAll(LabProcess.runningProcesses), CLOSE_TIMEOUT_MS);

/**
 * Converts an assertion into a jest matcher. Only an AssertionError counts as a failed match. Other errors are thrown.
 *
 * @param passMessage The message that jest shows if the assertion passes although the test has negated it with `.not`.
 */
function toMatcher<Args extends unknown[]>(assertion: (...args: Args) => Promise<void>, passMessage: string) {
  return async (...args: Args): Promise<{ pass: boolean; message: () => string }> => {
    try {
      await assertion(...args);
      return { pass: true, message: () => passMessage };
    } catch (error) {
      if (!(error instanceof AssertionError)) throw error;
      return { pass: false, message: () => error.message };
    }
  };
}

async function closeAll(resources: Iterable<LabRun | LabProcess>): Promise<void> {
  await Promise.all(Array.from(resources, (resource) => resource.close()));
}
