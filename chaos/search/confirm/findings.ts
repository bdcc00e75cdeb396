/**
 * Derives the findings of a search from its record. Every symptom of every attempt belongs to exactly one finding. A
 * symptom joins an earlier finding if it has occurred while that finding was examined, or if it looks the same and
 * follows a fault of the same service. Otherwise it begins a new finding.
 */
import { listSymptoms } from '../record.ts';
import type { Attempt, PlannedRun } from '../record.ts';
import type { FailureEvidence } from '../state.ts';
import {
  findOnlyTrial,
  haveCommonTrial,
  listDistinctTrials,
  listInjectedTrials,
  omitTrials,
} from '../trial-lists.ts';
import { getPoint, getTrialKey } from '../trial.ts';
import type { Trial } from '../trial.ts';
import { toCheckName } from './baseline.ts';
import type { AcceptedFinding } from './baseline.ts';
import { Examination } from './examination.ts';
import type { Cause, Contrast, SearchRules, Sighting } from './examination.ts';

/**
 * - `new`: A bug that the baseline does not accept.
 * - `suspicion`: A symptom that may come from a busy machine, and that was neither confirmed nor dismissed.
 * - `dismissed`: Such a symptom, which no candidate has reproduced although all of them ran.
 */
export const FINDING_STATUSES = ['new', 'accepted', 'suspicion', 'dismissed'] as const;

export interface Finding {
  /** Stays the same while the record grows. */
  readonly id: string;
  readonly status: (typeof FINDING_STATUSES)[number];
  readonly evidence: FailureEvidence;
  readonly cause: Cause | null;
  readonly contrast: Contrast | null;
  /** Further trials that have caused the symptom alone on a new project. */
  readonly similarTrials: readonly Trial[];
  /** The trials that may be the cause, the most likely first. There are none once the cause is known. */
  readonly suspects: readonly Trial[];
  /** Whether each suspect has passed since, so that no single one can be a reliable cause. */
  readonly haveSuspectsPassed: boolean;
  /** How often it has exceeded a time limit under faults that have all passed since. That suggests an overload. */
  readonly falseAlarmCount: number;
  /** How many runs have shown the symptom. */
  readonly occurrenceCount: number;
  /** How many runs have tried to reproduce it. */
  readonly rerunCount: number;
  /** Why an attempt to reproduce it has decided nothing. */
  readonly doubt: string | null;
  /** The runs that its examination needs next. It has ended if there are none. */
  readonly nextRuns: readonly PlannedRun[];
  readonly acceptedBy: readonly AcceptedFinding[];
  readonly foundAtMs: number;
  /** The seed of the run that has shown the evidence. */
  readonly seed: number;
  /** Set for a check that did not pass in a run whose faults cannot be blamed for it. These are the run's trials. */
  readonly strayTrials?: readonly Trial[];
}

/** A workload's list and the proxies see the same duplicate or loss, so one entry of a baseline accepts both. */
const ITEM_CHECKS_BY_EFFECT_CHECK: Readonly<Record<string, readonly string[]>> = {
  'no-repeated-writes': ['no-duplicates'],
  'nothing-dropped': ['no-lost-items', 'all-processed'],
};

/** Returns the findings in the order in which they were first seen. */
export function listFindings(attempts: readonly Attempt[], rules: SearchRules): readonly Finding[] {
  const allSightings = attempts.flatMap(listSightings);
  const sightingsByKind = Map.groupBy(allSightings, ({ evidence }) => getSymptomKind(evidence, rules));
  const assignedSightings = new Set<Sighting>();
  const findings: Finding[] = [];

  for (const first of allSightings) {
    if (assignedSightings.has(first)) continue;

    const kind = getSymptomKind(first.evidence, rules);
    const sightings = sightingsByKind.get(kind) ?? [];
    const isAccepted = isCovered(first, rules);
    const examination = new Examination({ attempts, sightings }, first, { ...rules, isAccepted });

    const ownSightings = [first];
    for (const sighting of sightings.slice(sightings.indexOf(first) + 1)) {
      if (assignedSightings.has(sighting)) continue;
      if (!examination.consultedAttempts.has(sighting.attempt)) {
        // A new failure must not hide behind an accepted one that looks the same.
        if (isCovered(sighting, rules) !== isAccepted || !isAlike(sighting, first, examination.cause))
          continue;
        const isAtLoss = examination.haveSuspectsPassed || examination.nextRuns.length === 0;
        if (isAtLoss && !examination.isConclusive) examination.examine(sighting);
      }
      ownSightings.push(sighting);
      assignedSightings.add(sighting);
    }

    const id = `${attempts.indexOf(first.attempt)} ${kind}`;
    findings.push({ id, ...conclude(first, ownSightings, { examination, attempts }, rules) });
  }
  return [...findings, ...listStrayFindings(attempts, findings, rules)];
}

