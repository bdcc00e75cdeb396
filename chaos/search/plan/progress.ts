/** Derives from the record of a sweep which trials it has, and what has become of each. */
import { isOpen, listBlamedTrials } from '../confirm/findings.ts';
import type { Finding } from '../confirm/findings.ts';
import type { Attempt, RecordEntry, StartRecording } from '../record.ts';
import { TrialOutcome } from '../state.ts';
import type { SweepState } from '../state.ts';
import { findOnlyTrial, listDistinctTrials } from '../trial-lists.ts';
import { getPoint, getTrialKey } from '../trial.ts';
import type { Trial } from '../trial.ts';
import type { SweepVariants } from './catalogue.ts';
import type { FaultPoint } from './points.ts';

/** `suspected` is a trial that may have caused a finding, but is not known to. */
export const TRIAL_STATUSES = [
  ...TrialOutcome.shape.status.options,
  'accepted',
  'suspected',
  'not run',
] as const;
export type TrialStatus = (typeof TRIAL_STATUSES)[number];

export interface TrialConclusion {
  readonly status: TrialStatus;
  readonly reason?: string | undefined;
}

/** What a sweep is about. It stays the same while the record grows. */
export interface SweepScope {
  readonly state: SweepState;
  readonly variants: SweepVariants;
  /** A sweep may be limited to one shard, and to some kinds of point, links or services. */
  readonly isSelected: (trial: Trial) => boolean;
  /** The services whose first start the sweep records. */
  readonly startedServices: readonly string[];
}

/** What the attempts have shown about one trial. */
interface TrialFacts {
  /** The latest result, unless the trial has been the suspect of a failure since. A pass outlasts other results. */
  outcome: TrialOutcome | null;
  hasMissedEmptyProject: boolean;
  /** Why each of its runs without other trials has led to no outcome. */
  readonly setbacks: string[];
  /** Whether a shared run has decided nothing about it. */
  isIsolated: boolean;
  /** Whether it was the most likely suspect of a failure. */
  isLikelyCause: boolean;
  wasSuspect: boolean;
}

/** How often a trial runs alone, or a start is recorded, before the sweep accepts that this decides nothing. */
const MAX_ATTEMPTS = 2;
const UNREVEALED_REASON = 'the request did not occur again after the first fault';
const UNEXPLAINED_REASON = 'its runs have failed, but the failure could not be reproduced';

export class SweepProgress {
  /** The points of all recordings, and those that trials have revealed. */
  readonly points: readonly FaultPoint[];
  /** The trials at these points, whether selected or not. */
  readonly allTrials: readonly Trial[];
  /** The selected trials. */
  readonly trials: readonly Trial[];
  readonly attempts: readonly Attempt[];
  readonly startRecordings: readonly StartRecording[];
  readonly findings: readonly Finding[];
  readonly scope: SweepScope;
  readonly #factsByKey = new Map<string, TrialFacts>();
  readonly #blameByKey = new Map<string, TrialStatus>();
  /** The names of the points at which a fault has had an effect, on any project and on a used one. */
  readonly #reachedPoints = { onAny: new Set<string>(), onUsed: new Set<string>() };
  /** For each point, the attempts in which a fault has waited for it in vain. */
  readonly #missesByPoint = new Map<
    string,
    { readonly isOnEmpty: boolean; readonly outcome: TrialOutcome }[]
  >();

