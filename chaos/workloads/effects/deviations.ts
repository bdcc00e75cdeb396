/** Compares the effects of one request with the usual ones of its route, by their kinds and counts. */
import type { EffectType } from '../../core/wire-protocol.ts';
import type { ActualEffect, RequestCourse, UsualCourse, UsualEffect } from './history.ts';
import { countEffects } from './usual-effects.ts';

export const REPEATED_WRITES_CLAIM = 'no-repeated-writes';
/** The claims that a repair may still fulfil, so that the lab waits for them. */
export const REPAIRABLE_CLAIMS = ['all-or-nothing', 'nothing-dropped'] as const;
export const EFFECT_CLAIMS = [REPEATED_WRITES_CLAIM, ...REPAIRABLE_CLAIMS] as const;

export interface Deviation {
  readonly claim: (typeof EFFECT_CLAIMS)[number];
  /** Says what has gone wrong, in words that are the same whenever it happens. */
  readonly symptom: string;
  /** Why the deviation may be no bug. It is then only a warning. */
  readonly doubt: string | null;
  /** The course without a fault that comes closest. */
  readonly usual: UsualCourse;
  readonly repeatedKind?: number;
  readonly missing: readonly UsualEffect[];
}

export const DOUBTS = {
  unavoidable:
    'no design can avoid that, because the sender could not know or record that the first one was accepted',
  read: 'the request may change nothing, or may be safe to repeat',
  varying: 'the repetitions have different values, and may be meant to occur',
  misattributed: 'the lab is not sure which request has caused each of them',
  unseen: 'the server may have done so at a moment at which the lab could not see or attribute it',
  compensated: 'the request has caused unusual effects instead, which may make up for that',
  isolated: 'no fault was near that request, and the route may vary by itself',
  redirected: 'its response is a page or a redirection, which may report an error',
  cursor: 'the work itself was done, and one statement may have recorded it for several requests',
  harmless: 'the request has failed, and the rows that it has left may be harmless',
} as const;

const DUPLICATE_TITLES: Readonly<Partial<Record<EffectType, string>>> = {
  insert: 'Duplicate row',
  increment: 'Duplicate change',
  post: 'Duplicate call',
  mail: 'Duplicate mail',
};
const ROW_EFFECTS: readonly EffectType[] = ['insert', 'increment', 'update', 'remove'];
/** Matches the tables that are meant to get a row for every attempt, by their words in small letters. */
const JOURNAL_PATTERN =
  /audit|webhook|\blogs?\b|(?:\b(?:run|lock|lease|job)|attempt|histor(?:y|ie)|event|result|session|outbox|inbox)s?$/;
/** One sample does not show that an effect always occurs. */
const MIN_SAMPLE_COUNT = 2;

export function listDeviations(course: RequestCourse): readonly Deviation[] {
  const lastingEffects = course.effects.filter(({ isEmpty, link }) => !isEmpty && link !== 'shared');
  const repetitions = Array.from(
    Map.groupBy(lastingEffects, ({ kind }) => kind).values(),
    (sameEffects) => findRepetition(sameEffects as [ActualEffect], course) ?? [],
  );
  const omission = course.waitedMs === null ? null : findOmission(course);
  const deviations = [...repetitions.flat(), ...(omission === null ? [] : [omission])];
  return course.isIsolated
    ? deviations.map((deviation) => ({ ...deviation, doubt: DOUBTS.isolated }))
    : deviations;
}

export function isJournalEntry({ effect, name }: Pick<UsualEffect, 'effect' | 'name'>): boolean {
  const words = name.replaceAll(/_|(?<=[a-z])(?=[A-Z])/g, ' ').toLowerCase();
  return effect === 'insert' && JOURNAL_PATTERN.test(words);
}

