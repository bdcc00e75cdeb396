/**
 * Looks for the cause of one symptom. The candidates run on new projects, in this order, until one has reproduced it:
 *
 * 1. The most likely suspect alone, and the others by bisection.
 * 2. One suspect several times in a row, which reveals damage that accumulates or that occurs by chance.
 * 3. All trials that the project had gone through, shrunk to the fewest that still fail.
 *
 * An examination runs nothing itself. It walks through these steps with the attempts of the record, and stops at the
 * first runs that the record lacks. The steps are generators, which yield those runs and are never continued.
 */
import { generateShrinkCandidates } from '../../core/util/ddmin.ts';
import type { CheckerCategories } from '../checker-categories.ts';
import type { SweepVariants } from '../plan/catalogue.ts';
import type { Attempt, PlannedRun } from '../record.ts';
import type { FailureEvidence } from '../state.ts';
import {
  findOnlyTrial,
  getSequenceKey,
  haveCommonTrial,
  listInjectedTrials,
  omitTrials,
  toKeySet,
} from '../trial-lists.ts';
import { getTrialKey, repeatTrial } from '../trial.ts';
import type { Trial } from '../trial.ts';
import type { Baseline } from './baseline.ts';
import { hadTightLimits } from './control.ts';
import type { Pace } from './control.ts';

/** Everything besides the record on which the conclusions of a search depend. */
export interface SearchRules {
  readonly catalogue: Pick<SweepVariants, 'describeTrials' | 'summarizeTrials' | 'findControlTrial'>;
  readonly categories: CheckerCategories;
  readonly baseline: Baseline;
  /** How often a cause is run to measure how reliably it fails. */
  readonly repeats: number;
  /** How many runs take place at once. */
  readonly jobs: number;
  /** How many of those runs inject faults at the same time. The others start their project, or wait for their turn. */
  readonly activeJobs: number;
  /** The pace from which the time limits were derived, or null if they are fixed. */
  readonly recordedPace: Pace | null;
  /** Returns whether the trial can run several times in a row on one project, in a reasonable time. */
  readonly canRepeat: (trial: Trial) => boolean;
}

/** One symptom of one attempt. */
export interface Sighting {
  readonly attempt: Attempt;
  readonly evidence: FailureEvidence;
  /** The most likely first. */
  readonly suspects: readonly Trial[];
  readonly history: readonly Trial[];
}

/** Trials that have reproduced a symptom on a new project. */
export interface Cause {
  readonly trials: readonly Trial[];
  readonly evidence: FailureEvidence;
  readonly seed: number;
  /** Inconclusive runs are not counted. */
  readonly repeated: { readonly failed: number; readonly of: number };
  /** Whether the trials have failed on a project with empty volumes, which is how a generated test starts. */
  readonly hasFailedAsTest: boolean;
}

/** The most similar fault, which has passed as often as the cause was run. */
export interface Contrast {
  readonly trial: Trial;
  readonly passedCount: number;
}

/** What an attempt says about the symptom. It is `excused` if the machine was too slow for its time limits. */
type Judgement = 'shown' | 'absent' | 'excused' | 'undecided';
type Step<Result = void> = Generator<readonly PlannedRun[], Result>;

const MIN_RELIABLE_FAILURE_RATE = 0.8;
/** A failure that a busy machine can cause must recur this often, unless it has recurred in every planned run. */
const MIN_TIMING_RECURRENCES = 2;
/** Twelve leaks exhaust a typical pool of ten connections. */
const MAX_REPETITIONS = 12;
const MAX_SHRINKING_RUNS = 12;
/** A candidate is given up after this many runs that have decided nothing. */
const MAX_UNDECIDED_RUNS = 2;

export function isReliable({ repeated }: Cause): boolean {
  return repeated.failed / repeated.of >= MIN_RELIABLE_FAILURE_RATE;
}

export class Examination {
  cause: Cause | null = null;
  contrast: Contrast | null = null;
  /** The suspects that no run has cleared, the most likely first. */
  readonly remainingSuspects: Trial[] = [];
  /** The number of examined sightings whose suspects have all passed. */
  clearedSightingCount = 0;
  /** Why a candidate was given up, or null if none was. */
  doubt: string | null = null;
  /** The runs that the examination needs next. It has ended if there are none. */
  nextRuns: readonly PlannedRun[] = [];
  /** The attempts that have tried one of the candidates. */
  readonly consultedAttempts = new Set<Attempt>();
  readonly #attempts: readonly Attempt[];
  readonly #confirmations: readonly Attempt[];
  readonly #sightingsByAttempt: ReadonlyMap<Attempt, Sighting>;
  readonly #rules: SearchRules;
  readonly #mayBeNoise: boolean;
  readonly #isAccepted: boolean;
  #sighting: Sighting;

