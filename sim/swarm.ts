/**
 * Runs many seeds on all cores: worker threads take a few seeds at a time. A worker that is silent for too long is
 * stuck in an endless step: its seed is reported, and the others go on.
 */
import { Worker } from 'node:worker_threads';
import type { DrawOptions } from './draw.ts';
import type { PromiseId } from './checks.ts';
import type { SimVerdict } from './run.ts';

export interface SwarmOptions {
  readonly from: number;
  readonly seeds: number;
  readonly jobs: number;
  readonly wishes: DrawOptions;
  /** no new seeds once so many have failed */
  readonly failuresMax: number;
  /** no new seeds after it */
  readonly signal?: AbortSignal;
}

/** The result of one seed, kept small because a thousand arrive per minute. */
export interface SeedResult {
  readonly seed: number;
  readonly verdict: SimVerdict;
  readonly promise: PromiseId | null;
  readonly text: string | null;
  readonly traceHash: string;
  readonly events: number;
  readonly acknowledged: number;
  readonly convergedMs: number | null;
}

export interface SwarmReport {
  readonly results: readonly SeedResult[];
  readonly failed: readonly SeedResult[];
  /** real seconds */
  readonly tookS: number;
}

/** A range of seeds for a worker to run. It reports each seed as it finishes. */
export interface SeedRange {
  readonly from: number;
  readonly count: number;
  readonly wishes: DrawOptions;
}

const CHUNK = 5;
/** A small seed takes 50 ms; a machine that is busy with other things may make it a second. */
const HUNG_MS = 60_000;

export async function swarm(
  options: SwarmOptions,
  onResult: (result: SeedResult, done: number) => void,
): Promise<SwarmReport> {
  const startedAt = performance.now();
  const results: SeedResult[] = [];
  const failed: SeedResult[] = [];
  const end = options.from + options.seeds;
  let next = options.from;
  const take = (result: SeedResult): void => {
    results.push(result);
    if (result.verdict !== 'pass') failed.push(result);
    onResult(result, results.length);
  };
  const nextErrand = (): SeedRange | null => {
    if (next >= end || failed.length >= options.failuresMax || options.signal?.aborted === true) return null;
    const seedRange = { from: next, count: Math.min(CHUNK, end - next), wishes: options.wishes };
    next += seedRange.count;
    return seedRange;
  };
  await Promise.all(Array.from({ length: options.jobs }, () => work(nextErrand, take)));
  results.sort((a, b) => a.seed - b.seed);
  failed.sort((a, b) => a.seed - b.seed);
  return { results, failed, tookS: (performance.now() - startedAt) / 1_000 };
}

/** Runs one worker until no seeds are left, and replaces it if it hangs or crashes. */
async function work(nextErrand: () => SeedRange | null, take: (result: SeedResult) => void): Promise<void> {
  for (let seedRange = nextErrand(); seedRange !== null;)
    seedRange = await oneLife(seedRange, nextErrand, take);
}

/** @returns the seed range for a replacement if the worker hung or crashed; null when there is nothing more to do */
function oneLife(
  first: SeedRange,
  nextErrand: () => SeedRange | null,
  take: (result: SeedResult) => void,
): Promise<SeedRange | null> {
  return new Promise((resolve) => {
    const worker = new Worker(new URL('./swarm-worker.ts', import.meta.url));
    let seedRange = first;
    let done = 0;
    const begin = (): void => {
      done = 0;
      worker.postMessage(seedRange);
    };
    const finish = (left: SeedRange | null): void => {
      clearTimeout(alarm);
      void worker.terminate().then(() => resolve(left));
    };
    const broken = (text: string): void => {
      const { from, count, wishes } = seedRange;
      take(brokenSeed(from + done, text));
      const left = { from: from + done + 1, count: count - done - 1, wishes };
      finish(left.count > 0 ? left : nextErrand());
    };
    const alarm = setTimeout(() => broken(`no progress for ${HUNG_MS / 1_000} s`), HUNG_MS);
    worker.once('error', (error) => broken(String(error)));
    worker.on('message', (result: SeedResult) => {
      alarm.refresh();
      take(result);
      done += 1;
      if (done < seedRange.count) return;
      const following = nextErrand();
      if (following === null) return finish(null);
      seedRange = following;
      begin();
    });
    begin();
  });
}

function brokenSeed(seed: number, text: string): SeedResult {
  return {
    seed,
    verdict: 'broken',
    promise: null,
    text,
    traceHash: '',
    events: 0,
    acknowledged: 0,
    convergedMs: null,
  };
}
