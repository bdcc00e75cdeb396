/**
 * The gate of a target runs every scenario that must pass, one after the other, each on a new cluster. An inconclusive
 * run is repeated once, and both attempts are reported. A run that has failed is never repeated.
 */
import path from 'node:path';
import type { Scenario } from '../scenario/scenario.ts';
import type { GateEntry } from '../target.ts';
import { isInterrupted } from '../util/interrupt.ts';
import { GATE_VERSION, toldByGate } from './results.ts';
import type { Attempt, Gate, GateResults, Results, Run } from './results.ts';
import { FILES, makeRunDirectory, newRunId, writeJson } from './run-directory.ts';
import { hasLostEngine } from './run.ts';
import type { RunOptions } from './run.ts';
import { comparedWith, verdictOfGate } from './verdict.ts';

export interface GateOptions
  extends GateChoices, SeedChoice, Omit<RunOptions, 'scenario' | 'rounds' | 'durationMs' | 'progress'> {
  /** only the scenarios that every change must pass */
  readonly quick?: boolean;
  /** default: one */
  readonly roundsOf?: (scenario: Scenario) => number;
}

export interface GateChoices {
  /** When `CI` is set, only these scenarios may be unsupported. */
  readonly allowSkip?: readonly string[] | undefined;
  /** stop at the first scenario that keeps the gate from passing */
  readonly failFast?: boolean | undefined;
}

export interface SeedChoice {
  readonly seed: number;
  /** it comes from --seed; default false */
  readonly isSeedGiven?: boolean;
}

interface GateModules {
  readonly run: (options: RunOptions) => Promise<Run>;
  readonly progress: {
    step(line: string): void;
    ended(run: Pick<Results, 'scenario' | 'verdict' | 'tookMs' | 'reasons'>): void;
  };
}

/** Writes results.json, also if the container engine goes away. @throws what its first run throws */
export async function runGate(options: GateOptions, { run, progress }: GateModules): Promise<Gate> {
  const { target, backend, quick, allowSkip = [], signal } = options;
  const [startedAt, clock] = [new Date().toISOString(), performance.now()];
  const gateId = `${target.name ?? 'gate'}-${newRunId()}`;
  const directory = makeRunDirectory(options.resultsIn, gateId);
  const attempts: Attempt[] = [];
  const allowedSkips: string[] = [];
  const attempt = async (entry: GateEntry): Promise<Attempt> => {
    const { scenario, breaks = [] } = entry;
    const step = (line: string): void => progress.step(`${scenario.name}: ${line}`);
    const ended = await run({ ...runOf(entry, options), resultsIn: directory, progress: step });
    const counted = comparedWith(breaks, ended.results);
    progress.ended({ ...ended.results, ...counted });
    return { ...ended, ...counted, breaks, isRepeated: false };
  };
  const entries = target.gate.filter((entry) => entry.quick === true || quick !== true);
  const done: GateEntry[] = [];
  let isCutOff = false;
  for (const entry of entries) {
    if (signal.aborted) break;
    const { name } = entry.scenario;
    progress.step(`${done.length + 1}/${entries.length} ${name}`);
    try {
      let last = await attempt(entry);
      done.push(entry);
      if (last.verdict === 'inconclusive' && !signal.aborted) {
        attempts.push({ ...last, isRepeated: true });
        progress.step(`${name} was inconclusive: second and last attempt`);
        last = await attempt(entry);
      }
      attempts.push(last);
      // Nobody reads the output of a green CI job.
      const mayBeSkipped = (process.env['CI'] ?? '') === '' || allowSkip.includes(name);
      if ((isCutOff = hasLostEngine(last.results))) break;
      if (last.verdict === 'unsupported' && mayBeSkipped) allowedSkips.push(last.results.scenario);
      else if (last.verdict !== 'pass' && options.failFast === true) break;
    } catch (error) {
      isCutOff =
        attempts.length > 0 && hasLostEngine({ backend, environment: await target.environment(backend) });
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
    ...(target.name !== undefined && { target: target.name }),
    backend,
    nodes: Math.max(0, ...attempts.map((one) => one.results.nodes.length)),
    seed: options.seed,
    startedAt,
    tookMs: Math.round(performance.now() - clock),
    verdict: signal.aborted || isCutOff ? stopped : verdictOfGate({ runs, allowedSkips }),
    ...(isCutOff && { error: 'the container engine went away, so the gate stopped' }),
    runs,
    allowedSkips,
    notRun: target.gate.filter((entry) => !done.includes(entry)).map(({ scenario }) => scenario.name),
    environment: (isCutOff && attempts[0]?.results.environment) || (await target.environment(backend)),
  };
  writeJson(directory, FILES.results, results);
  return { results, attempts, target, directory };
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
