/**
 * The gate of a target: all its experiments, each on a new copy of the project. An experiment may be known to break a
 * claim. Then it passes only if the lab shows exactly that, so the known weaknesses of a system also test the lab.
 */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { english } from '../kernel/messages/message.ts';
import type { Verdict } from '../kernel/verdict.ts';
import { renderJunit } from '../reports/junit.ts';
import { GATE_VERSION, toldByGate, type Run } from '../reports/results.ts';
import type { GateResults } from '../reports/results.ts';
import { table } from '../reports/text.ts';
import { describeEnvironment } from '../runner/environment.ts';
import { FILES, makeRunDirectory, newRunId, writeJson } from '../runner/run-directory.ts';
import { unprovenOf, worstOf } from '../runner/verdict.ts';
import type { Experiment } from './experiment.ts';
import { runExperiment } from './run.ts';
import type { ExperimentOptions } from './run.ts';

export interface Tried {
  readonly run: Run;
  readonly breaks: readonly string[];
  /** pass: the result was the expected one */
  readonly verdict: Verdict;
  /** why it did not pass */
  readonly reason: string;
}

export interface TargetGate {
  readonly tried: readonly Tried[];
  readonly verdict: Verdict;
  readonly directory: string;
}

export interface SeedChoice {
  readonly seed: number;
  /** it comes from --seed; default false */
  readonly isSeedGiven?: boolean;
}

export async function runTargetGate(
  options: Omit<ExperimentOptions, 'experiment'> & SeedChoice,
): Promise<TargetGate> {
  const { target, signal, progress } = options;
  const startedAt = new Date().toISOString();
  const directory = makeRunDirectory(options.resultsIn, `${target.name}-${newRunId()}`);
  const tried: Tried[] = [];
  for (const { experiment, nodes, breaks } of target.gate) {
    if (signal.aborted) break;
    const run = await runExperiment({
      ...options,
      experiment,
      nodes: options.nodes ?? nodes,
      seed: seedOf(experiment, options),
      resultsIn: directory,
      progress: (line) => progress(`${experiment.name}: ${line}`),
    });
    tried.push({ run, breaks, ...comparedWith(breaks, run) });
  }
  writeFileSync(path.join(directory, FILES.junit), renderJunit(tried.map(asKnown)));
  const verdict = signal.aborted ? 'interrupted' : worstOf(tried.map((one) => one.verdict));
  const gate = { tried, verdict, directory };
  const about = { target: target.name, seed: options.seed, startedAt };
  writeJson(
    directory,
    FILES.results,
    resultsOf(gate, { ...about, environment: await describeEnvironment(true, []) }),
  );
  return gate;
}

/** --seed comes first, then the experiment's own seed, then the random one. */
export function seedOf(
  experiment: Pick<Experiment, 'seed'>,
  { seed, isSeedGiven = false }: SeedChoice,
): number {
  return isSeedGiven ? seed : (experiment.seed ?? seed);
}

/** The gate's results.json, which lets `pack` and `verify` handle the gate as a whole. */
export function resultsOf(
  { tried, verdict, directory }: TargetGate,
  about: Pick<GateResults, 'target' | 'seed' | 'startedAt' | 'environment'>,
): GateResults {
  return {
    version: GATE_VERSION,
    gateId: path.basename(directory),
    ...about,
    backend: 'containers',
    nodes: Math.max(0, ...tried.map(({ run }) => run.results.nodes.length)),
    tookMs: tried.reduce((sum, { run }) => sum + run.results.tookMs, 0),
    verdict,
    runs: tried.map(({ run, ...one }) => ({
      ...toldByGate(run.results, path.basename(run.directory)),
      known: { breaks: one.breaks, verdict: one.verdict },
    })),
  };
}

/** @param breaks the claims that are known to break */
export function comparedWith(
  breaks: readonly string[],
  { results, proofs }: Pick<Run, 'results' | 'proofs'>,
): Pick<Tried, 'verdict' | 'reason'> {
  const { verdict, checks, reasons } = results;
  // The user listed every experiment of the gate, so one that cannot run here must not pass.
  if (verdict === 'unsupported') return { verdict: 'inconclusive', reason: reasons[0] ?? '' };
  if (verdict !== 'pass' && verdict !== 'fail') return { verdict, reason: reasons[0] ?? '' };
  const broken = checks.find((check) => check.verdict === 'fail' && !breaks.includes(check.checker));
  if (broken !== undefined)
    return { verdict: 'fail', reason: `${broken.checker}: ${broken.violations[0]?.text ?? broken.detail}` };
  if (results.troubles.length > 0) return { verdict: 'inconclusive', reason: results.troubles[0] ?? '' };
  const open = checks.find((check) => check.verdict === 'unknown');
  if (open !== undefined) return { verdict: 'inconclusive', reason: `${open.checker}: ${open.detail}` };
  // The first measurement is the longest outage, and each fault adds its recovery.
  const [unproven] = unprovenOf({ proofs, strikes: results.measurements.slice(1).length });
  if (unproven !== undefined) return { verdict: 'inconclusive', reason: english(unproven) };
  const held = checks.find((check) => check.verdict === 'pass' && breaks.includes(check.checker));
  if (held !== undefined) return { verdict: 'fail', reason: `${held.checker} held, but is known to break` };
  return { verdict: 'pass', reason: '' };
}

export function renderTargetGate({ tried, verdict, directory }: TargetGate): string {
  const rows = tried.map(({ run: { results }, ...one }) => [
    results.scenario,
    one.verdict.toUpperCase(),
    `${(results.tookMs / 1000).toFixed(1)} s`,
    String(results.writes.ok),
    one.verdict === 'pass' && one.breaks.length > 0
      ? `breaks ${one.breaks.join(', ')}, as known`
      : (one.reason.split('\n')[0] ?? ''),
  ]);
  const head = ['experiment', 'verdict', 'took', 'acknowledged', ''];
  return ['', ...table(head, rows), `reports: ${directory}`, `verdict: ${verdict.toUpperCase()}`].join('\n');
}

/** For CI, inverts the check of each claim that is known to break: the test passes if the claim broke. */
function asKnown({ run, breaks, verdict }: Tried): Run {
  const OTHER = { pass: 'fail', fail: 'pass', unknown: 'unknown' } as const;
  const checks = run.results.checks.map((check) =>
    breaks.includes(check.checker)
      ? { ...check, claim: `known to break: ${check.claim}`, verdict: OTHER[check.verdict] }
      : check,
  );
  return { ...run, results: { ...run.results, checks, verdict } };
}
