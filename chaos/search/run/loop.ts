/**
 * The loop of both searches. It starts the runs that the open findings need, fills the other jobs with the work of a
 * plan, and appends each result to the record. It decides nothing about the results.
 */
import type { PointKind } from '../../core/variants.ts';
import { computeGraceMs } from '../confirm/control.ts';
import type { SearchRules } from '../confirm/examination.ts';
import { isOpen, listFindings } from '../confirm/findings.ts';
import type { Finding } from '../confirm/findings.ts';
import { listSymptoms } from '../record.ts';
import type { Attempt, PlannedRun, RecordEntry, SearchRecord } from '../record.ts';
import { formatFindingHeadline, formatSighting } from '../report/finding-text.ts';
import { haveCommonTrial, listInjectedTrials, toKeySet } from '../trial-lists.ts';
import { getPoint } from '../trial.ts';
import type { Trial } from '../trial.ts';
import type { TrialExecutor } from './trial-run.ts';

/** A run, or other work that occupies a project and stands for the given trials. */
export type Work = { readonly isLong: boolean } & (
  | PlannedRun
  | { readonly trials: readonly Trial[]; readonly perform: () => Promise<readonly RecordEntry[]> }
);
export type RunningWork = Work & { readonly startedAtMs: number };

/** Decides what a search tries. */
export interface SearchPlan {
  /** Returns the most promising work, or null if there is none at the moment. */
  takeNext(runningWork: readonly RunningWork[]): Work | null;
  needsEmptyProject(trial: Trial): boolean;
  /** Whether the search examines one finding at a time, and ends with the first new bug. */
  readonly stopsAtFinding: boolean;
  /** Returns false for a new bug after which such a search goes on. */
  isFinal?(finding: Finding): boolean;
  /** Returns whether a finding is examined only when the plan has no more work. */
  isDeferred?(finding: Finding): boolean;
}

export interface SearchLoopOptions {
  readonly runTrials: TrialExecutor;
  /** Makes all runs reject that are in progress or waiting. */
  readonly cancelRuns: () => void;
  readonly getElapsedMs: () => number;
  readonly reportProgress: (line: string) => void;
}

/** A search gives up after this many runs in a row that have decided nothing. */
const MAX_CONSECUTIVE_PROBLEMS = 12;
const MAX_NAMED_TRIALS = 3;
const RESTARTING_KINDS: readonly PointKind[] = ['service', 'syscall', 'start-up'];

/** Returns the latest problem if the runs at the end of these attempts keep ending without a result. */
export function findPersistentProblem(attempts: readonly Attempt[]): string | null {
  const latestRuns = attempts
    .filter(({ purpose, trials }) => purpose === 'search' && trials.length > 0)
    .slice(-MAX_CONSECUTIVE_PROBLEMS);
  const problems = latestRuns.flatMap(({ problem }) => problem ?? []);
  return problems[MAX_CONSECUTIVE_PROBLEMS - 1] ?? null;
}

export class SearchLoop {
  readonly #record: SearchRecord;
  readonly #rules: SearchRules;
  readonly #options: SearchLoopOptions;
  /** What had ended before the search was resumed does not stop it again. */
  readonly #earlierAttemptCount: number;
  readonly #earlierFindingIds: ReadonlySet<string>;
  readonly #controllersByWork = new Map<RunningWork, AbortController>();
  #findings: readonly Finding[];
  #change = Promise.withResolvers<void>();
  #isStopped = false;
  readonly #errors: unknown[] = [];

