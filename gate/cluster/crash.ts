/**
 * Decides from the exit status of a node's process whether the process crashed. The tests use this when they stop a
 * node, because a crash during the shutdown is a failure too.
 */

/**
 * The signals that indicate a crash, with their numbers in a Linux container. `os.constants` is not used, because the
 * machine that runs the tests may number the signals differently.
 */
const CRASH_SIGNALS = { SIGILL: 4, SIGTRAP: 5, SIGABRT: 6, SIGBUS: 7, SIGFPE: 8, SIGSEGV: 11, SIGSYS: 31 };

/** If a signal ends a container, the exit code is this number plus the number of the signal. */
const SIGNAL_EXIT_CODE_BASE = 128;

/** On Windows, a crashed process has an NTSTATUS error as its exit code. Those errors begin at this number. */
const MIN_WINDOWS_ERROR_CODE = 0xc000_0000;
/** This NTSTATUS error means that the user pressed Ctrl-C, which is not a crash. */
const WINDOWS_CTRL_C_CODE = 0xc000_013a;

/** Returns whether the process crashed. `exitCode` is null if the name of a signal is given instead. */
export function isCrash(exitCode: number | null, signal: NodeJS.Signals | null): boolean {
  const isWindowsError = exitCode !== null && exitCode >= MIN_WINDOWS_ERROR_CODE;
  if (isWindowsError) return exitCode !== WINDOWS_CTRL_C_CODE;

  return Object.entries(CRASH_SIGNALS).some(
    ([signalName, signalNumber]) =>
      signal === signalName || exitCode === SIGNAL_EXIT_CODE_BASE + signalNumber,
  );
}
