/**
 * Provides the sandbox in which a benchmark runs: a temporary directory and a list of child processes. When the
 * benchmark ends, the sandbox kills the processes and removes the directory.
 */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** Removing the directory can fail at first, because a process that is being killed may still create a file. */
const MAX_REMOVAL_RETRIES = 3;

export interface Sandbox {
  /** Aborts when the user interrupts the benchmark. */
  readonly signal: AbortSignal;
  /** Creates an empty directory inside the sandbox, and returns its path. */
  createDirectory(prefix: string): string;
  /** Registers a process that the sandbox must kill at the end, and returns the same process. */
  registerProcess(child: ChildProcess): ChildProcess;
}

/**
 * Creates a sandbox, calls `work` with it, and cleans up afterwards.
 *
 * @param signal Aborting this signal kills all registered processes, so that code that waits for them fails.
 */
export async function runInSandbox<T>(
  signal: AbortSignal,
  work: (sandbox: Sandbox) => Promise<T>,
): Promise<T> {
  const directory = mkdtempSync(join(tmpdir(), 'aethel-bench-'));
  const children: ChildProcess[] = [];

  const killAll = (): void => {
    for (const child of children) child.kill('SIGKILL');
  };
  // This function must be synchronous, because it also runs on exit, for example after an uncaught error.
  const cleanUp = (): void => {
    killAll();
    rmSync(directory, { recursive: true, force: true, maxRetries: MAX_REMOVAL_RETRIES });
  };
  signal.addEventListener('abort', killAll);
  process.once('exit', cleanUp);

  try {
    return await work({
      signal,
      createDirectory: (prefix) => mkdtempSync(join(directory, `${prefix}-`)),
      registerProcess: (child) => {
        children.push(child);
        return child;
      },
    });
  } finally {
    await Promise.all(children.map((child) => stopProcess(child, 'SIGKILL')));
    signal.removeEventListener('abort', killAll);
    process.off('exit', cleanUp);
    cleanUp();
  }
}

/** Sends the signal to the process, and waits until the process has exited. */
export async function stopProcess(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  const hasExited = child.exitCode !== null || child.signalCode !== null;
  if (hasExited) return;

  const exitEvent = once(child, 'exit');
  child.kill(signal);
  await exitEvent;
}
