/**
 * Decides what a sweep runs next. A trial passes only together with its run, at whose end all checks take place. Trials
 * that disturb single messages are short, so several of them share a run. Any other trial has a run of its own, so that
 * its failure cannot cost the results of other trials.
 */
import { MAX_REPORTED_VIOLATIONS } from '../../core/checker.ts';
import { EFFECT_CLAIMS } from '../../workloads/effects/deviations.ts';
import type { SearchRules } from '../confirm/examination.ts';
import type { Finding } from '../confirm/findings.ts';
import type { PlannedRun, RecordEntry, SearchRecord } from '../record.ts';
import { SearchLoop } from '../run/loop.ts';
import type { RunningWork, SearchLoopOptions, SearchPlan, Work } from '../run/loop.ts';
import { listDistinctTrials, omitTrials } from '../trial-lists.ts';
import { getMainStep, getPoint, getTrialKey, isRace, repeatTrial } from '../trial.ts';
import type { Trial } from '../trial.ts';
import { Estimates, isShareable, MAX_BATCH_SIZE, sum } from './estimates.ts';
import type { SweepMemory } from './memory.ts';
import { orderTrials } from './order.ts';
import { createStartRecording, isStartRecording } from './start-recordings.ts';
import { SweepProgress } from './progress.ts';
import type { SweepScope } from './progress.ts';

export interface SweepPlanOptions
  extends
    SweepScope,
    SearchLoopOptions,
    Pick<SearchRules, 'baseline' | 'categories' | 'repeats' | 'jobs' | 'activeJobs'> {
  /** Whether the sweep stops at its first new finding. */
  readonly failFast: boolean;
  /** If this is set, new and changed points come first, and then the trials that have waited longest. */
  readonly memory: SweepMemory | null;
  /** Whether the seed decides with which trial the sweep begins. */
  readonly rotatesTrials: boolean;
  /** How long the sweep may take. The plan begins only trials that leave time for a confirmation. */
  readonly budgetMs: number;
  /** Lets new projects start from a copy of the volumes, if that works. */
  readonly prepareSnapshot: () => Promise<void>;
  /** Records the first start of a service, and returns the entries for the record. */
  readonly recordStartUp: (serviceName: string) => Promise<readonly RecordEntry[]>;
}

export interface SweepSearch {
  readonly loop: SearchLoop;
  readonly plan: SweepPlan;
}

/** What the record says at one moment. */
interface View {
  readonly entryCount: number;
  readonly progress: SweepProgress;
  readonly estimates: Estimates;
  /** The pending trials in their order, with one that stands for each start that has yet to be recorded. */
  readonly queue: readonly Trial[];
}

/** A run takes several seconds besides its trials, so smaller batches would waste more time than they save. */
const MIN_BATCH_SIZE = 4;
/** A fault that lasts this long mostly waits. Such trials begin early, on up to half of the copies. */
const MIN_WAITING_MS = 30_000;
/** About how long a failing run takes longer than a passing one, because it waits for a time limit. */
const FAILURE_WAIT_MS = 20_000;
/** The time for confirmations is at most this share of the budget, so that a short sweep still runs trials. */
const MAX_RESERVED_SHARE = 0.3;

export function createSweepSearch(record: SearchRecord, options: SweepPlanOptions): SweepSearch {
  const { variants, categories, baseline, repeats, state, jobs, activeJobs } = options;
  const rules = {
    catalogue: variants,
    categories,
    baseline,
    repeats,
    jobs,
    activeJobs,
    recordedPace: state.profile,
    canRepeat: (trial: Trial): boolean => {
      const { point, isLong = false, isPermanent = false } = variants.getVariant(trial);
      return point !== 'start-up' && point !== 'race' && !isLong && !isPermanent;
    },
  };
  const loop = new SearchLoop(record, rules, options);
  return { loop, plan: new SweepPlan(record, () => loop.findings, options) };
}

class SweepPlan implements SearchPlan {
  readonly #record: SearchRecord;
  readonly #options: SweepPlanOptions;
  readonly #listFindings: () => readonly Finding[];
  #view: View | null = null;
  #hasBegun = false;
  #isSnapshotDue: boolean;

