/**
 * The entry point of a worker thread of swarm.ts, which runs many simulations in parallel. The worker receives ranges
 * of seeds. It simulates the seeds one after another, and posts the result of each seed to the main thread.
 */
import { parentPort } from 'node:worker_threads';
import { draw } from './draw.ts';
import { run } from './run.ts';
import type { SeedRange, SeedResult } from './swarm.ts';

function runSeedRange(range: SeedRange): void {
  for (let seed = range.from; seed < range.from + range.count; seed += 1) {
    const schedule = draw(seed, range.wishes);
    const report = run(schedule);

    const [firstViolation] = report.violations;
    const result: SeedResult = {
      seed,
      verdict: report.verdict,
      promise: firstViolation?.promise ?? null,
      text: firstViolation?.text ?? null,
      traceHash: report.traceHash,
      events: report.events,
      acknowledged: report.acknowledged,
      convergedMs: report.convergedMs,
    };
    parentPort?.postMessage(result);
  }
}

parentPort?.on('message', runSeedRange);
