/**
 * The entry point of the lab's process. A test that uses the `Lab` API (../api) starts this program as a child process,
 * and sends it commands over Node's IPC channel. The program executes the commands, and cleans up when the test's
 * process ends.
 *
 * Read ./session.ts next, which implements the commands. ./subject.ts builds the system under test from the options
 * that the test has chosen.
 */
import { inspect } from 'node:util';
import { createBirpc } from 'birpc';
import { RPC_OPTIONS } from '../api/protocol.ts';
import type { Commands, TestFunctions } from '../api/protocol.ts';
import { SharedCluster } from '../core/run/shared-cluster.ts';
import { endProcess } from '../core/util/end-process.ts';
import { getErrorMessage } from '../core/util/error-message.ts';
import { UncaughtError } from '../core/util/interrupt.ts';
import { SilenceWatch } from '../core/util/waits.ts';
import type { Invocation, InvocationResult } from '../workloads/custom/host.ts';
import { Session } from './session.ts';

const CLEAN_UP_TIMEOUT_MS = 120_000;
/** The result of calling a test's function after the test's process has ended. `info` means "outcome unknown". */
const TEST_ENDED_RESULT: InvocationResult = { outcome: 'info', error: "the test's process has ended" };

/** Lets consecutive sessions reuse one running cluster. A session handles one run of a test. */
const sharedCluster = new SharedCluster();
/** Between two commands, the lab waits for the test, so its silence needs no explanation. */
const silenceWatch = new SilenceWatch((line) => {
  if (runningCommandCount > 0) reportProgress(line);
});
let runningCommandCount = 0;
let session = createSession();
let lastInvocationId = 0;

/** The RPC connection to the test's process. It receives the test's commands, and calls the test's functions. */
const testProcess = createBirpc<TestFunctions>(
  // This table of commands is empty, because `resolver` provides the handler of every command.
  {},
  {
    ...RPC_OPTIONS,
    // These two calls to the test's process expect no response.
    eventNames: ['reportProgress', 'cancel'],
    resolver: (command) => {
      if (command === 'exit') return cleanUpAndExit;
      return (...args) => executeCommand(command as keyof Commands, args);
    },
    post: sendToTest,
    on: (listener) => process.on('message', listener),
  },
);

process.on('disconnect', () => {
  void testProcess.$rejectPendingCalls();
});
for (const event of ['disconnect', 'SIGINT', 'SIGTERM']) {
  process.on(event, () => {
    void cleanUpAndExit();
  });
}

// A user's module runs in this process and may throw in a callback. That aborts the run instead of the process.
process.on('uncaughtException', (error) => session.abort(new UncaughtError(`uncaught: ${inspect(error)}`)));
// Writing to stderr can fail after the test's process has ended, which must not interrupt the clean-up.
process.stderr.on('error', () => undefined);

// The test's process may have ended before the listeners above were registered.
if (!process.connected) endProcess(0);

function createSession(): Session {
  return new Session(reportProgress, invokeTestFunction, sharedCluster);
}

function reportProgress(line: string): void {
  silenceWatch.noteOutput();
  void testProcess.reportProgress(line);
}

/** Calls the session's method for this command. The commands `start` and `sweep` begin a new session. */
async function executeCommand(command: keyof Commands, args: readonly unknown[]): Promise<unknown> {
  if (command === 'start' || command === 'sweep') session = createSession();

  runningCommandCount += 1;
  try {
    return await Reflect.apply(session[command], session, args);
  } catch (cause) {
    // The protocol can send only an Error to the test, so any other thrown value is converted into one.
    throw new Error(getErrorMessage(cause), { cause });
  } finally {
    runningCommandCount -= 1;
  }
}

/** Calls a function in the test's process, and cancels the call if `signal` aborts. Never rejects. */
async function invokeTestFunction(invocation: Invocation, signal: AbortSignal): Promise<InvocationResult> {
  if (!process.connected) return TEST_ENDED_RESULT;

  lastInvocationId += 1;
  const invocationId = lastInvocationId;
  const cancel = (): void => {
    void testProcess.cancel(invocationId);
  };

  signal.addEventListener('abort', cancel);
  const result = await testProcess.invoke(invocationId, invocation).catch(() => TEST_ENDED_RESULT);
  signal.removeEventListener('abort', cancel);
  return result;
}

/** Sends a message to the test's process. Resolves even if that process has ended. */
function sendToTest(message: string): Promise<void> {
  return new Promise((resolve) => {
    process.send?.(message, undefined, {}, () => resolve());
  });
}

/** Closes the session and ends this process. The exit code is 1 if the clean-up times out. */
async function cleanUpAndExit(): Promise<void> {
  setTimeout(() => endProcess(1), CLEAN_UP_TIMEOUT_MS);
  await session.close().catch(() => undefined);
  endProcess(0);
}