  constructor(scope: SweepScope, entries: readonly RecordEntry[], findings: readonly Finding[]) {
    this.scope = scope;
    this.findings = findings;
    this.attempts = entries.filter((entry) => entry.type === 'attempt');
    this.startRecordings = entries.filter((entry) => entry.type === 'start');

    // Each recording that fails names the point of its suspect again.
    const listedPoints = [...scope.state.points, ...this.startRecordings.flatMap(({ points }) => points)];
    const recordedPoints = [
      ...new Map(listedPoints.map((point) => [`${point.kind} ${point.name}`, point])).values(),
    ];
    const followUpTrials = [
      ...scope.variants.createOverlapTrials(recordedPoints),
      ...this.#listFollowUpTrials(),
    ];
    this.points = [...recordedPoints, ...new Set(followUpTrials.map(getPoint))];
    this.allTrials = [...scope.variants.createTrials(recordedPoints), ...followUpTrials];
    this.trials = this.allTrials.filter(scope.isSelected);

    for (const attempt of this.attempts) this.#addAttempt(attempt);
    this.#addBlame();
  }

  get pendingTrials(): readonly Trial[] {
    return this.trials.filter((trial) => this.conclude(trial).status === 'not run');
  }

  get unrecordedServices(): readonly string[] {
    return this.scope.startedServices.filter(
      (name) => !this.startRecordings.some(({ service, problem }) => service === name && problem === null),
    );
  }

  /** Whether anything is left that a resumed sweep would do. */
  get hasWorkLeft(): boolean {
    return this.findings.some(isOpen) || this.pendingTrials.length > 0 || this.unrecordedServices.length > 0;
  }

  /** Returns why the sweep has given up recording the start of a service, or null if it has not. */
  findStartProblem(serviceName: string): string | null {
    const recordings = this.startRecordings.filter(({ service }) => service === serviceName);
    return recordings.length >= MAX_ATTEMPTS ? (recordings.at(-1)?.problem ?? null) : null;
  }

  conclude(trial: Trial): TrialConclusion {
    const blame = this.#blameByKey.get(getTrialKey(trial));
    if (blame !== undefined) return { status: blame };

    const { outcome, setbacks } = this.#getFacts(trial);
    if (outcome !== null && outcome.status !== 'not reached') return outcome;
    if (setbacks.length >= MAX_ATTEMPTS) return { status: 'inconclusive', reason: setbacks.at(-1) };
    return this.#concludeMiss(trial) ?? { status: 'not run' };
  }

  /** A message or a call that a used project no longer makes may occur in the first seconds of a new one. */
  needsEmptyProject(trial: Trial): boolean {
    const { kind, name } = getPoint(trial);
    if (kind === 'start-up' || this.#getFacts(trial).outcome?.status === 'not reached') return true;
    return this.#missesByPoint.has(name) && !this.#reachedPoints.onUsed.has(name);
  }

  /** Only a failure on a project that has had no other trial shows that this trial is a cause. */
  needsNewProject(trial: Trial): boolean {
    return this.#getFacts(trial).isLikelyCause;
  }

  wasSuspect(trial: Trial): boolean {
    return this.#getFacts(trial).wasSuspect;
  }

  isIsolated(trial: Trial): boolean {
    return this.#getFacts(trial).isIsolated;
  }

  /** Returns null if the trial may still reach its point. */
  #concludeMiss(trial: Trial): TrialConclusion | null {
    const { kind, name } = getPoint(trial);
    const { outcome, hasMissedEmptyProject } = this.#getFacts(trial);
    const wasPointReached = this.#reachedPoints.onAny.has(name);
    const { inapplicableReason } = this.scope.variants.getVariant(trial);

    if (outcome !== null) {
      if (trial.steps.length > 1) return { status: 'inapplicable', reason: UNREVEALED_REASON };
      if (inapplicableReason !== undefined && (wasPointReached || kind !== 'message'))
        return { status: 'inapplicable', reason: inapplicableReason };
      if (hasMissedEmptyProject) return outcome;
    }

    // A point that several new projects have not reached is not worth a new project for each further fault.
    const misses = this.#missesByPoint.get(name)?.filter(({ isOnEmpty }) => isOnEmpty) ?? [];
    return wasPointReached ? null : (misses[MAX_ATTEMPTS - 1]?.outcome ?? null);
  }

