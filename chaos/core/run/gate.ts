/**
 * The gate of a target runs every scenario that must pass, each on a new cluster or as a chapter of a shared one. An
 * inconclusive run is repeated once, and both attempts are reported. A failure stands, but its first chapter is played
 * again on a new cluster: that shows whether it needs the chapters before it.
 */
import path from 'node:path';
import type { Op } from '../history/op.ts';
import { inChapters } from '../scenario/chapters.ts';
import type { Scenario } from '../scenario/scenario.ts';
import { gateOn } from '../target.ts';
import type { GateEntry } from '../target.ts';
import { isInterrupted } from '../util/interrupt.ts';
import { listCheckers } from './judgement.ts';
import { failedChapters, GATE_VERSION, scenariosIn, toldByGate } from './results.ts';
import type { Attempt, Gate, GateResults, GateScope, Run } from './results.ts';
import { FILES, makeRunDirectory, newRunId, writeJson } from './run-directory.ts';
import { hasLostEngine } from './run.ts';
import type { RunOptions } from './run.ts';
import { comparedWith, verdictOfGate } from './verdict.ts';

export interface GateOptions
  extends GateChoices, SeedChoice, Omit<RunOptions, 'scenario' | 'rounds' | 'durationMs' | 'progress'> {
  /** default: full */
  readonly scope?: GateScope;
  /** default: one */
  readonly roundsOf?: (scenario: Scenario) => number;
}

export interface GateChoices {
  /** When `CI` is set, only these scenarios may be unsupported. */
  readonly allowSkip?: readonly string[] | undefined;
  /** only the `index`th of `count` parts of the gate, from 1 */
  readonly shard?: { readonly index: number; readonly count: number } | undefined;
  /** stop at the first scenario that keeps the gate from passing */
  readonly failFast?: boolean | undefined;
}

export interface SeedChoice {
  readonly seed: number;
  /** it comes from --seed; default false */
  readonly isSeedGiven?: boolean;
}

/** One run of a gate. Its parts are its chapters, or else the one entry that has a cluster of its own. */
export interface PlannedRun extends GateEntry {
  readonly parts: readonly GateEntry[];
}

export interface RunStart {
  readonly run: PlannedRun;
  readonly laterRuns: readonly PlannedRun[];
  /** A repeat follows an inconclusive run. A replay runs a failed chapter alone. */
  readonly reason: 'planned' | 'repeat' | 'replay';
}

/** Is notified of what a gate does, in order to show its progress. */
export interface GateObserver {
  gateStarted(directory: string, runs: readonly PlannedRun[]): void;
  runStarted(start: RunStart): void;
  step(line: string): void;
  operationAdded(op: Op): void;
  runEnded(attempt: Attempt): void;
}

interface GateModules {
  readonly run: (options: RunOptions) => Promise<Run>;
  readonly observer?: GateObserver;
}

