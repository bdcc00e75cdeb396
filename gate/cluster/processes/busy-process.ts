/**
 * Starts a process that does nothing but keep one CPU core busy, to simulate an overloaded machine. The process ends
 * after a given time, or when its parent ends.
 */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';

/**
 * The program gets its duration in ms as its only argument, and spins for 50 ms at a time. In between, it returns to
 * the event loop, so that it notices when the IPC channel to its parent closes.
 */
const BUSY_LOOP_PROGRAM = `
process.on('disconnect', () => process.exit());
const until = performance.now() + Number(process.argv[1]);
const spin = () => {
  const pause = performance.now() + 50;
  while (performance.now() < pause);
  if (performance.now() < until) setImmediate(spin);
  else process.exit();
};
spin();`;

/**
 * Starts a busy process that runs for `durationMs`. With `detached`, the process gets its own session and process
 * group.
 */
export function spawnBusyProcess(durationMs: number, { detached = false } = {}): ChildProcess {
  return spawn(process.execPath, ['-e', BUSY_LOOP_PROGRAM, String(durationMs)], {
    detached,
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
}