  constructor(record: SearchRecord, listFindings: () => readonly Finding[], options: SweepPlanOptions) {
    this.#record = record;
    this.#listFindings = listFindings;
    this.#options = options;
    this.#isSnapshotDue = options.state.profile.benefitsFromSnapshot;
  }

  get progress(): SweepProgress {
    return this.#getView().progress;
  }

  get stopsAtFinding(): boolean {
    return this.#options.failFast;
  }

  /** After a failure that was only chance, a trial that has not run yet may still name the cause. */
  isFinal({ cause }: Finding): boolean {
    return cause !== null;
  }

  /**
   * Once a symptom has a known cause, its further runs teach less than the trials that have not run. So do those of an
   * assertion that has failed beside a check of effects: it has probably seen the same damage, and only by chance.
   */
  isDeferred({ evidence, foundAtMs }: Finding): boolean {
    const getSymptom = ({ headline, checker }: Finding['evidence']): string => headline ?? checker;
    const hasKnownCause = (other: Finding): boolean =>
      other.status === 'new' && other.cause !== null && getSymptom(other.evidence) === getSymptom(evidence);
    const mayExplain = (other: Finding): boolean =>
      evidence.checker === 'assertions' &&
      other.foundAtMs === foundAtMs &&
      EFFECT_CLAIMS.some((name) => name === other.evidence.checker);
    return (
      !this.#options.failFast &&
      this.#listFindings().some((other) => hasKnownCause(other) || mayExplain(other))
    );
  }

  needsEmptyProject(trial: Trial): boolean {
    return this.progress.needsEmptyProject(trial);
  }

