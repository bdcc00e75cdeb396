/**
 * Starts and dismisses the reaper, a separate process that cleans up after a run if the lab is killed or crashes. The
 * firewall rules of a fault expire by themselves, but a paused container or a stopped process would stay frozen for
 * ever.
 *
 * The reaper (./reaper-process.ts) waits on a pipe whose other end the lab holds. If the pipe closes without a
 * dismissal message, the lab has died. The reaper then resumes all frozen nodes, deletes the firewall rules of the run,
 * and removes its containers, networks and volumes. The user removes everything else with `chaos clean`.
 */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { Socket } from 'node:net';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

/** The reaper's program is next to this file and has the same extension, both in the sources and in the bundle. */
const FILE_EXTENSION = path.extname(import.meta.url);
const PROGRAM_PATH = fileURLToPath(new URL(`./reaper-process${FILE_EXTENSION}`, import.meta.url));

/** The lab sends this message after a normal end of the run, so that the reaper exits without doing anything. */
export const DISMISSAL_MESSAGE = 'dismissed';

/** How long the lab waits for a dismissed reaper to exit. */
const EXIT_TIMEOUT_MS = 5_000;

export class Reaper {
  readonly #child: ChildProcess;

  private constructor(child: ChildProcess) {
    this.#child = child;
  }

  /**
   * Starts the reaper of one run as a detached process.
   *
   * @param runIdOrDirectory The id of the run if the nodes are containers, or the cluster's directory if the nodes are
   *   processes.
   */
  static start(backend: 'containers' | 'processes', runIdOrDirectory: string): Reaper {
    const child = spawn(process.execPath, [PROGRAM_PATH, backend, runIdOrDirectory], {
      detached: true,
      stdio: ['pipe', 'ignore', 'ignore'],
    });

    // The reaper is only a safety net, so its failure must not end the run.
    child.on('error', () => undefined);
    child.stdin?.on('error', () => undefined);

    // Neither the child process nor the pipe may keep the lab from exiting.
    child.unref();
    if (child.stdin instanceof Socket) child.stdin.unref();

    return new Reaper(child);
  }

  /** Notifies the reaper that it is no longer needed, and returns whether it has exited in time. */
  async dismiss(): Promise<boolean> {
    const child = this.#child;
    const hasExited = child.exitCode !== null || child.signalCode !== null;
    const hasFailedToStart = child.pid === undefined;
    if (hasExited || hasFailedToStart) return true;

    child.ref();
    const exitEvent = once(child, 'exit', { signal: AbortSignal.timeout(EXIT_TIMEOUT_MS) });
    child.stdin?.end(DISMISSAL_MESSAGE);

    try {
      await exitEvent;
      return true;
    } catch {
      return false;
    }
  }
}
