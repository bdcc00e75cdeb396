/**
 * Measures the lab's mutation score: runs each mutant, on processes, in the scenario that must catch it. The same
 * scenarios run first without sabotage, because otherwise a lab that fails everything would score best.
 */
import { fileURLToPath } from 'node:url';
import type { Verdict } from '../kernel/verdict.ts';
import { makeRunDirectory, newRunId, writeJson, FILES } from '../runner/run-directory.ts';
import { run } from '../runner/run.ts';
import { SCENARIOS } from '../lattice/scenarios/index.ts';
import { lattice } from '../lattice/target.ts';
import { MUTANT_VARIABLE } from './mutants.ts';
import type { Mutant } from './mutants.ts';
import type { Run } from '../reports/results.ts';

export interface HuntOptions {
  readonly mutants: readonly Mutant[];
  readonly nodes: number;
  readonly seed: number;
  readonly resultsIn: string;
  readonly signal: AbortSignal;
  readonly progress: (line: string) => void;
  readonly ended: (outcome: Outcome) => void;
}

export interface Outcome {
  /** null: no sabotage, the control */
  readonly mutant: string | null;
  readonly scenario: string;
  /** for a mutant: one of its listed checkers caught it; for the control: no claim broke */
  readonly isRight: boolean;
  /** which checkers failed, by name */
  readonly failed: readonly string[];
  readonly verdict: Verdict;
  /** the first reason of the verdict, '' where it passed */
  readonly reason: string;
  readonly tookMs: number;
}

export interface Hunt {
  readonly outcomes: readonly Outcome[];
  /** how many mutants have no outcome, because the hunt was interrupted */
  readonly untried: number;
  readonly directory: string;
}

const MAIN = fileURLToPath(new URL('node.ts', import.meta.url));

export async function hunt(options: HuntOptions): Promise<Hunt> {
  const directory = makeRunDirectory(options.resultsIn, `mutants-${newRunId()}`);
  const scenarios = [...new Set(options.mutants.map(({ scenario }) => scenario))];
  const outcomes: Outcome[] = [];
  const take = (outcome: Outcome): void => {
    // An interrupted run says nothing about its mutant.
    if (outcome.verdict === 'interrupted') return;
    outcomes.push(outcome);
    options.ended(outcome);
    writeJson(directory, FILES.results, { outcomes });
  };
  for (const scenario of scenarios) {
    if (options.signal.aborted) break;
    options.progress(`without sabotage: ${scenario}`);
    const { results } = await play(options, directory, scenario, null);
    const outcome = told(results);
    // A busy machine can leave a budget undecided. Here it only matters that no claim broke.
    const isSound =
      results.verdict === 'pass' || (results.verdict === 'inconclusive' && outcome.failed.length === 0);
    take({ ...outcome, mutant: null, isRight: isSound });
  }
  for (const mutant of options.mutants) {
    if (options.signal.aborted) break;
    options.progress(`${mutant.name}: ${mutant.scenario}`);
    const { results } = await play(options, directory, mutant.scenario, mutant);
    const outcome = told(results);
    const isCaught =
      results.verdict === 'fail' && outcome.failed.some((name) => mutant.caughtBy.includes(name));
    take({ ...outcome, mutant: mutant.name, isRight: isCaught });
  }
  const untried = options.mutants.length - outcomes.filter(({ mutant }) => mutant !== null).length;
  return { outcomes, untried, directory };
}

async function play(
  { nodes, seed, signal, progress }: HuntOptions,
  resultsIn: string,
  name: string,
  mutant: Mutant | null,
): Promise<Run> {
  const scenario = SCENARIOS.get(name);
  if (scenario === undefined) throw new RangeError(`there is no scenario ${name}`);
  const what = mutant === null ? name : mutant.name;
  return run({
    target: lattice(mutant === null ? {} : { main: MAIN, env: { [MUTANT_VARIABLE]: mutant.name } }),
    scenario,
    backend: 'processes',
    nodes,
    rounds: 1,
    durationMs: null,
    seed,
    resultsIn,
    signal,
    progress: (line) => progress(`${what}: ${line}`),
  });
}

function told({
  scenario,
  checks,
  verdict,
  reasons,
  tookMs,
}: Run['results']): Omit<Outcome, 'mutant' | 'isRight'> {
  const failed = checks.filter((check) => check.verdict === 'fail').map(({ checker }) => checker);
  return { scenario, failed, verdict, reason: reasons[0] ?? '', tookMs };
}