export function isOpen({ nextRuns }: Finding): boolean {
  return nextRuns.length > 0;
}

/** Lists the trials that have caused a finding, or else those that may have. */
export function listBlamedTrials({ cause, suspects, similarTrials }: Finding): readonly Trial[] {
  return listDistinctTrials([...(cause?.trials ?? suspects), ...similarTrials]);
}

function listSightings(attempt: Attempt): readonly Sighting[] {
  const { suspects = [], history = [] } = attempt.failure ?? {};
  return listSymptoms(attempt).map((evidence) => {
    const likelyIndex = Math.max(0, suspects.map(getTrialKey).indexOf(evidence.likelyTrial ?? ''));
    const ownSuspects = [...suspects.slice(likelyIndex), ...suspects.slice(0, likelyIndex).toReversed()];
    if (evidence.isTrialCertain !== true) return { attempt, evidence, suspects: ownSuspects, history };
    return { attempt, evidence, suspects: ownSuspects.slice(0, 1), history };
  });
}

/**
 * A run reproduces a symptom if it shows one of the same kind. The texts may differ from run to run, and so may the
 * call that happens to exceed a time limit.
 */
function getSymptomKind(
  { checker, subject, headline }: FailureEvidence,
  { categories }: SearchRules,
): string {
  if (headline !== undefined) return headline;
  return categories.mayBeNoise(checker) ? toCheckName(checker) : `${checker} ${subject}`;
}

function isAlike(sighting: Sighting, first: Sighting, cause: Cause | null): boolean {
  if (haveCommonTrial(sighting.suspects, cause?.trials ?? first.suspects)) return true;
  if (![first.evidence.symptom, cause?.evidence.symptom].includes(sighting.evidence.symptom)) return false;
  if (cause === null) return true;

  const victims = cause.trials.map((trial) => getPoint(trial).victim);
  return sighting.suspects.some((suspect) => victims.includes(getPoint(suspect).victim));
}

function conclude(
  first: Sighting,
  sightings: readonly Sighting[],
  { examination, attempts }: { readonly examination: Examination; readonly attempts: readonly Attempt[] },
  rules: SearchRules,
): Omit<Finding, 'id'> {
  const { cause, contrast, doubt, nextRuns, consultedAttempts, remainingSuspects, haveSuspectsPassed } =
    examination;
  const unplannedSightings = sightings.filter(({ attempt }) => !consultedAttempts.has(attempt));
  const suspects = haveSuspectsPassed
    ? unplannedSightings.flatMap((sighting) => sighting.suspects)
    : remainingSuspects;
  const loneTrials = sightings.flatMap(({ history }) => findOnlyTrial(history) ?? []);
  // Chance explains one exceeded limit of a trial that has passed in any other run.
  const clearingAttempts = rules.categories.mayBeNoise(first.evidence.checker)
    ? attempts
    : [...consultedAttempts];
  const passedTrials = clearingAttempts.filter(({ failure }) => failure === null).flatMap(listInjectedTrials);

  const entriesBySighting = sightings.map((sighting) => {
    const isExplained = cause !== null && haveCommonTrial(sighting.suspects, cause.trials);
    const causeEntries = isExplained ? listEntries(sighting, cause.trials, rules) : [];
    return causeEntries.length > 0 ? causeEntries : listEntries(sighting, sighting.suspects, rules);
  });
  const isAccepted = entriesBySighting.every((entries) => entries.length > 0);

  // Chance explains one exceeded limit, but not a second one unless the controls show that the machine was slow.
  const unexcusedCount = unplannedSightings.filter(({ attempt }) => !examination.isExcused(attempt)).length;
  const hasPassedAllRuns = nextRuns.length === 0 && doubt === null && examination.recurrenceCount === 0;
  let status: Finding['status'] = hasPassedAllRuns && unexcusedCount <= 1 ? 'dismissed' : 'suspicion';
  // A project that fails repeatedly while it is recorded may never get as far as the fault of a confirmation.
  const outsideCount = sightings.filter(({ attempt }) => attempt.trials.length === 0).length;
  if (examination.provesBug || (outsideCount > 1 && doubt !== null)) status = 'new';
  if (isAccepted) status = 'accepted';

  return {
    status,
    evidence: cause?.evidence ?? first.evidence,
    cause,
    contrast,
    similarTrials:
      cause === null ? [] : listDistinctTrials(omitTrials(loneTrials, [...cause.trials, ...passedTrials])),
    suspects: cause === null ? listDistinctTrials(suspects) : [],
    haveSuspectsPassed,
    falseAlarmCount:
      cause === null && rules.categories.hasTimeLimit(first.evidence.checker)
        ? examination.clearedSightingCount
        : 0,
    occurrenceCount: sightings.length,
    rerunCount: consultedAttempts.size,
    doubt,
    nextRuns,
    acceptedBy: isAccepted ? [...new Set(entriesBySighting.flat())] : [],
    foundAtMs: first.attempt.endedAtMs,
    seed: cause?.seed ?? first.attempt.seed,
  };
}

