/**
 * Tells a program that owns processes when to end: on a signal, or when the reader of its output goes away (`| head`).
 * Only the first of these has an effect, because the program is then already ending.
 */
import { constants } from 'node:os';

export interface Interrupt {
  readonly signal: AbortSignal;
  /** by the shell's convention: 130 after Ctrl-C */
  readonly exitCode: () => number;
}

export function listenForInterrupts(): Interrupt {
  const controller = new AbortController();
  let number: number = constants.signals.SIGINT;
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(name, () => {
      if (controller.signal.aborted) return;
      number = constants.signals[name];
      controller.abort();
    });
  }
  process.stdout.on('error', () => controller.abort());
  return { signal: controller.signal, exitCode: () => 128 + number };
}

/** The reason of a signal that an uncaught error has aborted. A run then cleans up and reports an error of the lab. */
export class UncaughtError extends Error {
  readonly code = 'uncaught';
}

/** Whether somebody has asked the lab to stop. */
export function isInterrupted(signal: AbortSignal): boolean {
  return signal.aborted && !(signal.reason instanceof UncaughtError);
}
