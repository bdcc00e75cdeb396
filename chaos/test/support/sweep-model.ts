/**
 * Runs the search of a sweep against a model of a project instead of containers. The model keeps its damage until the
 * project is replaced, as a real project does. Its runs take place on a simulated clock.
 */
import { createRecoveryChecker } from '../../compose/timing-checkers.ts';
import { staysUpChecker } from '../../core/stays-up-checker.ts';
import { POINT_KINDS } from '../../core/variants.ts';
import { BUILT_IN_FAULTS } from '../../faults/index.ts';
import { CheckerCategories } from '../../search/checker-categories.ts';
import { Baseline } from '../../search/confirm/baseline.ts';
import { SweepVariants } from '../../search/plan/catalogue.ts';
import type { FaultPoint } from '../../search/plan/points.ts';
import { createSweepSearch } from '../../search/plan/sweep-plan.ts';
import type { SweepPlanOptions } from '../../search/plan/sweep-plan.ts';
import { SearchRecord } from '../../search/record.ts';
import { createSweepSummary } from '../../search/report/summary.ts';
import { formatSweepReport } from '../../search/report/sweep-report.ts';
import type { TrialResult, TrialRunRequest, TrialRunResult } from '../../search/run/trial-run.ts';
import { SWEEP_STATE_VERSION } from '../../search/state.ts';
import type { CleanRunProfile, FailureEvidence, SweepState } from '../../search/state.ts';
import { listDistinctTrials } from '../../search/trial-lists.ts';
import { getMainStep, getTrialKey } from '../../search/trial.ts';
import type { Trial } from '../../search/trial.ts';
import { callClaimsWorkload } from '../../workloads/calls.ts';

export const VARIANTS = new SweepVariants(BUILT_IN_FAULTS);

export const CATEGORIES = new CheckerCategories([
  createRecoveryChecker(null),
  staysUpChecker,
  { name: 'no-repeated-writes', category: 'inference' },
  ...callClaimsWorkload.createCheckers({ 'calls-end': 1 }),
]);

export const CLEAN_RUN_PROFILE: CleanRunProfile = {
  slowestCallMs: 0,
  failureShare: 0,
  startMs: 5_000,
  copyLimit: 1,
  needsNewProjects: false,
  benefitsFromSnapshot: false,
};

/**
 * Decides what a trial does to the modelled project.
 *
 * @param history The keys of the trials since the project's start. The current trial is the last.
 * @returns `passed`, `reveals NAME` for a pass that reveals a point, `not reached`, `undecided` for a run that ends
 *   without a result, `cut short` for a run that skips its further trials, `unnamed assertion`, or the names of the
 *   failing checkers, joined by ` and `.
 */
export type ProjectModel = (history: readonly string[], request: TrialRunRequest) => string;

export interface ModelSweepOptions extends Partial<SweepPlanOptions> {
  /** The record to continue. */
  readonly record?: SearchRecord;
  readonly acceptedPoints?: readonly string[];
  /** The sweep is interrupted once this many runs have ended. */
  readonly maxRuns?: number;
  /** How many times slower than during the recording the machine is. */
  readonly slowdown?: number;
  /** Called at the start of each run, with the estimated time at which the sweep will end. */
  readonly onEstimate?: (nowMs: number, endMs: number) => void;
}

const TRIAL_MS = 1_000;
const RUN_MS = 6_000;

export function createMessagePoint(name: string): FaultPoint {
  return { kind: 'message', name, victim: 'db', aim: {}, traits: ['response', 'complete-response'] };
}

export function createSweepState(points = Array.from('abcde', createMessagePoint)): SweepState {
  const emptyLists = { unrecordedServices: [], callErrors: [], omissions: [], notes: [] };
  return {
    version: SWEEP_STATE_VERSION,
    target: 'shop',
    seed: 1,
    ...emptyLists,
    profile: CLEAN_RUN_PROFILE,
    points,
  };
}

export function createEvidence(checker: string): FailureEvidence {
  return { checker, symptom: checker, subject: null, details: [], report: '' };
}

/** @param resultsByKey The result of each trial that does not pass. */
export function failAt(resultsByKey: Readonly<Record<string, string>>): ProjectModel {
  return (history) => resultsByKey[history.at(-1) ?? ''] ?? 'passed';
}

/** Runs a sweep to its end. By default, it is new, and has the message points `a` to `e`. */
export async function sweepModel(model: ProjectModel, options: ModelSweepOptions = {}) {
  const { state = createSweepState(), record = new SearchRecord(), acceptedPoints = [], jobs = 1 } = options;
  const { baseline = new Baseline(), rotatesTrials = false, memory = null } = options;
  const progressLines: string[] = [];
  const projects = new ModelledProjects(model, {
    ...options,
    onRunStart: (nowMs) => options.onEstimate?.(nowMs, nowMs + plan.estimateRemainingMs(loop.runningWork)),
  });

  const { loop, plan } = createSweepSearch(record, {
    state,
    baseline,
    rotatesTrials,
    memory,
    isSelected: () => true,
    startedServices: state.unrecordedServices,
    variants: VARIANTS,
    categories: CATEGORIES,
    repeats: 5,
    failFast: false,
    jobs,
    activeJobs: jobs,
    budgetMs: Infinity,
    getElapsedMs: () => projects.nowMs,
    runTrials: (request) => projects.runTrials(request),
    prepareSnapshot: async () => undefined,
    recordStartUp: async () => [],
    cancelRuns: () => projects.cancel(),
    reportProgress: (line) => progressLines.push(line),
    ...options,
  });
  await loop.run(plan).catch((error: unknown) => {
    if (error !== INTERRUPTION) throw error;
  });

  const { progress } = plan;
  const conclusion = {
    progress,
    acceptedPoints,
    baseline,
    memory,
    allowsPartial: rotatesTrials || memory !== null,
    claimNames: [],
    selectedKinds: POINT_KINDS,
    isPlaceSelected: () => true,
    shard: { index: 1, count: 1 },
    durationMs: 0,
    isInterrupted: false,
    remarks: [],
    instructionsByFinding: new Map(),
  };
  const report = createSweepSummary(conclusion);
  const text = formatSweepReport(report).join('\n');
  return {
    record,
    progress,
    conclusion,
    report,
    text,
    verdict: report.verdict,
    findings: loop.findings,
    projects,
    progressLines,
  };
}