/** Writes results.json, also if the container engine goes away. @throws what its first run throws */
export async function runGate(options: GateOptions, { run, observer }: GateModules): Promise<Gate> {
  const { target, backend, scope = 'full', allowSkip = [], signal } = options;
  const [startedAt, clock] = [new Date().toISOString(), performance.now()];
  const gateId = `${target.name}-${newRunId()}`;
  const directory = makeRunDirectory(options.resultsIn, gateId);
  const attempts: Attempt[] = [];
  const allowedSkips: string[] = [];
  const attempt = async (start: RunStart): Promise<Attempt> => {
    const { breaks = [] } = start.run;
    observer?.runStarted(start);
    const ended = await run({
      ...runOf(start.run, options),
      resultsIn: directory,
      progress: (line) => observer?.step(line),
      listener: (op) => observer?.operationAdded(op),
    });
    const counted = { ...ended, ...comparedWith(breaks, ended.results), breaks, isRepeated: false };
    observer?.runEnded(counted);
    return counted;
  };
  const entries = runsOf(options);
  observer?.gateStarted(directory, entries);
  const done = new Set<GateEntry>();
  let isCutOff = false;
  for (const [i, entry] of entries.entries()) {
    if (signal.aborted) break;
    const laterRuns = entries.slice(i + 1);
    try {
      let last = await attempt({ run: entry, laterRuns, reason: 'planned' });
      if (last.verdict === 'inconclusive' && !signal.aborted) {
        attempts.push({ ...last, isRepeated: true });
        last = await attempt({ run: entry, laterRuns, reason: 'repeat' });
      }
      attempts.push(last);
      const scenarios = scenariosIn(last.results);
      for (const one of entry.parts)
        if (one.scenario === entry.scenario || scenarios.some((it) => it.name === one.scenario.name))
          done.add(one);
      if ((isCutOff = hasLostEngine(last.results))) break;
      // Nobody reads the output of a green CI job.
      const maySkip = (one: string): boolean => (process.env['CI'] ?? '') === '' || allowSkip.includes(one);
      const skipped = scenarios.flatMap((one) => (one.isSkipped ? one.name : []));
      const isAllowed = skipped.every(maySkip);
      allowedSkips.push(...skipped.filter(maySkip));
      const [failed] = scenarios.length > 1 ? failedChapters(last.results) : [];
      const alone = entry.parts.filter(({ scenario }) => scenario.name === failed);
      if (alone.length > 0 && !signal.aborted && options.failFast !== true) {
        const aloneRun = { ...together(`${failed}-alone`, alone), parts: alone };
        const replay = await attempt({ run: aloneRun, laterRuns, reason: 'replay' });
        attempts.push({ ...replay, isReplay: true });
      }
      const isPassed = isAllowed && ['pass', 'unsupported'].includes(last.verdict);
      if (!isPassed && options.failFast === true) break;
    } catch (error) {
      isCutOff =
        attempts.length > 0 &&
        hasLostEngine({ backend, environment: await target.describeEnvironment(backend) });
      if (isCutOff) break;
      throw error;
    }
  }
  const runs = attempts.map(({ results, directory: place, breaks, verdict, isRepeated }) => ({
    ...toldByGate(results, path.basename(place)),
    ...(breaks.length > 0 && { known: { breaks, verdict } }),
    ...(isRepeated && { isRepeated }),
  }));
  const stopped = isInterrupted(signal) ? 'interrupted' : 'error';
  const results: GateResults = {
    version: GATE_VERSION,
    gateId,
    target: target.name,
    scope,
    backend,
    nodes: Math.max(0, ...attempts.map((one) => one.results.nodes.length)),
    seed: options.seed,
    startedAt,
    tookMs: Math.round(performance.now() - clock),
    verdict: signal.aborted || isCutOff ? stopped : verdictOfGate({ runs, allowedSkips }),
    ...(isCutOff && { error: 'the container engine went away, so the gate stopped' }),
    runs,
    allowedSkips,
    notRun: gateOn(target, backend).flatMap((entry) => (done.has(entry) ? [] : entry.scenario.name)),
    environment:
      (isCutOff && attempts[0]?.results.environment) || (await target.describeEnvironment(backend)),
  };
  writeJson(directory, FILES.results, results);
  const checkers = [...new Set(target.gate.flatMap(({ scenario }) => listCheckers(target, scenario)))];
  const plannedCount = entries.flatMap(({ parts }) => parts).length;
  return { results, attempts, plannedCount, target, checkers, directory };
}

/** The entries that these options choose, with those of one cluster as the `parts` of one. A shard may be empty. */
export function runsOf(
  options: Pick<GateOptions, 'target' | 'backend' | 'scope' | 'shard' | 'roundsOf'>,
): readonly PlannedRun[] {
  const { target, backend, scope, shard: { index, count } = { index: 1, count: 1 }, roundsOf } = options;
  const chosen = gateOn(target, backend).filter((entry) => entry.quick === true || scope !== 'quick');
  // Neighbours stay together, so that a shard needs few clusters.
  const own = chosen.filter((_, i) => Math.floor((i * count) / chosen.length) + 1 === index);
  const clusterOf = (entry: GateEntry): GateEntry | string =>
    (roundsOf?.(entry.scenario) ?? 1) > 1 ? entry : (entry.cluster ?? entry);
  return Array.from(Map.groupBy(own, clusterOf), ([cluster, parts]) => ({
    ...(typeof cluster === 'string' ? together(cluster, parts) : cluster),
    parts,
  }));
}

function together(name: string, entries: readonly GateEntry[]): GateEntry {
  const chapters = entries.map(({ scenario }) => scenario);
  return { scenario: inChapters(name, chapters), nodes: entries[0]?.nodes ?? null };
}

/** The run of an entry. What the user has chosen comes before what the entry says. */
export function runOf(
  { scenario, nodes = null }: GateEntry,
  options: GateOptions,
): Omit<RunOptions, 'progress'> {
  return {
    ...options,
    scenario,
    nodes: options.nodes ?? nodes,
    seed: options.isSeedGiven === true ? options.seed : (scenario.seed ?? options.seed),
    rounds: options.roundsOf?.(scenario) ?? 1,
    durationMs: null,
  };
}
