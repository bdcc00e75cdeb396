/**
 * Installs the signal listeners of the node's process as soon as it is imported. main.ts imports this file first,
 * because without listeners SIGUSR1 would open the debugger of Node.js, and most other signals would end the process
 * without an orderly shutdown.
 *
 * - SIGTERM, SIGINT and SIGQUIT stop the node. A second such signal ends the process at once.
 * - SIGHUP reloads the settings. On Windows, where it means that the console was closed, it stops the node instead.
 * - SIGUSR1 and SIGUSR2 only cause a line in the log.
 * - SIGXFSZ is ignored, so that a write beyond `ulimit -f` fails with EFBIG, much like a write to a full disk.
 *
 * Node.js itself ignores SIGPIPE. Signals that users do not normally send, such as SIGALRM and SIGSEGV, keep their
 * default behaviour.
 */
import { endProcess } from '../system/end-process.ts';

interface SignalHandlers {
  readonly onStop: (signal: NodeJS.Signals) => void;
  readonly onReload: () => void;
  /** Is called for a signal that has no effect on the node, but should be logged. */
  readonly onIgnoredSignal: (signal: NodeJS.Signals) => void;
}

/**
 * The current handlers. Until the node is running, a stop signal simply ends the process, and a reload signal does
 * nothing.
 */
let handlers: SignalHandlers = {
  onStop: () => endProcess(0),
  onReload: () => undefined,
  onIgnoredSignal: () => undefined,
};

/** Replaces the handlers for all signals. */
export function setSignalHandlers(newHandlers: SignalHandlers): void {
  handlers = newHandlers;
}

/** Makes any later stop signal end the process at once, with this exit code. */
export function exitOnStopSignal(exitCode: number): void {
  handlers = { ...handlers, onStop: () => endProcess(exitCode) };
}

const isWindows = process.platform === 'win32';

addSignalListener(['SIGTERM', 'SIGINT', 'SIGQUIT'], (signal) => handlers.onStop(signal));
addSignalListener(['SIGHUP'], (signal) => {
  if (isWindows) handlers.onStop(signal);
  else handlers.onReload();
});
addSignalListener(['SIGUSR1', 'SIGUSR2'], (signal) => handlers.onIgnoredSignal(signal));
addSignalListener(['SIGXFSZ'], () => undefined);

function addSignalListener(
  signals: readonly NodeJS.Signals[],
  listener: (signal: NodeJS.Signals) => void,
): void {
  for (const signal of signals) {
    try {
      process.on(signal, listener);
    } catch (error) {
      // Windows supports only a few of these signals.
      if (!isWindows) throw error;
    }
  }
}