  /** Estimates how long the pending trials will take if they all pass. */
  estimateRemainingMs(runningWork: readonly RunningWork[]): number {
    const { estimates, queue } = this.#getView();
    const getCostMs = (trial: Trial): number =>
      isStartRecording(trial) ? estimates.getStartUpMs(trial) : estimates.getCostMs(trial);
    const waitingTrials = omitTrials(
      queue,
      runningWork.flatMap(({ trials }) => trials),
    );

    const runningMs = runningWork.map(({ trials, startedAtMs }) => {
      const [firstTrial] = trials;
      const isRecording = firstTrial !== undefined && isStartRecording(firstTrial);
      const totalMs = isRecording ? getCostMs(firstTrial) : estimates.getRunMs(listDistinctTrials(trials));
      return Math.max(0, startedAtMs + totalMs - this.#options.getElapsedMs());
    });
    const longestMs = waitingTrials.reduce((ms, trial) => Math.max(ms, estimates.getRunMs([trial])), 0);
    const totalMs = sum([...waitingTrials.map(getCostMs), ...runningMs]);
    return Math.max(totalMs / this.#options.activeJobs, longestMs, ...runningMs);
  }

  takeNext(runningWork: readonly RunningWork[]): Work | null {
    const { activeJobs, memory, prepareSnapshot, recordStartUp } = this.#options;
    const trials = omitTrials(
      this.#getView().queue,
      runningWork.flatMap((work) => work.trials),
    ).filter((trial) => this.#hasTimeFor([trial]));
    const [firstTrial] = trials;
    if (firstTrial === undefined) return null;

    // The first trials get the project that is already running. The snapshot takes two starts, so changes come first.
    const isUrgent = memory?.isChanged(firstTrial) === true;
    if (this.#isSnapshotDue && this.#hasBegun && !isUrgent) {
      this.#isSnapshotDue = false;
      return { trials: [], isLong: false, perform: () => prepareSnapshot().then(() => []) };
    }
    this.#hasBegun = true;

    const waitingCount = runningWork.filter((work) => work.isLong).length;
    const waitingLimit = Math.floor(activeJobs / 2);
    const startsLongTrial = !isUrgent && runningWork.length > waitingCount && waitingCount < waitingLimit;
    const trial =
      (startsLongTrial ? trials.find((other) => this.#mostlyWaits(other)) : undefined) ?? firstTrial;

    if (isStartRecording(trial))
      return { trials: [trial], isLong: false, perform: () => recordStartUp(getPoint(trial).victim) };

    const batch = this.#canShareRun(trial) ? this.#fillBatch(trials, activeJobs - waitingLimit) : [trial];
    return {
      purpose: 'search',
      trials: batch.flatMap((own) =>
        repeatTrial(own, this.#options.variants.getVariant(own).repetitions ?? 1),
      ),
      seed: this.#options.state.seed,
      project: this.#chooseProject(trial),
      isLong: this.#mostlyWaits(trial),
    };
  }

  #getView(): View {
    const { entries } = this.#record;
    if (this.#view?.entryCount === entries.length) return this.#view;

    const { variants, state, memory, rotatesTrials } = this.#options;
    const progress = new SweepProgress(this.#options, entries, this.#listFindings());
    const estimates = new Estimates(this.#options, progress.attempts);
    const recordings = progress.unrecordedServices
      .filter((serviceName) => progress.findStartProblem(serviceName) === null)
      .map(createStartRecording);

    // Finished trials keep their places, so that the second trial on a link does not become its first.
    const pendingKeys = new Set([...progress.pendingTrials, ...recordings].map(getTrialKey));
    const typicalEstimates = new Estimates(this.#options, []);
    const orderedTrials = orderTrials([...progress.trials, ...recordings], {
      variants,
      memory,
      rotationSeed: rotatesTrials ? state.seed : null,
      getCostMs: (trial) => typicalEstimates.getCostMs(trial),
    });
    // A former suspect has shown its symptoms already, so it is less likely to add a finding than a trial that is new.
    const isPostponed = (trial: Trial): boolean =>
      progress.wasSuspect(trial) && memory?.isChanged(trial) !== true;
    const queue = orderedTrials
      .filter((trial) => pendingKeys.has(getTrialKey(trial)))
      .toSorted((a, b) => Number(isPostponed(a)) - Number(isPostponed(b)));
    this.#view = { entryCount: entries.length, progress, estimates, queue };
    return this.#view;
  }

  /** Selects the first trials that can share a run. A few trials are spread over the jobs, which ends them sooner. */
  #fillBatch(trials: readonly Trial[], jobCount: number): readonly Trial[] {
    // The option `fresh` closes all connections before the fault begins.
    const keepsConnections = (trial: Trial): boolean =>
      trial.steps.every(
        (step) =>
          this.#options.variants.getVariant({ steps: [step] }).keepsConnection === true &&
          step.point.aim['fresh'] !== true,
      );
    const sharingTrials = trials.filter((trial) => this.#canShareRun(trial));
    // A burst may leave the project unable to serve, so it shares a run only with other bursts.
    const getGroup = (trial: Trial): string =>
      isRace(trial) ? `race ${getMainStep(trial).variant === 'burst'}` : String(keepsConnections(trial));
    const [candidates = []] = Map.groupBy(sharingTrials, getGroup).values();

    const size = Math.min(MAX_BATCH_SIZE, Math.max(MIN_BATCH_SIZE, Math.ceil(candidates.length / jobCount)));
    // Races take place side by side, and a checker reports a limited number of violations.
    const batch = candidates.slice(0, candidates.some(isRace) ? MAX_REPORTED_VIOLATIONS : size);
    while (batch.length > 1 && !this.#hasTimeFor(batch)) batch.pop();
    return batch;
  }

  #canShareRun(trial: Trial): boolean {
    if (!isShareable(trial, this.#options) || this.progress.isIsolated(trial)) return false;
    // In a shared run, an accepted failure could be taken for that of another trial, or could hide it.
    return this.#chooseProject(trial) === 'any' && !this.#options.baseline.mentions(trial);
  }

  #chooseProject(trial: Trial): PlannedRun['project'] {
    if (this.progress.needsEmptyProject(trial)) return 'empty';
    return this.progress.needsNewProject(trial) ? 'new' : 'any';
  }

  #mostlyWaits(trial: Trial): boolean {
    const { holdMs = 0, typicalMs = 0 } = this.#options.variants.getVariant(trial);
    return holdMs + typicalMs >= MIN_WAITING_MS;
  }

  #hasTimeFor(trials: readonly Trial[]): boolean {
    const { budgetMs, getElapsedMs, state } = this.#options;
    if (budgetMs === Infinity) return true;

    const confirmationMs = state.profile.startMs + FAILURE_WAIT_MS + 4 * state.profile.slowestCallMs;
    const reservedMs = Math.min(confirmationMs, MAX_RESERVED_SHARE * budgetMs);
    return getElapsedMs() + this.#getView().estimates.getRunMs(trials) + reservedMs <= budgetMs;
  }
}
