/** Decides whether a sweep has covered enough for a pass, and explains what it has left unchecked or undecided. */
import { POINT_KINDS } from '../../core/variants.ts';
import type { PointKind } from '../../core/variants.ts';
import { EFFECT_CLAIMS } from '../../workloads/effects/deviations.ts';
import { createStartRecording } from '../plan/start-recordings.ts';
import { isPointCovered } from '../plan/memory.ts';
import type { SweepMemory } from '../plan/memory.ts';
import { resolvePointName } from '../plan/point-names.ts';
import type { SweepProgress, TrialStatus } from '../plan/progress.ts';
import { getMainStep, getPoint } from '../trial.ts';
import type { Trial } from '../trial.ts';
import type { Quote } from './finding-text.ts';

export interface SweepCoverage {
  readonly progress: SweepProgress;
  /** The names of the points that need not be reached, as the user has written them. */
  readonly acceptedPoints: readonly string[];
  /** Whether the user allows a pass although the time was too short for some trials. */
  readonly allowsPartial: boolean;
  /** The memory from before the sweep, if its new and changed points must get a trial. */
  readonly memory: SweepMemory | null;
  /** The names of the claims that the runs have checked. */
  readonly claimNames: readonly string[];
  /** The kinds of point that the user has selected with `--only`. */
  readonly selectedKinds: readonly PointKind[];
  /** Returns whether `--link` and `--service` select the trial. */
  readonly isPlaceSelected: (trial: Trial) => boolean;
}

const POINT_KIND_TEXTS: Readonly<Record<PointKind, string>> = {
  message: 'faults at single messages',
  syscall: 'faults at writes to files',
  service: 'faults of whole services',
  link: 'half-open, read-only and refused connections',
  'start-up': 'faults during the start-up',
  race: 'races between requests',
};

/** The claims that can reveal lost data, and those that can reveal duplicated data. */
const LOSS_CLAIMS = ['no-lost-items', 'no-lost-writes'];
const DUPLICATE_CLAIMS = ['no-duplicates'];

/** The faults that no sweep injects. */
const PERMANENT_GAPS =
  'power loss, wrong clocks, slow or lossy networks, and several unrelated faults at once';
export const OTHER_SHARDS_TEXT = 'trials that belong to other shards';
const MAX_NAMED_POINTS = 10;

/**
 * A sweep has covered enough if at least one trial has been decided, and every other trial is inapplicable,
 * unsupported, or at an unreached point that the user has accepted. Only the lack of time excuses a trial that has not
 * run.
 */
export function isSweepCovered(coverage: SweepCoverage): boolean {
  const { progress, allowsPartial } = coverage;
  const acceptedPoints = listAcceptedPoints(coverage);
  const isDecided = (trial: Trial): boolean =>
    ['passed', 'accepted'].includes(progress.conclude(trial).status);
  const isExcused = (trial: Trial): boolean => {
    const { status } = progress.conclude(trial);
    if (status === 'not run') return allowsPartial;
    if (status === 'not reached') return acceptedPoints.includes(getPoint(trial).name);
    return status === 'inapplicable' || status === 'unsupported';
  };

  return (
    progress.unrecordedServices.every((name) => allowsPartial && progress.findStartProblem(name) === null) &&
    listChangedPoints(coverage).every(({ isCovered }) => isCovered) &&
    progress.trials.some(isDecided) &&
    progress.trials.every((trial) => isDecided(trial) || isExcused(trial))
  );
}