  constructor(record: SearchRecord, rules: SearchRules, options: SearchLoopOptions) {
    this.#record = record;
    this.#rules = rules;
    this.#options = options;
    this.#earlierAttemptCount = record.attempts.length;
    this.#findings = listFindings(record.attempts, rules);
    this.#earlierFindingIds = new Set(
      this.#findings.filter((finding) => !isOpen(finding)).map(({ id }) => id),
    );
  }

  get findings(): readonly Finding[] {
    return this.#findings;
  }

  get runningWork(): readonly RunningWork[] {
    return [...this.#controllersByWork.keys()];
  }

  /**
   * Works until the plan and the findings need no further run.
   *
   * @throws The first error with which a run has rejected, once all other runs have ended.
   */
  async run(plan: SearchPlan): Promise<void> {
    const endsSearch = (finding: Finding): boolean =>
      finding.status === 'new' &&
      !isOpen(finding) &&
      !this.#earlierFindingIds.has(finding.id) &&
      (plan.isFinal?.(finding) ?? true);

    for (;;) {
      if (plan.stopsAtFinding && this.#findings.some(endsSearch)) this.#stop();
      if (!this.#isStopped) this.#startWork(plan);
      if (this.#controllersByWork.size === 0) break;
      await this.#change.promise;
    }
    if (this.#errors.length > 0) throw this.#errors[0];
  }

  /** Appends an entry to the record, and reports what it has changed about the findings. */
  append(entry: RecordEntry): void {
    const { catalogue } = this.#rules;
    const earlierFindings = new Map(this.#findings.map((finding) => [finding.id, finding]));
    this.#record.append(entry);
    this.#findings = listFindings(this.#record.attempts, this.#rules);

    for (const finding of this.#findings) {
      const earlier = earlierFindings.get(finding.id);
      if (earlier === undefined)
        this.#options.reportProgress(`found, and not confirmed yet: ${formatSighting(finding, catalogue)}`);
      else if (earlier.cause === null && finding.cause !== null)
        this.#options.reportProgress(`reproduced: ${formatFindingHeadline(finding, catalogue)}`);
    }
    this.#wake();
  }

  #wake(): void {
    this.#change.resolve();
    this.#change = Promise.withResolvers();
  }

  get #falseAlarmCount(): number {
    return this.#findings.reduce((count, finding) => count + finding.falseAlarmCount, 0);
  }

  /** The search's own copies may be what overloads the machine, so each false alarm halves their number. */
  get #jobs(): number {
    return Math.ceil(this.#rules.jobs / 2 ** Math.min(this.#falseAlarmCount, this.#rules.jobs));
  }

  #startWork(plan: SearchPlan): void {
    const { categories } = this.#rules;
    const openFindings = this.#findings
      .filter(isOpen)
      .toSorted((a, b) => categories.compare(a.evidence.checker, b.evidence.checker));
    const urgentFindings = openFindings.filter((finding) => plan.isDeferred?.(finding) !== true);
    this.#startConfirmations(urgentFindings, plan);

    // If its suspects have passed, a trial that has not run yet may well cause the same failure more reliably.
    const isPromising = ({ status, haveSuspectsPassed }: Finding): boolean =>
      status !== 'accepted' && !haveSuspectsPassed;
    if (plan.stopsAtFinding && urgentFindings.some(isPromising)) {
      // The search will probably end with this finding, so its runs do not wait for the long trials.
      for (const [work, controller] of this.#controllersByWork) if (work.isLong) controller.abort();
      return;
    }

    const hasGivenUp = findPersistentProblem(this.#record.attempts.slice(this.#earlierAttemptCount)) !== null;
    while (!hasGivenUp && this.#controllersByWork.size < this.#jobs) {
      const work = plan.takeNext(this.runningWork);
      if (work === null) break;
      this.#start(work);
    }
    if (this.#controllersByWork.size === 0) this.#startConfirmations(openFindings, plan);
  }

  #startConfirmations(findings: readonly Finding[], plan: SearchPlan): void {
    for (const { nextRuns } of plan.stopsAtFinding ? findings.slice(0, 1) : findings) {
      const confirmations = this.runningWork.filter((work) => 'purpose' in work && work.purpose !== 'search');
      if (confirmations.length >= this.#jobs) return;

      // The runs in progress may already be those that the finding needs, or may change which ones it needs.
      const runningTrials = confirmations.flatMap(({ trials }) => trials);
      if (nextRuns.some(({ trials }) => haveCommonTrial(trials, runningTrials))) continue;

      // The pool queues what exceeds its own size, but knows nothing of a smaller number of jobs.
      const runCount = this.#jobs < this.#rules.jobs ? this.#jobs - confirmations.length : nextRuns.length;
      for (const run of nextRuns.slice(0, runCount)) {
        const project = run.trials.some((trial) => plan.needsEmptyProject(trial)) ? 'empty' : run.project;
        this.#start({ ...run, project, isLong: false });
      }
    }
  }

  #start(work: Work): void {
    const runningWork = { ...work, startedAtMs: this.#options.getElapsedMs() };
    const controller = new AbortController();
    this.#controllersByWork.set(runningWork, controller);

    const pendingEntries = this.#perform(work, controller.signal);
    const finish = async (): Promise<void> => {
      try {
        const entries = await pendingEntries;
        for (const entry of entries) this.append(entry);
      } catch (error) {
        // The rejections that follow a cancellation are its intended effect.
        if (controller.signal.aborted || this.#isStopped) return;
        this.#errors.push(error);
        this.#stop();
      } finally {
        this.#controllersByWork.delete(runningWork);
        this.#wake();
      }
    };
    void finish();
  }

  async #perform(work: Work, signal: AbortSignal): Promise<readonly RecordEntry[]> {
    return 'perform' in work ? await work.perform() : [await this.#runTrials(work, signal)];
  }

  async #runTrials({ purpose, trials, seed, project }: PlannedRun, signal: AbortSignal): Promise<Attempt> {
    const { runTrials, getElapsedMs } = this.#options;
    const isConfirmation = purpose !== 'search';
    // Longer limits delay each real failure, so the search gets them only after the machine has caused a false one.
    // But a service that must start again is as slow as the starts of new projects have been.
    const mayRestart = trials.some((trial) => RESTARTING_KINDS.includes(getPoint(trial).kind));
    const needsGrace = isConfirmation || mayRestart || this.#falseAlarmCount > 0;
    const graceMs = needsGrace ? computeGraceMs(this.#record.attempts, this.#rules.recordedPace) : 0;

    const startedAtMs = getElapsedMs();
    const request = { trials, seed, project, isConfirmation, graceMs, signal };
    const { queuedMs = 0, ...result } = await runTrials(request);
    const endedAtMs = getElapsedMs();

    const hasResult = result.failure !== null || result.trialResults.length > 0;
    const problem = result.problem ?? (hasResult ? null : 'the run ended before its first fault');
    const times = { endedAtMs, durationMs: endedAtMs - startedAtMs - queuedMs };
    const attempt: Attempt = {
      type: 'attempt',
      purpose,
      trials,
      seed,
      project,
      graceMs,
      ...times,
      ...result,
      problem,
    };
    if (isConfirmation || problem !== null) this.#options.reportProgress(this.#describeAttempt(attempt));
    return attempt;
  }

  #describeAttempt(attempt: Attempt): string {
    const { purpose, trials, failure, problem } = attempt;
    const prefix = purpose === 'search' ? '' : 'on a new project, ';
    // Naming one of many faults would seem to blame it.
    const { size: distinctCount } = toKeySet(trials);
    const description =
      distinctCount > MAX_NAMED_TRIALS
        ? `${distinctCount} different faults are injected`
        : this.#rules.catalogue.describeTrials(trials);
    if (problem !== null) return `${prefix}nothing could be decided when ${description}: ${problem}`;
    const checkers = new Set(listSymptoms(attempt).map(({ checker }) => checker));
    if (failure !== null) return `${prefix}${[...checkers].join(' and ')} failed when ${description}`;

    const injectedCount = listInjectedTrials(attempt).length;
    const countText =
      injectedCount < trials.length ? `, but only ${injectedCount} of these faults had an effect` : '';
    return `${prefix}all checks pass when ${description}${countText}`;
  }

  #stop(): void {
    this.#isStopped = true;
    this.#options.cancelRuns();
  }
}
