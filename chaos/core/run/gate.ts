/**
 * Runs the gate of a target: the scenarios that the system under test must pass. Each scenario runs on a new cluster,
 * or as a "chapter" of a longer run in which several scenarios share one cluster.
 *
 * An inconclusive run is repeated once, and both attempts are reported. A failed run is final. However, its first
 * failed chapter runs again alone on a new cluster, which shows whether the failure depends on the earlier chapters.
 */
import path from 'node:path';
import type { Op } from '../history/op.ts';
import { combineAsChapters } from '../scenario/chapters.ts';
import type { Scenario } from '../scenario/scenario.ts';
import { listGateEntries } from '../target.ts';
import type { GateEntry, Target } from '../target.ts';
import { isInterrupted } from '../util/interrupt.ts';
import type { Verdict } from '../verdict.ts';
import { divideGate } from './gate-shards.ts';
import { listCheckers } from './history-evaluator.ts';
import { listFailedChapters, GATE_FORMAT_VERSION, listRunScenarios, summarizeRunForGate } from './results.ts';
import type {
  GateAttempt,
  Environment,
  CompletedGate,
  GateResults,
  GateScope,
  RunResults,
  Run,
} from './results.ts';
import { RUN_FILES, makeRunDirectory, createRunId, writeJson } from './run-directory.ts';
import { hasLostEngine } from './run.ts';
import type { RunOptions } from './run.ts';
import { applyKnownFailures, computeGateVerdict } from './verdict.ts';

export interface GateOptions
  extends GateFlags, SeedOptions, Omit<RunOptions, 'scenario' | 'rounds' | 'durationMs' | 'reportProgress'> {
  /** Whether to run all scenarios or only the few quick ones. Default: all scenarios. */
  readonly scope?: GateScope;
  /** Returns how often the steps of a scenario are repeated. Default: the steps run once. */
  readonly getRoundCount?: (scenario: Scenario) => number;
}

/** The options of a gate that come directly from flags on the command line. */
export interface GateFlags {
  /**
   * The names of the scenarios that may be skipped because they are unsupported. The list matters only if the
   * environment variable `CI` is set. Any other skipped scenario then prevents the gate from passing.
   */
  readonly allowSkip?: readonly string[] | undefined;
  /** Splits the gate into `count` parts, and runs only the part with this `index`. The first part has the index 1. */
  readonly shard?: { readonly index: number; readonly count: number } | undefined;
  /** Whether to stop at the first scenario that prevents the gate from passing. */
  readonly failFast?: boolean | undefined;
}

export interface SeedOptions {
  readonly seed: number;
  /** Whether the user set the seed with `--seed`. Such a seed overrides the seed of a scenario. Default: false. */
  readonly isSeedGiven?: boolean;
}

/** One run of a gate, which uses one cluster. A `GateEntry` is one scenario of the gate, together with its settings. */
export interface PlannedRun extends GateEntry {
  /** The gate entries that the run covers: one for each chapter, or a single entry if the run has no chapters. */
  readonly parts: readonly GateEntry[];
}

export interface RunStart {
  readonly run: PlannedRun;
  readonly laterRuns: readonly PlannedRun[];
  /** A `repeat` follows an inconclusive run. A `replay` runs a failed chapter alone. */
  readonly reason: 'planned' | 'repeat' | 'replay';
}

/** Receives the events of a running gate, in order to show its progress. */
export interface GateObserver {
  onGateStarted(directory: string, runs: readonly PlannedRun[]): void;
  onRunStarted(start: RunStart): void;
  /** Receives a line of text that describes what the current run is doing. */
  onProgress(line: string): void;
  /** Receives each operation that the current run adds to its history. */
  onOperationAdded(op: Op): void;
  onRunEnded(attempt: GateAttempt): void;
}

/** The name of a replay is that of its chapter, followed by this suffix. */
export const REPLAY_SUFFIX = '-alone';