const INTERRUPTION = new Error('the sweep was interrupted');

type ModelOptions = Pick<ModelSweepOptions, 'maxRuns' | 'slowdown'> & {
  readonly onRunStart: (nowMs: number) => void;
};

class ModelledProjects {
  /** The keys of all trials that have run, in their order. */
  readonly executedKeys: string[] = [];
  readonly requests: (TrialRunRequest & { readonly startedAtMs: number })[] = [];
  startCount = 0;
  maxConcurrentRuns = 0;
  nowMs = 0;
  readonly #model: ProjectModel;
  readonly #options: ModelOptions;
  /** The history of each running project that no run uses. */
  readonly #idleHistories: Trial[][] = [];
  readonly #runs = new Set<{ readonly endsAtMs: number }>();
  #endedCount = 0;
  #isCancelled = false;

  constructor(model: ProjectModel, options: ModelOptions) {
    this.#model = model;
    this.#options = options;
  }

  cancel(): void {
    this.#isCancelled = true;
  }

  async runTrials(request: TrialRunRequest): Promise<TrialRunResult> {
    const { slowdown = 1 } = this.#options;
    const reusedHistory = request.project === 'any' ? this.#idleHistories.pop() : undefined;
    const history = reusedHistory ?? [];
    const startMs = reusedHistory === undefined ? slowdown * CLEAN_RUN_PROFILE.startMs : 0;
    if (reusedHistory === undefined) this.startCount += 1;
    this.#options.onRunStart(this.nowMs);
    this.requests.push({ ...request, startedAtMs: this.nowMs });

    const holdMs = request.trials.reduce((ms, trial) => ms + (VARIANTS.getVariant(trial).holdMs ?? 0), 0);
    await this.#wait(
      startMs + holdMs + slowdown * (RUN_MS + request.trials.length * TRIAL_MS),
      request.signal,
    );

    const result = this.#execute(request, history);
    if (result.failure === null && result.problem === null) this.#idleHistories.push(history);
    const control = startMs === 0 ? undefined : { startMs, slowestCallMs: 0 };
    return { ...result, control, hadEmptyProject: request.project === 'empty' };
  }

  /** The run that ends first advances the clock. */
  async #wait(durationMs: number, signal: AbortSignal | undefined): Promise<void> {
    const run = { endsAtMs: this.nowMs + durationMs };
    this.#runs.add(run);
    this.maxConcurrentRuns = Math.max(this.maxConcurrentRuns, this.#runs.size);
    try {
      do {
        await new Promise(setImmediate);
        signal?.throwIfAborted();
        if (this.#isCancelled || this.#endedCount === this.#options.maxRuns) throw INTERRUPTION;
      } while ([...this.#runs].some((other) => other.endsAtMs < run.endsAtMs));
    } finally {
      this.#runs.delete(run);
    }
    this.nowMs = run.endsAtMs;
    this.#endedCount += 1;
  }

  /** A failure ends its run at once, so that none of the run's trials has passed. */
  #execute(request: TrialRunRequest, history: Trial[]): Omit<TrialRunResult, 'hadEmptyProject'> {
    const trialResults: TrialResult[] = [];

    for (const [index, trial] of request.trials.entries()) {
      history.push(trial);
      this.executedKeys.push(getTrialKey(trial));
      const status = this.#model(history.map(getTrialKey), request);

      if (status === 'cut short') break;
      if (status === 'undecided')
        return { trialResults: [], failure: null, problem: 'a call never succeeded: 401' };
      if (status === 'unnamed assertion') {
        const strayFailure = { checker: 'assertions', text: 'expected 1 to be 2' };
        return { trialResults: [], failure: null, problem: strayFailure.text, strayFailure };
      }
      if (status.startsWith('reveals ')) {
        const point = createMessagePoint(status.slice('reveals '.length));
        const revealedPoints = [{ ...point, traits: [...point.traits, 'error-path' as const] }];
        trialResults.push({ outcome: { status: 'passed' }, callErrors: [], revealedPoints });
        continue;
      }
      if (status === 'passed' || status === 'not reached' || status === 'inapplicable') {
        trialResults.push({
          outcome: { status },
          callErrors: [`use: error of ${getMainStep(trial).variant}`],
        });
        continue;
      }

      const [evidence = createEvidence(status), ...otherEvidence] = status.split(' and ').map(createEvidence);
      const suspects = listDistinctTrials(request.trials.slice(0, index + 1)).toReversed();
      return {
        trialResults: [],
        failure: { evidence, otherEvidence, suspects, history },
        problem: null,
      };
    }
    return { trialResults, failure: null, problem: null };
  }
}
