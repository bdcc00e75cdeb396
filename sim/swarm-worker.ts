/**
 * The entry point of a worker thread of swarm.ts, which runs many simulations in parallel. The worker receives ranges
 * of seeds. It simulates the seeds one after another, and posts the result of each seed to the main thread.
 */
import { parentPort } from 'node:worker_threads';
import { generateSchedule } from './schedule-generator.ts';
import { runSimulation } from './run.ts';
import type { SeedRange, SeedResult } from './swarm.ts';

function runSeedRange(range: SeedRange): void {
  for (let seed = range.firstSeed; seed < range.firstSeed + range.count; seed += 1) {
    const schedule = generateSchedule(seed, range.generatorOptions);
    const report = runSimulation(schedule);

    const [firstViolation] = report.violations;
    const result: SeedResult = {
      seed,
      verdict: report.verdict,
      // A promise is one of the store's guarantees in docs/DESIGN.md, and `text` describes how it was violated.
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
