/**
 * Runs the ledger's real code on jest's fake timers. A test of a minute then takes only the processor time that it
 * needs, and a busy machine cannot cause a timeout in the ledger.
 *
 * This file replaces two modules, so a test must load the ledger's code after it, with `await import`.
 */
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { jest } from '@jest/globals';
import * as archive from '../../archive.ts';

/** The clock advances in steps of this length. After each step, all work that needs no timer is done. */
const CLOCK_STEP_MS = 5;
const POLL_INTERVAL_MS = 100;
const WAIT_TIMEOUT_MS = 30_000;
/** Jest's time limit does not stop the clock's loop, so a test that hangs would keep a core busy. */
const TEST_TIMEOUT_MS = 300_000;

/** The operations on archive files take real time, so the clock stands still while any of them is running. */
const pendingFileOperations = new Set<Promise<unknown>>();

// Jest's fake timers replace only the global functions.
jest.unstable_mockModule('node:timers/promises', () => ({
  setTimeout: sleep,
  setImmediate: yieldToEventLoop,
}));
jest.unstable_mockModule('../../archive.ts', () => ({
  ...archive,
  createArchiveFile: stopClockDuring(archive.createArchiveFile),
  isGenuineArchiveFile: stopClockDuring(archive.isGenuineArchiveFile),
  writeArchiveFile: stopClockDuring(archive.writeArchiveFile),
}));

/** Advances the clock until the test ends. Then all timers are dropped, which stops whatever the test has started. */
export async function runInVirtualTime(test: () => Promise<void>): Promise<void> {
  jest.useFakeTimers({ doNotFake: ['nextTick', 'queueMicrotask', 'setImmediate'] });
  let hasEnded = false;
  const outcome = Promise.allSettled([Promise.race([test(), rejectAfter(TEST_TIMEOUT_MS)])]).finally(() => {
    hasEnded = true;
  });

  while (!hasEnded) {
    jest.advanceTimersByTime(CLOCK_STEP_MS);
    await finishPendingWork();
  }
  jest.clearAllTimers();
  jest.useRealTimers();

  const [result] = await outcome;
  if (result.status === 'rejected') throw result.reason;
}

export function itInVirtualTime(title: string, test: () => Promise<void>): void {
  it(title, () => runInVirtualTime(test));
}

/** Resolves with the value after this much virtual time. */
export function sleep<T>(durationMs: number, value?: T): Promise<T | undefined> {
  return new Promise((resolve) => setTimeout(() => resolve(value), durationMs));
}

/**
 * Repeats an assertion until it passes.
 *
 * @throws The assertion's last error, if it has not passed within 30 s of virtual time.
 */
export async function waitFor(assertion: () => unknown): Promise<void> {
  const giveUpAt = performance.now() + WAIT_TIMEOUT_MS;
  while (true) {
    try {
      await assertion();
      return;
    } catch (error) {
      if (performance.now() >= giveUpAt) throw error;
      await sleep(POLL_INTERVAL_MS);
    }
  }
}

async function rejectAfter(durationMs: number): Promise<never> {
  await sleep(durationMs);
  throw new Error(`The test has not ended within ${durationMs} ms of virtual time.`);
}

async function finishPendingWork(): Promise<void> {
  await yieldToEventLoop();
  while (pendingFileOperations.size > 0) {
    await Promise.allSettled(pendingFileOperations);
    await yieldToEventLoop();
  }
}

function stopClockDuring<Args extends unknown[], Result>(operation: (...args: Args) => Promise<Result>) {
  return (...args: Args): Promise<Result> => {
    const result = operation(...args).finally(() => pendingFileOperations.delete(result));
    pendingFileOperations.add(result);
    return result;
  };
}