function isCovered(sighting: Sighting, rules: SearchRules): boolean {
  return listEntries(sighting, sighting.suspects, rules).length > 0;
}

/** The entry that accepts a run's most serious symptom also accepts the time limits that the same run has exceeded. */
function listEntries(
  { evidence, attempt }: Sighting,
  trials: readonly Trial[],
  { baseline, categories }: SearchRules,
): readonly AcceptedFinding[] {
  const entries = baseline.listEntries(evidence.checker, trials);
  const mainChecker = attempt.failure?.evidence.checker ?? evidence.checker;
  const isSameBug = ITEM_CHECKS_BY_EFFECT_CHECK[evidence.checker]?.includes(mainChecker) === true;
  if (entries.length > 0 || !(categories.hasTimeLimit(evidence.checker) || isSameBug)) return entries;
  return baseline.listEntries(mainChecker, trials);
}

/** Returns one suspicion for each checker that did not pass in a run without a result, and has no finding. */
function listStrayFindings(
  attempts: readonly Attempt[],
  findings: readonly Finding[],
  { baseline }: SearchRules,
): readonly Finding[] {
  const isExplained = (checker: string, trials: readonly Trial[]): boolean =>
    baseline.listEntries(checker, trials).length > 0 ||
    findings.some(
      (finding) =>
        finding.status === 'new' &&
        finding.evidence.checker === checker &&
        haveCommonTrial(listBlamedTrials(finding), trials),
    );
  const strays = attempts.flatMap(({ strayFailure, trials, endedAtMs, seed }) =>
    strayFailure === undefined || isExplained(strayFailure.checker, trials)
      ? []
      : [{ ...strayFailure, trials, endedAtMs, seed }],
  );

  return Array.from(Map.groupBy(strays, ({ checker }) => checker).values()).flatMap((sameStrays) => {
    // A run with a single trial says most about the cause.
    const stray = sameStrays.find(({ trials }) => findOnlyTrial(trials) !== undefined) ?? sameStrays[0];
    if (stray === undefined) return [];

    const { checker, text, trials, endedAtMs, seed } = stray;
    const evidence = { checker, symptom: checker, subject: null, details: [text], report: '' };
    const unexamined = {
      cause: null,
      contrast: null,
      doubt: null,
      rerunCount: 0,
      falseAlarmCount: 0,
      haveSuspectsPassed: false,
    };
    const emptyLists = { similarTrials: [], suspects: [], nextRuns: [], acceptedBy: [] };
    const seen = {
      strayTrials: listDistinctTrials(trials),
      occurrenceCount: sameStrays.length,
      foundAtMs: endedAtMs,
    };
    return [
      { id: `stray ${checker}`, status: 'suspicion', evidence, seed, ...seen, ...unexamined, ...emptyLists },
    ];
  });
}
