/**
 * Measures the lab's mutation score: builds each mutant, and plays the scenario that must catch it. The same scenarios
 * run first on the sound node, because otherwise a lab that fails everything would score best.
 */
import type { Backend } from '../core/cluster.ts';
import { errorMessage } from '../core/util/error-message.ts';
import type { Verdict } from '../core/verdict.ts';
import { GATE } from '../lattice/scenarios/index.ts';
import { lattice, type Build } from '../lattice/target.ts';
import { makeRunDirectory, newRunId, writeJson, FILES } from '../core/run/run-directory.ts';
import { runAndReport } from '../report/write.ts';
import type { Scenario } from '../core/scenario/scenario.ts';
import { withCheckout } from './checkout.ts';
import type { Mutant } from './mutants.ts';

/** Without a scenario, the gate plays until one catches it. Without a checker, any failure but a timeout counts. */
export type Hunted = Pick<Mutant, 'name'> & Partial<Mutant>;

export interface HuntOptions {
  readonly mutants: readonly Hunted[];
  /** for mutants that name none */
  readonly backend: Backend;
  readonly hasControls: boolean;
  /** null: the default */
  readonly nodes: number | null;
  readonly seed: number;
  readonly resultsIn: string;
  readonly signal: AbortSignal;
  readonly progress: (line: string) => void;
  readonly ended: (outcome: Outcome) => void;
}

export interface Outcome {
  /** null: the sound node, as a control */
  readonly mutant: string | null;
  readonly scenario: string;
  /** a mutant was caught, or the control passed */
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

export async function hunt(given: HuntOptions): Promise<Hunt> {
  const directory = makeRunDirectory(given.resultsIn, `mutants-${newRunId()}`);
  const options = { ...given, resultsIn: directory };
  const { mutants, signal } = options;
  const outcomes: Outcome[] = [];
  // A patch that does not apply, or a missing engine, must not keep the other mutants from running.
  const attempt = async (
    mutant: string | null,
    scenario: string,
    act: () => Promise<Outcome>,
  ): Promise<void> => {
    if (signal.aborted) return;
    const outcome = await act().catch((error: unknown): Outcome => {
      const reason = errorMessage(error);
      return { mutant, scenario, isRight: false, failed: [], verdict: 'error', reason, tookMs: 0 };
    });
    // An interrupted run says nothing about its mutant.
    if (signal.aborted) return;
    outcomes.push(outcome);
    options.ended(outcome);
    writeJson(directory, FILES.results, { outcomes });
  };
  const backendOf = (mutant: Hunted): Backend => mutant.backend ?? options.backend;
  for (const backend of new Set(options.hasControls ? mutants.map(backendOf) : []))
    for (const scenario of new Set(mutants.filter((one) => backendOf(one) === backend).flatMap(scenariosOf)))
      await attempt(null, scenario.name, () => play({ ...options, backend }, scenario, null, {}));
  for (const mutant of mutants)
    await attempt(mutant.name, mutant.scenario ?? 'gate', () =>
      chase({ ...options, backend: backendOf(mutant) }, mutant),
    );
  const untried = mutants.length - outcomes.filter(({ mutant }) => mutant !== null).length;
  return { outcomes, untried, directory };
}

function scenariosOf({ scenario: name }: Hunted): readonly Scenario[] {
  return GATE.map(({ scenario }) => scenario).filter((scenario) => scenario.name === (name ?? scenario.name));
}

/** @returns the run that caught it; else the first that did not pass, or the last one */
function chase(options: HuntOptions, mutant: Hunted): Promise<Outcome> {
  options.progress(`${mutant.name}: building`);
  return withCheckout(mutant, options.backend, async (build) => {
    const outcomes: Outcome[] = [];
    for (const scenario of scenariosOf(mutant)) {
      const outcome = await play(options, scenario, mutant, build);
      if (outcome.isRight || options.signal.aborted) return outcome;
      outcomes.push(outcome);
    }
    const outcome =
      outcomes.find(({ verdict }) => verdict === 'fail') ??
      outcomes.find(({ verdict }) => verdict !== 'pass') ??
      outcomes.at(-1);
    if (outcome === undefined) throw new RangeError(`the gate has no scenario ${mutant.scenario}`);
    return { ...outcome, tookMs: outcomes.reduce((sum, { tookMs }) => sum + tookMs, 0) };
  });
}

async function play(
  { backend, nodes, seed, resultsIn, signal, progress }: HuntOptions,
  scenario: Scenario,
  mutant: Hunted | null,
  build: Build,
): Promise<Outcome> {
  const { results } = await runAndReport({
    target: lattice(build),
    scenario,
    backend,
    nodes,
    rounds: 1,
    durationMs: null,
    seed,
    resultsIn,
    signal,
    progress: (line) => progress(`${mutant?.name ?? 'control'}, ${scenario.name}: ${line}`),
  });
  const { checks, verdict, reasons, tookMs } = results;
  const failed = checks.filter((check) => check.verdict === 'fail').map(({ checker }) => checker);
  const isRight =
    mutant === null
      ? verdict === 'pass'
      : failed.some((name) => (mutant.caughtBy === undefined ? name !== 'limits' : name === mutant.caughtBy));
  return {
    mutant: mutant?.name ?? null,
    scenario: scenario.name,
    isRight,
    failed,
    verdict,
    reason: reasons[0] ?? '',
    tookMs,
  };
}
