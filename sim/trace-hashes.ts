/**
 * A script that detects changes in the behaviour of the protocol. It reruns the simulations that trace-hashes.json
 * lists, and compares their trace hashes with the recorded hashes. A trace hash summarises everything that happened in
 * a simulation (trace.ts), so a pure refactoring must leave all hashes unchanged.
 *
 * After an intended change of behaviour, update the hashes with `--write`, and mention that in the commit message. The
 * exit code is 1 if a hash differs or if a newly recorded simulation fails, and 3 if an argument is invalid.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { generateSchedule, DEFAULT_GENERATOR_OPTIONS, type GeneratorOptions } from './schedule-generator.ts';
import { runSimulation } from './run.ts';

/** One entry of trace-hashes.json. */
interface TraceEntry {
  readonly seed: number;
  /** The options of the schedule that are fixed, and not chosen by the seed. See `npm run sim -- --help`. */
  readonly wishes: Partial<GeneratorOptions>;
  readonly verdict: string;
  /** The number of simulated events. */
  readonly events: number;
  readonly hash: string;
}

const HASHES_FILE = new URL('trace-hashes.json', import.meta.url);
const USAGE_EXIT_CODE = 3;

/** Runs the script, and returns the exit code. */
function main(args: readonly string[]): number {
  if (args.includes('--help')) {
    console.log('Usage: node sim/trace-hashes.ts [--write]\nCompares or rewrites sim/trace-hashes.json.');
    return 0;
  }

  const unknownArgument = args.find((arg) => arg !== '--write');
  if (unknownArgument !== undefined) {
    console.error(`trace-hashes: ${unknownArgument} is not an option; see --help`);
    return USAGE_EXIT_CODE;
  }

  const recordedTraces: readonly TraceEntry[] = JSON.parse(readFileSync(HASHES_FILE, 'utf8'));
  const currentTraces = recordedTraces.map(rerunSimulation);
  if (args.includes('--write')) return saveTraces(currentTraces);
  return compareTraces(recordedTraces, currentTraces);
}

function rerunSimulation({ seed, wishes: fixedOptions }: TraceEntry): TraceEntry {
  const schedule = generateSchedule(seed, { ...DEFAULT_GENERATOR_OPTIONS, ...fixedOptions });
  const { verdict, events, traceHash } = runSimulation(schedule);
  return { seed, wishes: fixedOptions, verdict, events, hash: traceHash };
}

/** Overwrites the file with the traces, prints the simulations that have failed, and returns the exit code. */
function saveTraces(traces: readonly TraceEntry[]): number {
  writeFileSync(HASHES_FILE, `${JSON.stringify(traces, null, 2)}\n`);

  const failedTraces = traces.filter(({ verdict }) => verdict !== 'pass');
  for (const { seed, verdict } of failedTraces)
    console.error(`seed ${seed} violates a guarantee: ${verdict}`);
  console.log(`${traces.length} traces written`);
  return failedTraces.length === 0 ? 0 : 1;
}

/** Prints the traces whose hash has changed, and returns the exit code. */
function compareTraces(recordedTraces: readonly TraceEntry[], currentTraces: readonly TraceEntry[]): number {
  const changedTraces = recordedTraces.filter((trace, index) => trace.hash !== currentTraces[index]?.hash);
  for (const trace of changedTraces) {
    console.log(`seed ${trace.seed} ${JSON.stringify(trace.wishes)}: no longer ${trace.hash}`);
  }

  const unchangedCount = recordedTraces.length - changedTraces.length;
  console.log(`${unchangedCount} of ${recordedTraces.length} traces are equal`);
  return changedTraces.length === 0 ? 0 : 1;
}

process.exitCode = main(process.argv.slice(2));
