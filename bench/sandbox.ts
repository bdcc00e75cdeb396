/** A temporary directory, and the processes that run in it. Neither outlives the run. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** A process that is being killed may still create a file. */
const REMOVAL_RETRIES = 3;

export interface Sandbox {
  readonly signal: AbortSignal;
  /** Creates an empty directory. @returns its path */
  newDirectory(prefix: string): string;
  /** Registers a process, to be killed at the end. @returns the same process */
  adopt(child: ChildProcess): ChildProcess;
}

/** @param signal kills all processes, so that whatever waits for one fails */
export async function withSandbox<T>(
  signal: AbortSignal,
  work: (sandbox: Sandbox) => Promise<T>,
): Promise<T> {
  const directory = mkdtempSync(join(tmpdir(), 'aethel-bench-'));
  const children: ChildProcess[] = [];
  const killAll = (): void => children.forEach((child) => child.kill('SIGKILL'));
  // Also runs when an uncaught error ends the benchmark, so it cannot wait.
  const remove = (): void => {
    killAll();
    rmSync(directory, { recursive: true, force: true, maxRetries: REMOVAL_RETRIES });
  };
  signal.addEventListener('abort', killAll);
  process.once('exit', remove);
  try {
    return await work({
      signal,
      newDirectory: (prefix) => mkdtempSync(join(directory, `${prefix}-`)),
      adopt: (child) => {
        children.push(child);
        return child;
      },
    });
  } finally {
    await Promise.all(children.map((child) => stopProcess(child, 'SIGKILL')));
    signal.removeEventListener('abort', killAll);
    process.off('exit', remove);
    remove();
  }
}

/** Resolves when the process has exited. */
export async function stopProcess(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exited = once(child, 'exit');
  child.kill(signal);
  await exited;
}