  /** A point belongs to the first trial that has revealed it. */
  #listFollowUpTrials(): readonly Trial[] {
    const knownNames = new Set<string>();
    return this.attempts.flatMap(({ trials, trialResults }) =>
      trials.flatMap((trial, index) => {
        const points = trialResults[index]?.revealedPoints?.filter(({ name }) => !knownNames.has(name)) ?? [];
        for (const { name } of points) knownNames.add(name);
        return points.length === 0 ? [] : this.scope.variants.createFollowUpTrials(trial, points);
      }),
    );
  }

  #addAttempt(attempt: Attempt): void {
    const { purpose, trials, trialResults, failure, problem } = attempt;
    for (const [index, trial] of trials.entries()) {
      const outcome = trialResults[index]?.outcome;
      if (outcome !== undefined) this.#addOutcome(trial, outcome, attempt);
    }

    for (const suspect of failure?.suspects ?? []) {
      Object.assign(this.#getFacts(suspect), { outcome: null, wasSuspect: true });
      this.#reachedPoints.onAny.add(getPoint(suspect).name);
    }
    if (failure?.suspects[0] !== undefined) this.#getFacts(failure.suspects[0]).isLikelyCause = true;
    if (purpose !== 'search') return;

    const onlyTrial = findOnlyTrial(trials);
    if (problem !== null)
      for (const trial of listDistinctTrials(trials)) this.#getFacts(trial).isIsolated = true;
    if (onlyTrial === undefined) return;
    if (problem !== null) this.#getFacts(onlyTrial).setbacks.push(problem);
    if (failure !== null && attempt.project !== 'any')
      this.#getFacts(onlyTrial).setbacks.push(UNEXPLAINED_REASON);
  }

  #addOutcome(trial: Trial, outcome: TrialOutcome, { project }: Attempt): void {
    const facts = this.#getFacts(trial);
    const { name } = getPoint(trial);
    const isOnEmpty = project === 'empty';
    // One injected fault is enough, because a service may make a call only once.
    if (facts.outcome?.status !== 'passed') facts.outcome = outcome;

    if (outcome.status === 'passed') {
      this.#reachedPoints.onAny.add(name);
      if (!isOnEmpty) this.#reachedPoints.onUsed.add(name);
    }
    if (outcome.status !== 'not reached') return;

    facts.hasMissedEmptyProject ||= isOnEmpty;
    // Such a trial can miss for a reason of its own, which says nothing about the point.
    const mayNotApply =
      trial.steps.length > 1 || this.scope.variants.getVariant(trial).inapplicableReason !== undefined;
    if (!mayNotApply) this.#missesByPoint.getOrInsert(name, []).push({ isOnEmpty, outcome });
  }

  /** The stronger statuses are set last. */
  #addBlame(): void {
    const blamedTrials = this.findings.flatMap((finding) =>
      listBlamedTrials(finding).map((trial) => ({ trial, status: toTrialStatus(finding) })),
    );
    for (const status of ['accepted', 'suspected', 'failed'] as const) {
      for (const blamed of blamedTrials) {
        if (blamed.status === status) this.#blameByKey.set(getTrialKey(blamed.trial), status);
      }
    }
  }

  #getFacts(trial: Trial): TrialFacts {
    return this.#factsByKey.getOrInsertComputed(getTrialKey(trial), () => ({
      outcome: null,
      hasMissedEmptyProject: false,
      setbacks: [],
      isIsolated: false,
      isLikelyCause: false,
      wasSuspect: false,
    }));
  }
}

/** Returns the status that a finding gives to the trials that it blames. */
function toTrialStatus(finding: Finding): TrialStatus | null {
  const { status, cause } = finding;
  if (status === 'dismissed') return null;
  if (status === 'accepted') return status;

  // A cause with several different trials may still shrink.
  const isCauseFinal = cause !== null && (findOnlyTrial(cause.trials) !== undefined || !isOpen(finding));
  return status === 'new' && isCauseFinal ? 'failed' : 'suspected';
}