/** Lists what the sweep has not checked. Each entry completes the heading "Not checked". */
export function listUncheckedItems(coverage: SweepCoverage, quote: Quote): readonly string[] {
  const { progress, selectedKinds, isPlaceSelected } = coverage;
  const items = [...describeDataChecks(coverage), ...describeMissingKinds(coverage)];
  items.push(...progress.scope.state.omissions.map((text) => quoteAfterColon(text, quote)));
  for (const { service, omittedCount } of progress.startRecordings) {
    if (omittedCount > 0)
      items.push(`${omittedCount} further messages and writes during the start of ${service}`);
  }

  const trialsOfKinds = progress.allTrials.filter((trial) => selectedKinds.includes(getPoint(trial).kind));
  const { length: placeCount } = trialsOfKinds.filter(isPlaceSelected);
  if (placeCount < trialsOfKinds.length)
    items.push(
      `${trialsOfKinds.length - placeCount} trials at other links and services than the selected ones`,
    );
  if (placeCount > progress.trials.length)
    items.push(`${placeCount - progress.trials.length} ${OTHER_SHARDS_TEXT}`);

  // These reasons describe the lab or the machine.
  for (const [reason, sameTrials] of [
    ...groupByReason(progress, 'unsupported'),
    ...groupByReason(progress, 'inapplicable'),
  ]) {
    const variantNames = [...new Set(sameTrials.map((trial) => getMainStep(trial).variant))].join(', ');
    const countText = sameTrials.length === 1 ? 'one trial' : `${sameTrials.length} trials`;
    items.push(`${countText} (${variantNames}), because ${reason}`);
  }
  for (const name of listVanishedPoints(progress))
    items.push(`[${name}], which the project sent during the recording, but not during its trials`);

  const acceptedPoints = listAcceptedPoints(coverage);
  const acceptedNames = listUnreachedPoints(progress).filter((name) => acceptedPoints.includes(name));
  for (const name of acceptedNames) items.push(`[${name}], which was not reached, as you have accepted`);
  return [...items, PERMANENT_GAPS];
}

/** Lists the trials that have neither passed nor failed, each with the reason and with what the user can do. */
export function listUndecidedItems(coverage: SweepCoverage, quote: Quote): readonly string[] {
  const { progress } = coverage;
  const acceptedPoints = listAcceptedPoints(coverage);
  const items: string[] = [];

  for (const name of listUnreachedPoints(progress)) {
    if (acceptedPoints.includes(name)) continue;
    items.push(
      `[${name}] was not reached, even on a new project, so its faults had no effect. Make the workload cause it ` +
        `more often, or accept that it stays untested with --accept-unreached ${JSON.stringify(name)}, ` +
        'or under "unreached:" in your --baseline',
    );
  }

  for (const [reason, trials] of groupByReason(progress, 'inconclusive')) {
    const otherText = trials.length > 1 ? `, and in ${trials.length - 1} more trials` : '';
    const description = progress.scope.variants.describeTrials(trials.slice(0, 1));
    items.push(`Nothing could be decided when ${description}${otherText}. The reason: ${quote(reason)}`);
  }

  for (const serviceName of progress.unrecordedServices) {
    const problem = progress.findStartProblem(serviceName);
    if (problem !== null)
      items.push(`The first start of ${serviceName} could not be recorded: ${quote(problem)}`);
  }

  for (const name of acceptedPoints) {
    const isKnown = progress.points.some((point) => point.name === name);
    if (!isKnown)
      items.push(`The accepted point [${name}] was not recorded. Check its spelling, or remove it.`);
  }
  return items;
}

/** Says what `--changed` has covered. */
export function describeChanges(coverage: SweepCoverage): readonly string[] {
  const { memory, progress } = coverage;
  if (memory === null) return [];

  const points = listChangedPoints(coverage);
  const uncoveredPoints = points.filter(({ isCovered }) => !isCovered);
  const knownTrials = progress.trials.filter((trial) => !memory.isChanged(trial));
  const runCount = knownTrials.filter((trial) => progress.conclude(trial).status !== 'not run').length;

  const lines = memory.isEmpty ? ['No earlier sweep is remembered, so every fault point is new.'] : [];
  lines.push(
    `Covered: ${points.length - uncoveredPoints.length} of ${points.length} new or changed fault points, and ` +
      `${runCount} of the ${knownTrials.length} trials at other points, beginning with those that had waited longest.`,
  );
  const namedPoints = [
    ...uncoveredPoints,
    ...(memory.isEmpty ? [] : points.filter(({ isCovered }) => isCovered)),
  ];
  for (const { name, isCovered } of namedPoints.slice(0, MAX_NAMED_POINTS))
    lines.push(isCovered ? `New or changed: [${name}]` : `New or changed, and not tested: [${name}]`);
  return lines;
}

/** Withholds what follows the first colon of a text that begins with the lab's own words, such as a call's name. */
export function quoteAfterColon(text: string, quote: Quote): string {
  return text.replace(/(?<=: ).*/s, (quotedText) => quote(quotedText));
}

/**
 * Some points come and go by chance. A request on an error path therefore counts only behind a point that has changed
 * itself, and a message that may not recur never counts.
 */