interface GateDependencies {
  /** Runs one scenario, as `run` in ./run.ts does. */
  readonly run: (options: RunOptions) => Promise<Run>;
  readonly observer?: GateObserver;
}

/**
 * Runs the gate and writes its results.json. If the container engine stops responding after at least one run has
 * finished, the gate ends early and still writes that file. Any other error reaches the caller.
 */
export async function runGate(options: GateOptions, dependencies: GateDependencies): Promise<CompletedGate> {
  const runner = new GateRunner(options, dependencies);
  return await runner.run();
}

/**
 * Plans the runs for the gate entries that the options select. Entries that name the same cluster become the chapters
 * of one run. The result may be empty if the options select a shard.
 */
export function planGateRuns(
  options: Pick<GateOptions, 'target' | 'backend' | 'scope' | 'shard' | 'getRoundCount'>,
): readonly PlannedRun[] {
  const { target, backend, scope, shard, getRoundCount } = options;
  const entriesInShard =
    shard === undefined
      ? listGateEntries(target, backend)
      : (divideGate(target, backend, shard.count)[shard.index - 1] ?? []);
  const entriesInScope = entriesInShard.filter((entry) => scope !== 'quick' || entry.isInQuickGate === true);

  // The key of a group is the name of a shared cluster, or the entry itself if the entry needs its own cluster.
  const entriesByCluster = Map.groupBy(entriesInScope, (entry): GateEntry | string => {
    const roundCount = getRoundCount?.(entry.scenario) ?? 1;
    // An entry whose steps are repeated never shares a cluster.
    if (roundCount > 1) return entry;
    return entry.cluster ?? entry;
  });
  return Array.from(entriesByCluster, ([nameOrEntry, parts]) => {
    if (typeof nameOrEntry === 'string') return combineEntries(nameOrEntry, parts);
    return { ...nameOrEntry, parts };
  });
}

/** Returns the options for running one gate entry. A seed or node count from the user overrides that of the entry. */
export function createGateRunOptions(
  entry: GateEntry,
  options: GateOptions,
): Omit<RunOptions, 'reportProgress'> {
  const { scenario } = entry;
  const defaultSeed = scenario.seed ?? options.seed;
  return {
    ...options,
    scenario,
    nodes: options.nodes ?? entry.nodes ?? null,
    seed: options.isSeedGiven === true ? options.seed : defaultSeed,
    rounds: options.getRoundCount?.(scenario) ?? 1,
    durationMs: null,
  };
}

/** Lists the checkers of all scenarios of a target's gate. */
export function listGateCheckers(target: Target): CompletedGate['checkers'] {
  return [...new Set(target.gate.flatMap(({ scenario }) => listCheckers(target, scenario)))];
}

/** Returns whether a preliminary gate has failed or has been stopped, in which case the real gate should not run. */
export function stopsLaterGate({ verdict }: GateResults): boolean {
  return verdict !== 'pass' && verdict !== 'inconclusive';
}

/** Holds the state of one execution of a gate. */
class GateRunner {
  readonly #options: GateOptions;
  readonly #dependencies: GateDependencies;
  readonly #startedAt = new Date().toISOString();
  readonly #startMonotonicMs = performance.now();
  readonly #gateId: string;
  readonly #directory: string;
  readonly #attempts: GateAttempt[] = [];
  /** The names of the unsupported scenarios that do not prevent the gate from passing. */
  readonly #allowedSkips: string[] = [];
  /** The entries that have run or were skipped as unsupported. */
  readonly #attemptedEntries = new Set<GateEntry>();
  /** Whether the container engine has stopped responding. */
  #isEngineLost = false;

  constructor(options: GateOptions, dependencies: GateDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#gateId = `${options.target.name}-${createRunId()}`;
    this.#directory = makeRunDirectory(options.resultsDirectory, this.#gateId);
  }

