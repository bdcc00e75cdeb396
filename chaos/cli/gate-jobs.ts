/**
 * Runs the shards of a gate side by side on one machine. Each shard is a process of the lab, because one event loop
 * could not drive the clients of several clusters without distorting their times.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { connectEngine } from '../backends/docker/engine.ts';
import { findGateShards } from '../core/run/gate-merge.ts';
import type { GateShard } from '../core/run/gate-merge.ts';
import { createRunId } from '../core/run/run-directory.ts';
import { listGateEntries } from '../core/target.ts';
import type { Target } from '../core/target.ts';
import { UsageError } from '../core/util/usage-error.ts';
import { EXIT_CODES } from '../core/verdict.ts';
import type { GateCommand } from './command-options.ts';

/** The exit code of a process, or the signal that has ended it. */
type ExitStatus = number | NodeJS.Signals | null;

/** More shards gain little, because the longest scenario then decides the time. */
const MAX_DEFAULT_JOBS = 4;

/**
 * Returns how many shards run side by side. The result 1 means that the gate runs undivided, in this process.
 *
 * @throws UsageError if `--jobs` does not fit the command or the target
 */
export async function chooseJobCount(command: GateCommand, target: Target): Promise<number> {
  const { jobs, scope, shard, backend } = command;
  const { sideBySide } = target;
  if (jobs === 1) return 1;

  if (sideBySide === undefined || scope === 'quick' || shard !== undefined) {
    if (jobs === undefined) return 1;
    throw new UsageError(
      '--jobs needs --full without --shard, and a target whose clusters can run side by side; leave out --jobs',
    );
  }

  const entryCount = listGateEntries(target, backend).length;
  if (jobs !== undefined) return Math.min(jobs, entryCount);
  // Exact times need a quiet machine, and a shard does not learn that another has failed.
  if (command.strictTiming === true || command.failFast === true) return 1;

  const affordableCount = Math.floor((await countCores(command)) / sideBySide.coresPerCluster);
  return Math.max(1, Math.min(affordableCount, entryCount, MAX_DEFAULT_JOBS));
}

/**
 * Runs all shards, and returns the results that they have written. Each line of a shard is printed with its number.
 *
 * @param signal Makes each shard stop and clean up.
 */
export async function runShardsSideBySide(
  command: GateCommand,
  target: Target,
  count: number,
  { signal, print }: { readonly signal: AbortSignal; readonly print: (line: string) => void },
): Promise<readonly GateShard[]> {
  await target.sideBySide?.prepare(command.backend, print, signal);
  signal.throwIfAborted();

  const resultsDirectory = path.resolve(command.results, `shards-${createRunId()}`);
  const commonArguments = [...listGateArguments(command, target), '--results', resultsDirectory];
  const shardNames = Array.from({ length: count }, (_, index) => `${index + 1}/${count}`);
  const exitStatuses = await Promise.all(
    shardNames.map((name) =>
      runLab([...commonArguments, '--shard', name], signal, (line) => print(`[${name}] ${line}`)),
    ),
  );

  signal.throwIfAborted();
  return findGateShards([resultsDirectory]).map((shard) => {
    // The exit status says nothing about a preliminary simulation after which the shard has continued.
    if (shard.results.backend !== command.backend) return shard;
    return applyExitStatus(shard, exitStatuses[shard.index - 1]);
  });
}

/** A shard whose process has failed after writing its results is an error, as an undivided gate would be. */
function applyExitStatus(shard: GateShard, exitStatus: ExitStatus | undefined): GateShard {
  const { index, count, results } = shard;
  if (exitStatus === EXIT_CODES[results.verdict]) return shard;

  const error = `shard ${index}/${count} ended with status ${exitStatus} after its last run. Read its output`;
  return { ...shard, results: { ...results, verdict: 'error', error } };
}

/** An engine in a virtual machine may have fewer cores than the lab's machine. */
async function countCores({ backend }: GateCommand): Promise<number> {
  if (backend !== 'containers') return availableParallelism();

  const engine = await connectEngine();
  return Math.min(availableParallelism(), engine.info.containerRuntime.cpus);
}

function listGateArguments(command: GateCommand, target: Target): readonly string[] {
  const { nodes, allowSkip = [] } = command;
  const args = ['gate', '--target', command.target ?? '', '--cluster', command.backend];

  // `--seed` also overrides the seed of a scenario, so it is passed only if the shards need the same seed.
  if (command.isSeedGiven === true || target.hasFixedGate === true) args.push('--seed', String(command.seed));
  if (nodes !== null) args.push('--nodes', String(nodes));
  if (allowSkip.length > 0) args.push('--allow-skip', ...allowSkip);
  if (command.strictTiming === true) args.push('--strict-timing');
  if (command.failFast === true) args.push('--fail-fast');
  if (command.verbose === true) args.push('--verbose');
  return args;
}

/** Runs this program with other arguments. */
async function runLab(
  args: readonly string[],
  signal: AbortSignal,
  print: (line: string) => void,
): Promise<ExitStatus> {
  // Only the merged gate writes the summary of a CI job.
  const { GITHUB_STEP_SUMMARY: _summaryFile, ...env } = process.env;
  const program = [...process.execArgv, ...process.argv.slice(1, 2)];
  const child = spawn(process.execPath, [...program, ...args], { env, stdio: ['ignore', 'pipe', 'pipe'] });
  for (const input of [child.stdout, child.stderr]) createInterface({ input }).on('line', print);

  const interrupt = (): boolean => child.kill('SIGINT');
  signal.addEventListener('abort', interrupt);
  await once(child, 'close').finally(() => signal.removeEventListener('abort', interrupt));
  return child.exitCode ?? child.signalCode;
}