function listChangedPoints(coverage: SweepCoverage) {
  const { progress, memory } = coverage;
  const acceptedPoints = listAcceptedPoints(coverage);
  const isChanged = ({ steps }: Trial): boolean =>
    steps.every(
      (step) => memory?.isChanged({ steps: [step] }) === true && !step.point.traits.includes('may-not-recur'),
    );
  const trialsByPoint = Map.groupBy(
    progress.trials.filter(isChanged),
    (trial) => `${getPoint(trial).kind} ${getPoint(trial).name}`,
  );
  const points = Array.from(trialsByPoint, ([key, trials]) => {
    const name = key.slice(key.indexOf(' ') + 1);
    const statuses = trials.map((trial) => progress.conclude(trial).status);
    return { name, isCovered: isPointCovered(statuses, { mayBeUnreached: acceptedPoints.includes(name) }) };
  });
  const unrecordedStarts = progress.unrecordedServices
    .map(createStartRecording)
    .filter(isChanged)
    .map((trial) => ({ name: getPoint(trial).name, isCovered: false }));
  return [...points, ...unrecordedStarts];
}

/** Returns the names of the points that need not be reached, as the recording has them. */
export function listAcceptedPoints({
  acceptedPoints,
  progress,
}: Pick<SweepCoverage, 'acceptedPoints' | 'progress'>): readonly string[] {
  return acceptedPoints.map((name) => resolvePointName(name, progress.points));
}

function describeDataChecks({ claimNames }: SweepCoverage): readonly string[] {
  const isClaimed = (names: readonly string[]): boolean => names.some((name) => claimNames.includes(name));
  const missingKinds = [
    ...(isClaimed(LOSS_CLAIMS) ? [] : ['lost']),
    ...(isClaimed(DUPLICATE_CLAIMS) ? [] : ['duplicated']),
  ];
  if (missingKinds.length === 0) return [];

  const exception = claimNames.includes('assertions')
    ? 'unless your own assertions or checks'
    : 'unless your own checks';
  const proxyText = isClaimed(EFFECT_CLAIMS)
    ? 'The lab itself compares only the kinds and counts of the rows, calls, mails and jobs of each request. '
    : '';
  return [
    `${missingKinds.join(' or ')} data, which goes unnoticed ${exception} look for it. ${proxyText}To let the lab ` +
      'check all data, give a workload the functions submit and list',
  ];
}

/** Describes the kinds of point that the user has left out, or that the recording has not found. */
function describeMissingKinds({ progress, selectedKinds }: SweepCoverage): readonly string[] {
  const { allTrials, unrecordedServices, points } = progress;
  const items = POINT_KINDS.flatMap((kind) => {
    if (!selectedKinds.includes(kind)) return [`${POINT_KIND_TEXTS[kind]}, which --only leaves out`];

    if (kind === 'start-up' && unrecordedServices.length > 0)
      return [
        `${POINT_KIND_TEXTS[kind]} of ${unrecordedServices.join(', ')}, which the sweep has not recorded yet`,
      ];

    const hasTrials = allTrials.some((trial) => getPoint(trial).kind === kind);
    return hasTrials ? [] : [`${POINT_KIND_TEXTS[kind]}, because the recording showed no place for them`];
  });

  const hasHttpPoint = points.some((point) => point.traits.includes('http'));
  if (!hasHttpPoint && selectedKinds.includes('message'))
    items.push('HTTP error responses, because the lab saw no HTTP request from one service to another');
  return items;
}

function listUnreachedPoints(progress: SweepProgress): readonly string[] {
  const unreachedTrials = [...groupByReason(progress, 'not reached').values()].flat();
  return [...new Set(unreachedTrials.map((trial) => getPoint(trial).name))];
}

/** Lists the points that were allowed not to recur, and at which no trial could take place. */
function listVanishedPoints(progress: SweepProgress): readonly string[] {
  const trials = progress.trials.filter((trial) => getPoint(trial).traits.includes('may-not-recur'));
  return Array.from(Map.groupBy(trials, (trial) => getPoint(trial).name))
    .filter(([, sameTrials]) =>
      sameTrials.every((trial) => progress.conclude(trial).status === 'inapplicable'),
    )
    .map(([name]) => name);
}

function groupByReason(progress: SweepProgress, status: TrialStatus): ReadonlyMap<string, readonly Trial[]> {
  const trials = progress.trials.filter((trial) => progress.conclude(trial).status === status);
  return Map.groupBy(trials, (trial) => progress.conclude(trial).reason ?? '');
}
