/**
 * Records every second how busy the machine was: how late the lab's own timers fired, how long some process waited for
 * a processor, and how long the disk took to flush one block. Times measured while the lab itself was held up say
 * little about the nodes.
 */
import { readFileSync } from 'node:fs';
import { open, unlink, type FileHandle } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import type { History } from './history.ts';

const EVERY_MS = 1_000;
/** Sampling interval of the event loop monitor. Every sample includes it, so it is subtracted. */
const RESOLUTION_MS = 10;
/** Linux tells how long some process waited for a processor, in µs since the start of the machine. */
const PRESSURE_FILE = '/proc/pressure/cpu';

/** @returns a function that stops the recording */
export function watchLag(history: History): () => void {
  const delays = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
  delays.enable();
  const disk = new DiskWatch();
  let stalledUs = stalledSoFar();
  const timer = setInterval(() => {
    const now = stalledSoFar();
    const loopMs = Math.max(0, delays.max / 1e6 - RESOLUTION_MS);
    const stalledMs = now === null || stalledUs === null ? null : (now - stalledUs) / 1e3;
    history.add({
      type: 'lag',
      loopMs: Math.round(loopMs),
      stalledMs: stalledMs && Math.round(stalledMs),
      flushMs: disk.longestMs(),
    });
    delays.reset();
    stalledUs = now;
  }, EVERY_MS);
  timer.unref();
  return () => {
    clearInterval(timer);
    delays.disable();
    disk.end();
  };
}

/** One block is enough: only the flush takes time. */
const BLOCK = Buffer.alloc(4_096);
/** Pause between two flushes, so any longer disk stall is detected. A busy node flushes more often. */
const FLUSH_EVERY_MS = 100;

/** Repeatedly writes and flushes one block of an unlinked file, on the disk where process nodes keep their state. */
class DiskWatch {
  #isOver = false;
  #longestMs = 0;
  /** start of the flush in progress */
  #since: number | null = null;
  #isKnown = false;

  constructor() {
    // Without such a file, nothing is known about the disk.
    this.#run().catch(() => (this.#isKnown = false));
  }

  /** The longest flush since the last call, including one in progress, in whole ms; null: unknown. */
  longestMs(): number | null {
    const underWayMs = this.#since === null ? 0 : performance.now() - this.#since;
    const longestMs = Math.max(this.#longestMs, underWayMs);
    this.#longestMs = 0;
    return this.#isKnown ? Math.round(longestMs) : null;
  }

  end(): void {
    this.#isOver = true;
  }

  async #run(): Promise<void> {
    const name = join(tmpdir(), `aethel-lab-disk-${process.pid}`);
    const file = await open(name, 'w');
    try {
      await unlink(name);
      while (!this.#isOver) {
        // oxlint-disable-next-line no-await-in-loop -- one after the other is the point
        await this.#flush(file);
        // oxlint-disable-next-line no-await-in-loop -- as above
        await new Promise((resolve) => setTimeout(resolve, FLUSH_EVERY_MS).unref());
      }
    } finally {
      await file.close();
    }
  }

  async #flush(file: FileHandle): Promise<void> {
    this.#since = performance.now();
    await file.write(BLOCK, 0, BLOCK.length, 0);
    await file.datasync();
    this.#longestMs = Math.max(this.#longestMs, performance.now() - this.#since);
    this.#since = null;
    this.#isKnown = true;
  }
}

function stalledSoFar(): number | null {
  try {
    const total = /^some .*total=(\d+)/.exec(readFileSync(PRESSURE_FILE, 'utf8'))?.[1];
    return total === undefined ? null : Number(total);
  } catch {
    return null;
  }
}