  /**
   * Examines the first sighting.
   *
   * @param sightings All sightings of the same kind of symptom.
   */
  constructor(
    record: { readonly attempts: readonly Attempt[]; readonly sightings: readonly Sighting[] },
    first: Sighting,
    rules: SearchRules & { readonly isAccepted: boolean },
  ) {
    const laterAttempts = record.attempts.slice(record.attempts.indexOf(first.attempt) + 1);
    this.#attempts = record.attempts;
    this.#confirmations = laterAttempts.filter(({ purpose }) => purpose !== 'search');
    this.#sightingsByAttempt = new Map(record.sightings.map((sighting) => [sighting.attempt, sighting]));
    this.#rules = rules;
    this.#mayBeNoise = rules.categories.mayBeNoise(first.evidence.checker);
    this.#isAccepted = rules.isAccepted;
    this.#sighting = first;
    this.examine(first);
  }

  /** How many of the consulted attempts have shown the symptom. */
  get recurrenceCount(): number {
    return [...this.consultedAttempts].filter((attempt) => this.#judge(attempt) === 'shown').length;
  }

  /** Whether the symptom cannot be the work of a busy machine. */
  get provesBug(): boolean {
    if (!this.#mayBeNoise || this.recurrenceCount >= MIN_TIMING_RECURRENCES) return true;
    return this.cause?.repeated.failed === this.#repeats;
  }

  get isConclusive(): boolean {
    return this.cause !== null && this.provesBug;
  }

  /** An accepted finding is reproduced only once. */
  get #repeats(): number {
    const { repeats, categories } = this.#rules;
    return this.#isAccepted
      ? 1
      : Math.min(repeats, categories.getMaxRepeats(this.#sighting.evidence.checker));
  }

  /** Whether each suspect has passed alone, so that only the slow candidates are left. */
  get haveSuspectsPassed(): boolean {
    return this.cause === null && this.remainingSuspects.length === 0;
  }

  /** The runs for a further sighting come before those that an earlier one still needs. */
  examine(sighting: Sighting): void {
    this.#sighting = sighting;
    const runs = this.#findCause().next().value ?? [];
    if (runs.length > 0 || this.isConclusive) this.nextRuns = runs;
  }

  isExcused(attempt: Attempt): boolean {
    const { categories, recordedPace } = this.#rules;
    return (
      categories.hasTimeLimit(this.#sighting.evidence.checker) &&
      hadTightLimits(attempt, this.#attempts, recordedPace)
    );
  }

  *#findCause(): Step {
    const culprit = yield* this.#bisect();
    if (culprit !== undefined) yield* this.#measure([yield* this.#simplify(culprit)]);
    if (this.isConclusive || this.#isAccepted) return;

    const likelyTrial = culprit ?? this.#sighting.suspects[0];
    if (likelyTrial !== undefined && this.#rules.canRepeat(likelyTrial))
      yield* this.#tryRepeated(likelyTrial);
    if (this.cause === null) yield* this.#tryHistory();
  }

  /** Returns a suspect that has failed alone, or undefined if none of them does. */
  *#bisect(): Step<Trial | undefined> {
    const { suspects } = this.#sighting;
    const attempts = this.#consult(
      ({ purpose, trials }) =>
        purpose === 'confirmation' &&
        toKeySet(trials).size === trials.length &&
        omitTrials(trials, suspects).length === 0,
    );
    const { shown = [], absent = [], undecided = [] } = this.#groupByJudgement(attempts);
    const culprit = shown.find(({ trials }) => trials.length === 1)?.trials[0];
    if (culprit !== undefined) return culprit;

    // A group that has failed narrows the search to its own suspects, for as long as one of those is left.
    const clearedTrials = absent.flatMap(({ trials }) => trials);
    const failedGroups = shown.map(({ failure }) => omitTrials(failure?.suspects ?? [], clearedTrials));
    const [smallestGroup] = failedGroups
      .filter((group) => group.length > 0)
      .toSorted((a, b) => a.length - b.length);
    const remaining = smallestGroup ?? omitTrials(suspects, clearedTrials);
    this.remainingSuspects.push(...remaining);
    if (remaining.length === 0) this.clearedSightingCount += 1;

    // An inconclusive run says nothing about any of its trials, so they run one by one.
    const undecidedTrials = undecided.flatMap(({ trials }) => trials);
    if (haveCommonTrial(remaining, undecidedTrials) || remaining.length === 0) {
      const runs = remaining.flatMap((trial) => this.#listMissingRuns([trial], 1));
      if (runs.length > 0) yield runs.slice(0, this.#rules.activeJobs);
      return undefined;
    }

    const latestAttempt = attempts.at(-1);
    yield this.#splitSuspects(remaining, {
      trustsOrder: latestAttempt === undefined || shown.includes(latestAttempt),
    });
    return undefined;
  }

  /** The first suspect of a failure gets a run of its own. The others are spread over the remaining jobs. */
  #splitSuspects(
    suspects: readonly Trial[],
    { trustsOrder }: { readonly trustsOrder: boolean },
  ): readonly PlannedRun[] {
    const jobs = this.#rules.activeJobs;
    if (suspects.length === 1) return this.#listMissingRuns(suspects, Math.min(jobs, this.#repeats));

    const groups = trustsOrder ? [suspects.slice(0, 1)] : [];
    const others = suspects.slice(groups.length);
    const groupSize = Math.ceil(others.length / Math.max(2, jobs - groups.length));
    for (let start = 0; start < others.length; start += groupSize)
      groups.push(others.slice(start, start + groupSize));

    const historyKeys = this.#sighting.history.map(getTrialKey);
    const getPosition = (trial: Trial): number => historyKeys.lastIndexOf(getTrialKey(trial));
    const sequences = groups
      .slice(0, jobs)
      .map((group) => group.toSorted((a, b) => getPosition(a) - getPosition(b)));
    return sequences.map((trials) => this.#planRun(trials, 'empty'));
  }

  /** Steps that begin at planned times do not depend on each other, so one of them may be enough. */
  *#simplify(trial: Trial): Step<Trial> {
    this.#adoptIfFailed([trial]);
    const independentSteps =
      trial.steps.length > 1 ? trial.steps.filter(({ start }) => start?.on === 'time') : [];
    for (const step of independentSteps) {
      if (yield* this.#try([{ steps: [step] }])) return { steps: [step] };
    }
    return trial;
  }

  *#tryRepeated(trial: Trial): Step {
    const allRepetitions = repeatTrial(trial, MAX_REPETITIONS);
    if (!(yield* this.#try(allRepetitions))) return;

    // If a single fault causes the symptom now and then, the repetitions were only further chances.
    if ((yield* this.#measure([trial])) !== null) return;

    // The run has ended at the failure, so its history shows how many repetitions were needed.
    const failedAttempt = this.#listAttempts(allRepetitions).find(
      (attempt) => this.#judge(attempt) === 'shown',
    );
    const neededCount = failedAttempt?.failure?.history.length ?? MAX_REPETITIONS;
    const fewerRepetitions = neededCount > 1 ? yield* this.#measure(repeatTrial(trial, neededCount)) : null;
    if (fewerRepetitions === null || !isReliable(fewerRepetitions)) yield* this.#measure(allRepetitions);
  }

  *#tryHistory(): Step {
    let trials = this.#sighting.history;
    if (toKeySet(trials).size < 2 || !(yield* this.#try(trials))) return;

    const candidates = generateShrinkCandidates(() => trials);
    let candidate = candidates.next();
    for (let runCount = 0; runCount < MAX_SHRINKING_RUNS && candidate.done !== true; runCount += 1) {
      const stillFails: boolean = candidate.value.length > 0 && (yield* this.#try(candidate.value));
      if (stillFails) trials = candidate.value;
      candidate = candidates.next(stillFails);
    }
    yield* this.#measure(trials);
  }

  /** Runs the trials once, and returns whether they have shown the symptom. */
  *#try(trials: readonly Trial[]): Step<boolean> {
    if (this.#adoptIfFailed(trials) !== null) return true;

    const runs = this.#listMissingRuns(trials, 1);
    if (runs.length > 0) yield runs;
    return false;
  }

  /** Counts how often the trials fail, and returns null if they never do. */
  *#measure(trials: readonly Trial[]): Step<Cause | null> {
    const cause = this.#adoptIfFailed(trials);
    const contrastRuns = cause === null ? [] : this.#listContrastRuns(trials);
    const runs = [...this.#listMissingRuns(trials, this.#repeats), ...contrastRuns];
    if (runs.length > 0) yield runs;
    return cause;
  }

  #adoptIfFailed(trials: readonly Trial[]): Cause | null {
    const { shown = [], absent = [] } = this.#groupByJudgement(this.#listAttempts(trials));
    const sighting = shown[0] === undefined ? undefined : this.#sightingsByAttempt.get(shown[0]);
    if (sighting === undefined) return null;

    this.contrast = null;
    this.cause = {
      trials,
      evidence: sighting.evidence,
      seed: sighting.attempt.seed,
      repeated: { failed: shown.length, of: shown.length + absent.length },
      hasFailedAsTest: shown.some((attempt) => attempt.hadEmptyProject),
    };
    return this.cause;
  }

  /** If the most similar fault always passes, the difference between the two faults explains the failure. */
  #listContrastRuns(causeTrials: readonly Trial[]): readonly PlannedRun[] {
    const { catalogue, baseline } = this.#rules;
    const causeTrial = findOnlyTrial(causeTrials);
    const trial = causeTrial === undefined ? null : catalogue.findControlTrial(causeTrial);
    if (trial === null || this.#isAccepted || baseline.mentions(trial)) return [];

    const [attempt] = this.#consult(
      ({ purpose, trials }) => purpose === 'contrast' && haveCommonTrial(trials, [trial]),
    );
    if (attempt === undefined) {
      const trials = repeatTrial(trial, Math.max(this.#repeats, causeTrials.length));
      return [{ ...this.#planRun(trials, 'new'), purpose: 'contrast' }];
    }

    const passedCount = listInjectedTrials(attempt).length;
    const hasPassed =
      attempt.failure === null && attempt.problem === null && passedCount >= causeTrials.length;
    if (hasPassed) this.contrast = { trial, passedCount };
    return [];
  }

  /** Lists the runs that are missing until `count` runs of the trials have been decided. */
  #listMissingRuns(trials: readonly Trial[], count: number): readonly PlannedRun[] {
    const attempts = this.#listAttempts(trials);
    const { shown = [], absent = [], excused = [], undecided = [] } = this.#groupByJudgement(attempts);
    const missingCount = count - shown.length - absent.length;
    if (missingCount <= 0) return [];

    if (undecided[0] !== undefined && undecided.length >= Math.max(MAX_UNDECIDED_RUNS, count)) {
      this.doubt ??= this.#findDoubt(undecided[0]) ?? 'another failure ended the run';
      return [];
    }

    // One failure under longer limits is enough to make the excused failures count.
    const needsEmptyProject = !attempts.some(
      (attempt) => attempt.hadEmptyProject && !excused.includes(attempt),
    );
    return Array.from({ length: Math.max(1, missingCount - excused.length) }, (_, index) =>
      this.#planRun(trials, index === 0 && needsEmptyProject ? 'empty' : 'new'),
    );
  }

  #planRun(trials: readonly Trial[], project: PlannedRun['project']): PlannedRun {
    return { purpose: 'confirmation', trials, project, seed: this.#sighting.attempt.seed };
  }

  #listAttempts(trials: readonly Trial[]): readonly Attempt[] {
    const key = getSequenceKey(trials);
    return this.#consult(
      (attempt) => attempt.purpose === 'confirmation' && getSequenceKey(attempt.trials) === key,
    );
  }

  #consult(isRelevant: (attempt: Attempt) => boolean): readonly Attempt[] {
    const attempts = this.#confirmations.filter(isRelevant);
    for (const attempt of attempts) this.consultedAttempts.add(attempt);
    return attempts;
  }

  #groupByJudgement(attempts: readonly Attempt[]): Partial<Record<Judgement, readonly Attempt[]>> {
    return Object.groupBy(attempts, (attempt) => this.#judge(attempt));
  }

  #judge(attempt: Attempt): Judgement {
    if (this.#sightingsByAttempt.has(attempt)) {
      const key = getSequenceKey(attempt.trials);
      const isValidFailure = (other: Attempt): boolean =>
        this.#sightingsByAttempt.has(other) && getSequenceKey(other.trials) === key && !this.isExcused(other);
      return this.#confirmations.some(isValidFailure) ? 'shown' : 'excused';
    }

    // Another symptom may have ended the run before some of its trials.
    if (attempt.failure !== null) return findOnlyTrial(attempt.trials) === undefined ? 'undecided' : 'absent';
    return this.#findDoubt(attempt) === null ? 'absent' : 'undecided';
  }

  /** Returns null if the run went through all of its trials, and injected the fault of each suspect among them. */
  #findDoubt(attempt: Attempt): string | null {
    const { trials, trialResults, problem, failure } = attempt;
    if (problem !== null || failure !== null) return problem;
    if (trialResults.length < trials.length)
      return `the run ended after ${trialResults.length} of ${trials.length} faults`;

    const injectedTrials = listInjectedTrials(attempt);
    const missedTrials = omitTrials(trials, injectedTrials);
    if (injectedTrials.length > 0 && !haveCommonTrial(missedTrials, this.#sighting.suspects)) return null;
    return (
      trialResults.find(({ outcome }) => outcome.status !== 'passed')?.outcome.reason ??
      'the fault was not injected'
    );
  }
}
