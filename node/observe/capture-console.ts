/**
 * Sends the output of libraries and Node's own warnings through the log. Written directly, they could block the node on
 * a stopped terminal or kill it on a closed pipe.
 */
import { format } from 'node:util';
import type { Logger } from '../ports.ts';

/** Replaces the methods of the global `console`, so only the program calls it, never the library. */
export function captureConsole(logger: Logger): void {
  const warn = (...words: readonly unknown[]): void => logger.warn(format(...words), { tag: 'CONSOLE' });
  const inform = (...words: readonly unknown[]): void => logger.info(format(...words), { tag: 'CONSOLE' });
  Object.assign(console, { log: inform, info: inform, debug: inform, warn, error: warn, trace: warn });
  process.removeAllListeners('warning');
  process.on('warning', ({ name, message }) => logger.warn(message, { tag: 'CONSOLE', warning: name }));
}
