/**
 * Combines the results of a gate's shards into the results of one gate, with one verdict. The merged directory has the
 * same form as that of an undivided gate, so it can be packed and verified.
 */
import { appendFileSync, cpSync, existsSync, globSync, readFileSync } from 'node:fs';
import path from 'node:path';
import type { LabBackend } from '../cluster.ts';
import { listGateEntries } from '../target.ts';
import type { Target } from '../target.ts';
import { UsageError } from '../util/usage-error.ts';
import type { Verdict } from '../verdict.ts';
import { listGateCheckers, REPLAY_SUFFIX, stopsLaterGate } from './gate.ts';
import { GateResults, listRunScenarios } from './results.ts';
import type { CompletedGate, GateAttempt } from './results.ts';
import {
  createRunId,
  makeRunDirectory,
  readEvidence,
  readResults,
  readRunOrGate,
  RUN_FILES,
  RunUnreadableError,
  writeJson,
} from './run-directory.ts';
import { applyKnownFailures, computeGateVerdict } from './verdict.ts';

export interface GateShard extends NonNullable<GateResults['shard']> {
  readonly results: GateResults;
  readonly directory: string;
}

export interface GateMergeOptions {
  readonly target: Target;
  /** The backend on which the shards have run. */
  readonly backend: LabBackend;
  /** The directory in which the merged gate gets its own directory. */
  readonly resultsDirectory: string;
}

/** Finds the shards of gates. Each directory is that of one shard, or has such directories one or two levels below. */
export function findGateShards(directories: readonly string[]): readonly GateShard[] {
  const patterns = ['', '*/', '*/*/'].map((prefix) => `${prefix}${RUN_FILES.results}`);
  const candidates = directories.filter(existsSync).flatMap((directory) => {
    const files = globSync(patterns, { cwd: directory });
    return files.map((file) => path.dirname(path.resolve(directory, file)));
  });

  // The link `latest` and the folder `shared` repeat a gate. The shortest path is never that of its shared copy.
  const shardsByGateId = new Map<string, GateShard>();
  for (const directory of candidates.toSorted((a, b) => countLevels(b) - countLevels(a))) {
    const results = readGateIfAny(directory);
    if (results?.shard !== undefined)
      shardsByGateId.set(results.gateId, { ...results.shard, results, directory });
  }
  return [...shardsByGateId.values()];
}

/**
 * Copies the runs of all shards into a new directory, and writes its results.json. If the preliminary simulation of a
 * shard has failed, the result is the simulated gate, as it is without shards.
 *
 * @throws UsageError if a shard is missing, or if the shards belong to different gates
 */
export function mergeGateShards(foundShards: readonly GateShard[], options: GateMergeOptions): CompletedGate {
  const { target, resultsDirectory } = options;
  if (options.backend === 'simulated') assertNoRealBackend(foundShards);

  const hasFailedSimulation = foundShards.some(
    ({ results }) => results.backend === 'simulated' && stopsLaterGate(results),
  );
  const backend = hasFailedSimulation ? 'simulated' : options.backend;
  const shards = foundShards
    .filter(({ results }) => results.backend === backend)
    .toSorted((a, b) => a.index - b.index);

  const scenarioNames = listGateEntries(target, backend).map(({ scenario }) => scenario.name);
  const results = mergeResults(requireWholeGate(shards, target, backend), shards, scenarioNames);
  const directory = makeRunDirectory(resultsDirectory, results.gateId);
  const attempts = shards.flatMap((shard) => copyShard(shard, directory));
  writeJson(directory, RUN_FILES.results, results);

  const plannedCount = scenarioNames.length;
  return { results, attempts, plannedCount, target, checkers: listGateCheckers(target), directory };
}

function countLevels(directory: string): number {
  return directory.split(path.sep).length;
}

/** Returns null for the directory of a single run, and for a results.json of another program. */
function readGateIfAny(directory: string): GateResults | null {
  try {
    return GateResults.safeParse(readRunOrGate(directory)).data ?? null;
  } catch (error) {
    if (error instanceof RunUnreadableError) return null;
    throw error;
  }
}

/** Shards on real nodes also leave the results of their preliminary simulation, which must not stand for them. */
function assertNoRealBackend(shards: readonly GateShard[]): void {
  const backend = shards.find(({ results }) => results.backend !== 'simulated')?.results.backend;
  if (backend !== undefined)
    throw new UsageError(`the shards have run on ${backend}. Pass the same --cluster as to the shards`);
}