function findRepetition(
  effects: readonly [ActualEffect, ...ActualEffect[]],
  course: RequestCourse,
): Deviation | null {
  const [first] = effects;
  const { kind, effect, name, to } = first;
  const title = DUPLICATE_TITLES[effect];
  const getCount = (usual: UsualCourse): number =>
    usual.effects.find((other) => other.kind === kind)?.count ?? 0;
  const [usual] = course.usual.toSorted((a, b) => getCount(b) - getCount(a));
  if (title === undefined || usual === undefined || countEffects(effects) <= Math.max(1, getCount(usual)))
    return null;

  const hasEqualValues = new Set(effects.map(({ content }) => content)).size < effects.length;
  // An effect that only a fault causes, such as a refund, has no usual count.
  if (getCount(usual) === 0 && (effect !== 'post' || !hasEqualValues)) return null;
  const remainingCount = countEffects(effects) - countUndoings(first, course);
  if (isHandOver(first, usual) || remainingCount <= Math.max(1, getCount(usual))) return null;

  const hasVaryingCount = new Set(course.usual.map(getCount).filter((count) => count > 0)).size > 1;
  const hasLostResponse = effects.some(({ isResponseLost }) => isResponseLost);
  const isUnavoidable = hasLostResponse || effects.slice(1).some(({ followsOutage }) => followsOutage);
  const isRetry = hasEqualValues && hasLostResponse;
  const isJournal = isJournalEntry(first);
  const doubt = findDoubt({
    unavoidable: effect === 'mail' && isUnavoidable,
    read: effects.every(({ isDoubtful }) => isDoubtful),
    varying: isJournal ? !isRetry : (hasVaryingCount || effect === 'increment') && !hasEqualValues,
    compensated: listUnusualEffects(course).some((other) => other.to === to && other.effect === 'remove'),
    misattributed: effects.some(({ link }) => link === 'likely') && !isRetry,
  });
  const symptom = `${title}: ${course.route ?? first.from} makes ${to} accept "${name}" more than once`;
  return { claim: REPEATED_WRITES_CLAIM, symptom, doubt, usual, repeatedKind: kind, missing: [] };
}

function findOmission(course: RequestCourse): Deviation | null {
  const { route, isAccepted, unseenKinds } = course;
  const closest = findClosestCourse(course);
  if (closest === null || closest.missing.length === 0) return findEmptyPage(course);

  const { usual, missing } = closest;
  const doneRows = usual.effects.filter(
    (effect) => isRow(effect) && isPresent(effect, course, { countsEmpty: false }),
  );
  // Only an effect that is the request's own obliges it to the others.
  const ownKinds = course.effects.flatMap(({ kind, link, isEmpty }) =>
    link === 'shared' || isEmpty ? [] : kind,
  );
  const ownEffects = usual.effects.filter(({ kind }) => ownKinds.includes(kind));
  const outsideEffect = ownEffects.find(
    (effect) => ['post', 'mail'].includes(effect.effect) && !effect.isLater && isRequired(effect, usual),
  );
  // A report to a further party, such as an error tracker, makes up for nothing.
  const compensated = listUnusualEffects(course).some(
    ({ effect, to }) => effect !== 'publish' && usual.effects.some((other) => other.to === to),
  );
  if (outsideEffect !== undefined && countUndoings(outsideEffect, course) > 0) return null;

  if (!isAccepted && outsideEffect !== undefined && doneRows.length === 0 && missing.some(isRow)) {
    const { to, name } = outsideEffect;
    const symptom = `Accepted without a record: ${route} makes ${to} accept "${name}", but commits none of its rows`;
    const unseen = missing.some(
      (effect) => isRow(effect) && !effect.isLater && unseenKinds.includes(effect.kind),
    );
    return { claim: 'all-or-nothing', symptom, doubt: findDoubt({ unseen, compensated }), usual, missing };
  }
  if (!isAccepted && !ownEffects.some(isRow)) return findEmptyPage(course);

  // A request that has failed half way is meant to leave the rest undone, unless another party has acted on it.
  const lastRowIndex = usual.effects.findLastIndex((effect) => isRow(effect) && !effect.isLater);
  const hasCommittedAll = usual.effects
    .slice(0, lastRowIndex + 1)
    .every((effect) => effect.isLater || !missing.includes(effect));
  const hasAddedData = ownEffects.some(({ effect }) => effect === 'insert' || effect === 'increment');
  const harmless = !isAccepted && outsideEffect === undefined && !(hasCommittedAll && hasAddedData);

  // A job that was never published and one that a worker has lost are different bugs.
  const firstAbsent = usual.effects.find(
    (effect) => !effect.isDoubtful && !isPresent(effect, course, { countsEmpty: true }),
  );
  const symptom =
    isAccepted && doneRows.length === 0
      ? `False success: ${route} succeeds without its usual effects`
      : `Dropped work: ${route} commits, but ${firstAbsent?.from} never finishes the work`;
  const unseen = missing.every(({ kind }) => unseenKinds.includes(kind));
  const hasRun = ({ kind }: UsualEffect): boolean => course.effects.some((effect) => effect.kind === kind);
  const cursor =
    ownEffects.some((effect) => effect.isLater && isRequired(effect, usual)) &&
    missing.every(
      (effect) => effect.isLater && ['update', 'remove'].includes(effect.effect) && !hasRun(effect),
    );
  const misattributed = course.effects.some(
    ({ link, at }) => link === 'likely' && at <= (course.endedAt ?? Infinity),
  );
  const doubt = findDoubt({ harmless, unseen, compensated, cursor, misattributed });
  return { claim: 'nothing-dropped', symptom, doubt, usual, missing };
}

