/**
 * Lets a program clean up its containers and child processes before it exits. The program is interrupted when it
 * receives a termination signal, or when the reader of its output goes away, as with `| head`. Only the first
 * interruption has an effect, because the program is already shutting down when a second one arrives.
 */
import { constants } from 'node:os';

/** By the convention of shells, a program that a signal has ended exits with this value plus the signal's number. */
const SIGNAL_EXIT_CODE_BASE = 128;

export interface Interrupt {
  /** This signal is aborted when the program is interrupted. */
  readonly signal: AbortSignal;
  /** Returns the exit code for the interruption, which is 130 after Ctrl-C or a closed output. */
  readonly getExitCode: () => number;
}

export function listenForInterrupts(): Interrupt {
  const controller = new AbortController();
  // A closed output has no signal number, so it keeps this initial value and counts as Ctrl-C.
  let signalNumber: number = constants.signals.SIGINT;

  for (const signalName of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signalName, () => {
      if (controller.signal.aborted) return;
      signalNumber = constants.signals[signalName];
      controller.abort();
    });
  }
  process.stdout.on('error', () => controller.abort());

  return { signal: controller.signal, getExitCode: () => SIGNAL_EXIT_CODE_BASE + signalNumber };
}

/**
 * After an uncaught exception, the lab aborts the signal of the current run with this error as the reason. The run then
 * cleans up, and reports an error of the lab instead of an interruption.
 */
export class UncaughtError extends Error {
  readonly code = 'uncaught';
}

/** Returns whether the signal was aborted by a request to stop, as opposed to an uncaught exception. */
export function isInterrupted(signal: AbortSignal): boolean {
  return signal.aborted && !(signal.reason instanceof UncaughtError);
}