/** Checks that these are all shards of one gate, in their order, and returns the results of the first. */
function requireWholeGate(shards: readonly GateShard[], target: Target, backend: LabBackend): GateResults {
  const [first] = shards;
  if (first === undefined)
    throw new UsageError(`no shard has results on ${backend}. Pass the same --cluster as to the shards`);

  if (shards.some(({ results }) => results.target !== target.name))
    throw new UsageError(
      `not all shards have tested ${target.name}. Pass the same --target as to the shards`,
    );

  const isComplete = shards.every(
    ({ index, count }, position) => index === position + 1 && count === shards.length,
  );
  if (!isComplete) {
    const names = shards.map(({ index, count }) => `${index}/${count}`).join(', ');
    throw new UsageError(
      `only the shards ${names} have results. Check that every job has ended, and pass each shard exactly once`,
    );
  }

  if (shards.some(({ results }) => results.environment.commit !== first.results.environment.commit))
    throw new UsageError('the shards have tested different commits. Run all of them on the same commit');
  if (target.hasFixedGate === true && shards.some(({ results }) => results.seed !== first.results.seed))
    throw new UsageError('the shards have different seeds. Pass the same --seed to all of them');
  return first.results;
}

/** @param scenarioNames The scenarios of the gate. A shard may have known another version of this list. */
function mergeResults(
  { shard: _shard, ...first }: GateResults,
  shards: readonly GateShard[],
  scenarioNames: readonly string[],
): GateResults {
  const parts = shards.map(({ results }) => results);
  const error = parts.find((part) => part.error !== undefined)?.error;
  const runs = parts.flatMap((part) => part.runs);
  const allowedSkips = parts.flatMap((part) => part.allowedSkips);
  const attemptedNames = new Set(runs.flatMap(listRunScenarios).map(({ name }) => name));
  const notRun = scenarioNames.filter((name) => !attemptedNames.has(name));

  const verdict = findEarlyEnd(parts) ?? computeGateVerdict({ runs, allowedSkips });
  if (verdict === 'pass' && notRun.length > 0)
    throw new UsageError(
      `no shard has run ${notRun.join(', ')}. Pass the same --target to all shards and to the merge`,
    );

  return {
    ...first,
    gateId: `${first.target}-${createRunId()}`,
    nodes: Math.max(...parts.map(({ nodes }) => nodes)),
    startedAt: parts.map(({ startedAt }) => startedAt).toSorted()[0] ?? first.startedAt,
    tookMs: Math.max(...parts.map(({ tookMs }) => tookMs)),
    verdict,
    ...(error === undefined ? {} : { error }),
    runs,
    allowedSkips,
    notRun,
    environment: { ...first.environment, dirty: parts.some(({ environment }) => environment.dirty) },
  };
}

/** A shard that has ended early has one of these verdicts, even if all its runs have passed. */
function findEarlyEnd(parts: readonly GateResults[]): Verdict | undefined {
  const verdicts: readonly Verdict[] = ['interrupted', 'error'];
  return verdicts.find((verdict) => parts.some((part) => part.verdict === verdict));
}

/** Copies the runs and the step log of a shard into the merged gate's directory. */
function copyShard(shard: GateShard, gateDirectory: string): readonly GateAttempt[] {
  const stepLog = path.join(shard.directory, RUN_FILES.stepLog);
  if (existsSync(stepLog)) {
    const steps = `shard ${shard.index}/${shard.count}\n${readFileSync(stepLog, 'utf8')}`;
    appendFileSync(path.join(gateDirectory, RUN_FILES.stepLog), steps);
  }

  return shard.results.runs.map((entry): GateAttempt => {
    // Only the last part of the name is used, so that a downloaded file cannot name a path outside the gate.
    const name = path.basename(path.resolve(path.sep, entry.directory));
    const directory = path.join(gateDirectory, name);
    cpSync(path.join(shard.directory, name), directory, { recursive: true });

    const results = readResults(directory);
    const knownFailures = entry.known?.breaks ?? [];
    const isReplay = results.chapters?.length === 1 && results.scenario.endsWith(REPLAY_SUFFIX);
    return {
      results,
      proofs: readEvidence(directory).proofs,
      directory,
      knownFailures,
      ...applyKnownFailures(knownFailures, results),
      isRepeated: entry.isRepeated === true,
      ...(isReplay ? { isReplay } : {}),
    };
  });
}