/** Notices a request that has caused nothing, although its page or redirection has the status of a success. */
function findEmptyPage({
  route,
  status,
  isAccepted,
  effects,
  usual: courses,
}: RequestCourse): Deviation | null {
  const sameCourses = courses.filter((other) => other.status === status);
  const [usual] = sameCourses;
  if (isAccepted || (status ?? Infinity) >= 400 || effects.length > 0 || usual === undefined) return null;
  if (sameCourses.some((other) => other.effects.length === 0)) return null;

  const symptom = `False success: ${route} succeeds without its usual effects`;
  return { claim: 'nothing-dropped', symptom, doubt: DOUBTS.redirected, usual, missing: usual.effects };
}

/**
 * Returns the usual course of which the request lacks least. A success is compared with the successes of the same
 * status, and a failure with any course that has all of its effects.
 */
function findClosestCourse(course: RequestCourse): Pick<Deviation, 'usual' | 'missing'> | null {
  const unusualEffects = listUnusualEffects(course);
  const knownEffects = course.effects.filter(
    (effect) => !effect.isEmpty && effect.link !== 'shared' && !unusualEffects.includes(effect),
  );
  const hasAllEffects = ({ effects }: UsualCourse): boolean =>
    knownEffects.every(({ kind }) => effects.some((effect) => effect.kind === kind));

  const comparable = course.usual.filter(({ status }) => !course.isAccepted || status === course.status);
  const candidates = comparable.filter(hasAllEffects);
  if (comparable.reduce((sum, { sampleCount }) => sum + sampleCount, 0) < MIN_SAMPLE_COUNT) return null;

  const comparisons = candidates.map((usual) => ({
    usual,
    missing: usual.effects.filter(
      (effect) => isRequired(effect, usual) && !isPresent(effect, course, { countsEmpty: true }),
    ),
  }));
  return comparisons.toSorted((a, b) => a.missing.length - b.missing.length)[0] ?? null;
}

/**
 * An insert that was ignored shows that its row exists, and an update without a row may only reflect other data than
 * usual. Later work that finds no row, however, has come too early or too late.
 */
function isPresent(
  usual: UsualEffect,
  { effects }: RequestCourse,
  { countsEmpty }: { countsEmpty: boolean },
): boolean {
  const mayBeEmpty = countsEmpty && (usual.effect === 'insert' || !usual.isLater);
  return effects.some(({ kind, isEmpty }) => kind === usual.kind && (mayBeEmpty || !isEmpty));
}

function isRequired(effect: UsualEffect, usual: UsualCourse): boolean {
  return !effect.isDoubtful && !isHandOver(effect, usual);
}

/** A call or a message that makes another service write is judged by that service's effects. */
function isHandOver({ effect, from, to }: UsualEffect | ActualEffect, { effects }: UsualCourse): boolean {
  if (effect === 'publish') return effects.some((other) => other.isLater && other.effect !== 'publish');
  return effects.some((other) => other.from === to && other.to !== from);
}

/** Counts the unusual effects that may each undo this one: a call such as a refund, or a change of the same table. */
function countUndoings(
  { kind, to, effect, name }: UsualEffect | ActualEffect,
  course: RequestCourse,
): number {
  const getTable = (statement: string): string => statement.slice(statement.lastIndexOf(' '));
  const undoings = listUnusualEffects(course).filter((other) => {
    if (other.to !== to || other.kind === kind || other.isDoubtful) return false;
    return !ROW_EFFECTS.includes(effect) || getTable(other.name) === getTable(name);
  });
  return countEffects(undoings);
}

function listUnusualEffects({ effects, usual }: RequestCourse): readonly ActualEffect[] {
  const usualKinds = new Set(usual.flatMap((course) => course.effects.map(({ kind }) => kind)));
  return effects.filter(({ kind, isEmpty }) => !isEmpty && !usualKinds.has(kind));
}

function isRow({ effect }: UsualEffect): boolean {
  return ROW_EFFECTS.includes(effect);
}

/** Returns the text of the first doubt that applies. */
function findDoubt(conditions: Readonly<Partial<Record<keyof typeof DOUBTS, boolean>>>): string | null {
  const names = Object.keys(conditions) as (keyof typeof DOUBTS)[];
  const name = names.find((candidate) => conditions[candidate] === true);
  return name === undefined ? null : DOUBTS[name];
}
