/** Tells whether a process crashed. A crash while it is being stopped counts as well. */
import os from 'node:os';

const FAULTS = ['SIGILL', 'SIGTRAP', 'SIGABRT', 'SIGBUS', 'SIGFPE', 'SIGSEGV', 'SIGSYS'] as const;
/** A container that a signal ended exits with this number plus the signal's. */
const SIGNAL_CODES = 128;

/** @param exitCode null if `signal` is given instead */
export function isCrash(exitCode: number | null, signal: NodeJS.Signals | null): boolean {
  return FAULTS.some(
    (fault) => fault === signal || exitCode === SIGNAL_CODES + (os.constants.signals[fault] ?? Number.NaN),
  );
}