  async run(): Promise<CompletedGate> {
    const plannedRuns = planGateRuns(this.#options);
    this.#dependencies.observer?.onGateStarted(this.#directory, plannedRuns);
    await this.#runAll(plannedRuns);

    const results = await this.#createResults();
    writeJson(this.#directory, RUN_FILES.results, results);

    const { target } = this.#options;
    return {
      results,
      attempts: this.#attempts,
      plannedCount: plannedRuns.flatMap(({ parts }) => parts).length,
      target,
      checkers: listGateCheckers(target),
      directory: this.#directory,
    };
  }

  async #runAll(plannedRuns: readonly PlannedRun[]): Promise<void> {
    const { target, backend, signal } = this.#options;
    for (const [index, plannedRun] of plannedRuns.entries()) {
      if (signal.aborted) return;

      try {
        const shouldContinue = await this.#runWithFollowUps(plannedRun, plannedRuns.slice(index + 1));
        if (!shouldContinue) return;
      } catch (error) {
        // If the container engine has disappeared, the error is swallowed, so that the results of earlier runs are
        // still reported.
        if (this.#attempts.length === 0) throw error;
        const environment = await target.describeEnvironment(backend);
        this.#isEngineLost = hasLostEngine({ backend, environment });
        if (this.#isEngineLost) return;
        throw error;
      }
    }
  }

  /**
   * Performs a planned run, repeats it if it is inconclusive, and replays its first failed chapter.
   *
   * @returns whether the gate should continue with the later runs
   */
  async #runWithFollowUps(plannedRun: PlannedRun, laterRuns: readonly PlannedRun[]): Promise<boolean> {
    const { signal, failFast } = this.#options;

    let attempt = await this.#runOnce({ run: plannedRun, laterRuns, reason: 'planned' });
    if (attempt.verdict === 'inconclusive' && !signal.aborted) {
      this.#attempts.push({ ...attempt, isRepeated: true });
      attempt = await this.#runOnce({ run: plannedRun, laterRuns, reason: 'repeat' });
    }
    this.#attempts.push(attempt);
    this.#recordAttemptedEntries(plannedRun, attempt.results);

    this.#isEngineLost = hasLostEngine(attempt.results);
    if (this.#isEngineLost) return false;

    const skippedScenarios = listRunScenarios(attempt.results).filter(({ isSkipped }) => isSkipped);
    const skippedNames = skippedScenarios.map(({ name }) => name);
    const areSkipsAllowed = skippedNames.every((name) => this.#maySkip(name));
    this.#allowedSkips.push(...skippedNames.filter((name) => this.#maySkip(name)));

    const replayRun = planReplay(plannedRun, attempt.results);
    if (replayRun !== null && !signal.aborted && failFast !== true) {
      const replay = await this.#runOnce({ run: replayRun, laterRuns, reason: 'replay' });
      this.#attempts.push({ ...replay, isReplay: true });
    }

    const hasPassed = areSkipsAllowed && ['pass', 'unsupported'].includes(attempt.verdict);
    return hasPassed || failFast !== true;
  }

  async #runOnce(start: RunStart): Promise<GateAttempt> {
    const { run, observer } = this.#dependencies;
    // `breaks` names the checkers that are expected to fail in this scenario.
    const knownFailures = start.run.breaks ?? [];

    observer?.onRunStarted(start);
    const completedRun = await run({
      ...createGateRunOptions(start.run, this.#options),
      resultsDirectory: this.#directory,
      reportProgress: (line) => observer?.onProgress(line),
      onOperation: (op) => observer?.onOperationAdded(op),
    });

    const { verdict, reasons } = applyKnownFailures(knownFailures, completedRun.results);
    const attempt: GateAttempt = { ...completedRun, verdict, reasons, knownFailures, isRepeated: false };
    observer?.onRunEnded(attempt);
    return attempt;
  }

  /** A run that ends early does not reach all its chapters, so only the chapters in its results count as attempted. */
  #recordAttemptedEntries(plannedRun: PlannedRun, results: RunResults): void {
    const reportedNames = listRunScenarios(results).map(({ name }) => name);
    for (const entry of plannedRun.parts) {
      // A run without chapters uses the scenario of its only entry.
      const isWholeRun = entry.scenario === plannedRun.scenario;
      if (isWholeRun || reportedNames.includes(entry.scenario.name)) this.#attemptedEntries.add(entry);
    }
  }

  /** In CI, a skip must be allowed explicitly, because nobody reads the output of a job that has passed. */
  #maySkip(scenarioName: string): boolean {
    const { allowSkip = [] } = this.#options;
    const isCi = (process.env['CI'] ?? '') !== '';
    return !isCi || allowSkip.includes(scenarioName);
  }

  async #createResults(): Promise<GateResults> {
    const { target, backend, scope = 'full', seed, shard } = this.#options;
    const runs = this.#attempts.map(summarizeAttempt);
    const nodeCounts = this.#attempts.map(({ results }) => results.nodes.length);
    const entriesNotRun = listGateEntries(target, backend).filter(
      (entry) => !this.#attemptedEntries.has(entry),
    );

    return {
      version: GATE_FORMAT_VERSION,
      gateId: this.#gateId,
      target: target.name,
      scope,
      ...(shard === undefined ? {} : { shard }),
      backend,
      nodes: Math.max(0, ...nodeCounts),
      seed,
      startedAt: this.#startedAt,
      tookMs: Math.round(performance.now() - this.#startMonotonicMs),
      verdict: this.#computeVerdict(runs),
      ...(this.#isEngineLost
        ? {
            error:
              'the container engine stopped responding, so the remaining scenarios were not run. ' +
              'Check the engine with `docker info`, then run the gate again',
          }
        : {}),
      runs,
      allowedSkips: this.#allowedSkips,
      notRun: entriesNotRun.map(({ scenario }) => scenario.name),
      environment: await this.#describeEnvironment(),
    };
  }

  #computeVerdict(runs: GateResults['runs']): Verdict {
    const { signal } = this.#options;
    if (isInterrupted(signal)) return 'interrupted';
    if (signal.aborted || this.#isEngineLost) return 'error';
    return computeGateVerdict({ runs, allowedSkips: this.#allowedSkips });
  }

  /** A container engine that has disappeared cannot be described, so the description from the first run is used. */
  async #describeEnvironment(): Promise<Environment> {
    const { target, backend } = this.#options;
    const [firstAttempt] = this.#attempts;
    if (this.#isEngineLost && firstAttempt !== undefined) return firstAttempt.results.environment;
    return await target.describeEnvironment(backend);
  }
}

/** Plans a run of the first failed chapter alone. Returns null if no chapter failed, or if the run had only one. */
function planReplay(plannedRun: PlannedRun, results: RunResults): PlannedRun | null {
  if (listRunScenarios(results).length <= 1) return null;

  const [failedChapterName] = listFailedChapters(results);
  const failedEntries = plannedRun.parts.filter(({ scenario }) => scenario.name === failedChapterName);
  if (failedEntries.length === 0) return null;
  return combineEntries(`${failedChapterName}${REPLAY_SUFFIX}`, failedEntries);
}

/** Plans one run with this name, in which each of the entries is a chapter. */
function combineEntries(name: string, entries: readonly GateEntry[]): PlannedRun {
  const scenarios = entries.map(({ scenario }) => scenario);
  return { scenario: combineAsChapters(name, scenarios), nodes: entries[0]?.nodes ?? null, parts: entries };
}

/** Returns the entry for one attempt in the gate's results.json. */
function summarizeAttempt(attempt: GateAttempt): GateResults['runs'][number] {
  const summary = summarizeRunForGate(attempt.results, path.basename(attempt.directory));
  if (attempt.knownFailures.length > 0)
    summary.known = { breaks: attempt.knownFailures, verdict: attempt.verdict };
  if (attempt.isRepeated) summary.isRepeated = true;
  return summary;
}
