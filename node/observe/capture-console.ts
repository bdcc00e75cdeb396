/**
 * Redirects the console output of libraries, and Node's own warnings, into the node's log. Written directly, such
 * output could block the process on a suspended terminal, or crash it on a closed pipe.
 */
import { format } from 'node:util';
import type { Logger } from '../ports.ts';

/**
 * Replaces the methods of the global `console`. Only the entry point of the executable may call this function, because
 * a node that is embedded as a library must not change the globals of its host.
 */
export function captureConsole(logger: Logger): void {
  const logWarning = (...args: readonly unknown[]): void => logger.warn(format(...args), { tag: 'CONSOLE' });
  const logInfo = (...args: readonly unknown[]): void => logger.info(format(...args), { tag: 'CONSOLE' });
  Object.assign(console, {
    log: logInfo,
    info: logInfo,
    debug: logInfo,
    warn: logWarning,
    error: logWarning,
    trace: logWarning,
  });

  // This removes Node's default listener, which writes warnings to standard error.
  process.removeAllListeners('warning');
  process.on('warning', ({ name, message }) => logger.warn(message, { tag: 'CONSOLE', warning: name }));
}
