/** Tells whether a process crashed. A crash while it is being stopped counts as well. */

/** The signals of a crash, with their numbers in a Linux container. The lab's own machine may number them otherwise. */
const CRASH_SIGNALS = { SIGILL: 4, SIGTRAP: 5, SIGABRT: 6, SIGBUS: 7, SIGFPE: 8, SIGSEGV: 11, SIGSYS: 31 };
/** A container that a signal ended exits with this number plus the signal's. */
const SIGNAL_CODES = 128;
/** Windows ends a crashed process with an NTSTATUS error as its exit code. Of these, only Ctrl-C is no crash. */
const WINDOWS_ERROR_MIN = 0xc000_0000;
const WINDOWS_CTRL_C = 0xc000_013a;

/** @param exitCode null if `signal` is given instead */
export function isCrash(exitCode: number | null, signal: NodeJS.Signals | null): boolean {
  if (exitCode !== null && exitCode >= WINDOWS_ERROR_MIN) return exitCode !== WINDOWS_CTRL_C;
  return Object.entries(CRASH_SIGNALS).some(
    ([name, number]) => name === signal || exitCode === SIGNAL_CODES + number,
  );
}
