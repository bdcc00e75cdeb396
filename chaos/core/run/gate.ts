/**
 * The gate of a target runs every scenario that must pass, one after the other, each on a new cluster. An inconclusive
 * run is repeated once, and both attempts are reported. A run that has failed is never repeated.
 */
import { appendFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { isInterrupted } from '../util/interrupt.ts';
import type { Attempt, Gate } from '../../report/gate.ts';
import { renderGateReport } from '../../report/html/gate-report.ts';
import { renderGateJunit } from '../../report/junit.ts';
import { Progress } from '../../report/progress.ts';
import { GATE_VERSION, toldByGate } from './results.ts';
import type { GateResults, Run } from './results.ts';
import { renderSummary } from '../../report/summary.ts';
import { renderGate } from '../../report/text.ts';
import type { Translations } from '../../report/translation.ts';
import { describeEnvironment } from '../../backends/docker/environment.ts';
import { FILES, makeRunDirectory, newRunId, writeJson } from './run-directory.ts';
import { comparedWith, verdictOfGate } from './verdict.ts';

export interface GateChoices {
  /** When `CI` is set, only these scenarios may be unsupported. */
  readonly allowSkip?: readonly string[] | undefined;
  /** stop at the first scenario that keeps the gate from passing */
  readonly failFast?: boolean | undefined;
}

export interface GateOptions extends GateChoices, Pick<GateResults, 'target' | 'backend' | 'seed'> {
  readonly entries: readonly Entry[];
  /** the columns of its table: promises, or the names of checkers */
  readonly properties: readonly string[];
  /** scenarios of the whole gate that are not among the entries */
  readonly leftOut?: readonly string[];
  readonly translations?: Translations | undefined;
  readonly resultsIn: string;
  readonly signal: AbortSignal;
}

interface Entry {
  readonly name: string;
  /** checkers that are known to fail */
  readonly breaks?: readonly string[] | undefined;
  readonly run: (place: {
    readonly resultsIn: string;
    readonly progress: (line: string) => void;
  }) => Promise<Run>;
}

/** Shows its progress and its tables, and writes its reports. @throws what a run throws */
export async function runGate(options: GateOptions): Promise<Gate> {
  const { target, entries, allowSkip = [], signal } = options;
  const [startedAt, clock] = [new Date().toISOString(), performance.now()];
  const gateId = `${target ?? 'gate'}-${newRunId()}`;
  const directory = makeRunDirectory(options.resultsIn, gateId);
  const progress = new Progress(process.stdout, process.env);
  const attempts: Attempt[] = [];
  const allowedSkips: string[] = [];
  let done = 0;
  for (const entry of entries) {
    if (signal.aborted) break;
    progress.step(`${(done += 1)}/${entries.length} ${entry.name}`);
    let last = await attempt(entry, directory, progress);
    if (last.verdict === 'inconclusive' && !signal.aborted) {
      attempts.push({ ...last, isRepeated: true });
      progress.step(`${entry.name} was inconclusive: second and last attempt`);
      last = await attempt(entry, directory, progress);
    }
    attempts.push(last);
    // Nobody reads the output of a green CI job.
    const mayBeSkipped = (process.env['CI'] ?? '') === '' || allowSkip.includes(entry.name);
    if (last.verdict === 'unsupported' && mayBeSkipped) allowedSkips.push(last.results.scenario);
    else if (last.verdict !== 'pass' && options.failFast === true) break;
  }
  progress.release();
  const runs = attempts.map(({ results, directory: place, breaks, verdict, isRepeated }) => ({
    ...toldByGate(results, path.basename(place)),
    ...(breaks.length > 0 && { known: { breaks, verdict } }),
    ...(isRepeated && { isRepeated }),
  }));
  const stopped = isInterrupted(signal) ? 'interrupted' : 'error';
  const results: GateResults = {
    version: GATE_VERSION,
    gateId,
    ...(target !== undefined && { target }),
    backend: options.backend,
    nodes: Math.max(0, ...attempts.map((one) => one.results.nodes.length)),
    seed: options.seed,
    startedAt,
    tookMs: Math.round(performance.now() - clock),
    verdict: signal.aborted ? stopped : verdictOfGate({ runs, allowedSkips }),
    runs,
    allowedSkips,
    notRun: [...entries.slice(done).map(({ name }) => name), ...(options.leftOut ?? [])],
    environment: await describeEnvironment(options.backend === 'containers', []),
  };
  return report({ results, attempts, properties: options.properties, directory }, options.translations);
}

async function attempt(
  { name, breaks = [], run }: Entry,
  resultsIn: string,
  progress: Progress,
): Promise<Attempt> {
  const ended = await run({ resultsIn, progress: (line) => progress.step(`${name}: ${line}`) });
  const { verdict, reasons } = comparedWith(breaks, ended.results);
  progress.ended({ ...ended.results, verdict, reasons: reasons });
  return { ...ended, breaks, verdict, reasons, isRepeated: false };
}

function report(gate: Gate, translations?: Translations): Gate {
  writeJson(gate.directory, FILES.results, gate.results);
  writeFileSync(path.join(gate.directory, FILES.junit), renderGateJunit(gate));
  writeFileSync(path.join(gate.directory, FILES.report), renderGateReport(gate, translations));
  process.stdout.write(renderGate(gate));
  const summary = process.env['GITHUB_STEP_SUMMARY'] ?? '';
  if (summary !== '') appendFileSync(summary, renderSummary(gate));
  return gate;
}

export interface SeedChoice {
  readonly seed: number;
  /** it comes from --seed; default false */
  readonly isSeedGiven?: boolean;
}

/** --seed comes first, then the scenario's own seed, then the random one. */
export function seedOf(
  scenario: { readonly seed?: number | undefined },
  { seed, isSeedGiven = false }: SeedChoice,
): number {
  return isSeedGiven ? seed : (scenario.seed ?? seed);
}
