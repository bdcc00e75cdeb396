/**
 * Undoes faults when the lab is killed. Kernel rules expire by themselves, but a paused container or a stopped process
 * would stay so for ever. A detached process waits on a pipe whose other end the lab holds. If the pipe closes without
 * a dismissal, the lab is dead: the reaper resumes everything that is stopped and deletes all rules of the run.
 * `chaos clean` removes the rest.
 */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { Socket } from 'node:net';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

/** The reaper's program lies beside this file and has the same extension, both in the sources and in the bundle. */
const PROGRAM = fileURLToPath(new URL(`./reaper-process${path.extname(import.meta.url)}`, import.meta.url));
export const DISMISSED = 'dismissed';
const LEAVE_BUDGET_MS = 5_000;

export class Reaper {
  readonly #process: ChildProcess;

  private constructor(child: ChildProcess) {
    this.#process = child;
  }

  /** @param subject the run's id, or the directory of a process cluster */
  static start(backend: 'containers' | 'processes', subject: string): Reaper {
    const child = spawn(process.execPath, [PROGRAM, backend, subject], {
      detached: true,
      stdio: ['pipe', 'ignore', 'ignore'],
    });
    child.on('error', () => undefined);
    child.stdin?.on('error', () => undefined);
    // Neither the process nor the pipe keeps the lab from ending.
    child.unref();
    if (child.stdin instanceof Socket) child.stdin.unref();
    return new Reaper(child);
  }

  /** @returns whether it has gone */
  async dismiss(): Promise<boolean> {
    const child = this.#process;
    if (child.exitCode !== null || child.signalCode !== null || child.pid === undefined) return true;
    child.ref();
    const gone = once(child, 'exit', { signal: AbortSignal.timeout(LEAVE_BUDGET_MS) });
    child.stdin?.end(DISMISSED);
    try {
      await gone;
      return true;
    } catch {
      return false;
    }
  }
}
