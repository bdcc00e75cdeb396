/** Learns from requests without a fault which effects each route usually causes. */
import { crc32 } from 'node:zlib';
import type { Attribution, Trace } from './attribution.ts';
import type { UsualCourse, UsualEffect } from './history.ts';
import type { LoggedEffect } from './traffic-log.ts';

export interface UsualEffects {
  readonly coursesByRoute: ReadonlyMap<string, readonly UsualCourse[]>;
  /** The kinds that also occur without a request, each with its description. They are not compared. */
  readonly backgroundKinds: ReadonlyMap<string, string>;
  /** How long after its response a request may still cause effects. */
  readonly settlingMs: number;
}

/** A request is a sample only if at least this much time has passed since its response. */
export const MIN_SETTLING_MS = 1_500;
const MAX_STRAY_SHARE = 0.1;
/** A route that goes in more ways than this has no usual effects. */
const MAX_COURSES = 30;

/** @param until The beginning of the first fault, or else the end of the run. */
export function learnUsualEffects({ traces, strays }: Attribution, until: number): UsualEffects {
  const isCounted = ({ at, isEmpty }: LoggedEffect): boolean => at < until && isEmpty !== true;
  const ownEffects = traces.flatMap(({ effects }) => effects.map(({ effect }) => effect)).filter(isCounted);
  const ownEffectsByKind = Map.groupBy(ownEffects, ({ kind }) => kind);
  const backgroundKinds = new Map<string, string>();
  for (const [kind, sameStrays] of Map.groupBy(strays.filter(isCounted), (effect) => effect.kind)) {
    const [{ from, to, name }] = sameStrays as [LoggedEffect];
    if (sameStrays.length > MAX_STRAY_SHARE * (ownEffectsByKind.get(kind)?.length ?? 0))
      backgroundKinds.set(kind, `${from} → ${to}, ${name}`);
  }

  let settlingMs = MIN_SETTLING_MS;
  for (const { request, effects } of traces) {
    const latest = effects.findLast(
      ({ effect, link }) => link === 'certain' && isCounted(effect) && !backgroundKinds.has(effect.kind),
    );
    settlingMs = Math.max(settlingMs, 2 * ((latest?.effect.at ?? 0) - request.endedAt));
  }

  const samples = traces.filter(
    ({ request, effects }) =>
      request.endedAt + settlingMs <= until && effects.every(({ effect }) => effect.at < until),
  );
  return addSamples({ coursesByRoute: new Map(), backgroundKinds, settlingMs }, samples);
}

export function addSamples(usual: UsualEffects, samples: readonly Trace[]): UsualEffects {
  const coursesByRoute = new Map(usual.coursesByRoute);
  for (const [route, sameSamples] of Map.groupBy(samples, ({ request }) => request.route)) {
    if (coursesByRoute.get(route)?.length === 0) continue;
    const courses = [
      ...(coursesByRoute.get(route) ?? []),
      ...sameSamples.map((sample) => toCourse(sample, usual)),
    ];
    const mergedCourses = Array.from(Map.groupBy(courses, getCourseKey).values(), (same) =>
      same.reduce(mergeCourses),
    );
    coursesByRoute.set(route, mergedCourses.length > MAX_COURSES ? [] : mergedCourses);
  }
  return { ...usual, coursesByRoute };
}

/** Lists the routes that go in too many ways to be compared. */
export function listIrregularRoutes({ coursesByRoute }: UsualEffects): readonly string[] {
  return Array.from(coursesByRoute).flatMap(([route, courses]) => (courses.length === 0 ? route : []));
}

/** Returns the fields of an effect that may be recorded. */
export function describeEffect(effect: LoggedEffect): Omit<UsualEffect, 'count' | 'isLater'> {
  const { kind, name, from, to, isDoubtful = false } = effect;
  return { kind: crc32(kind), effect: effect.effect, name, from, to, isDoubtful };
}

/** Effects with the same idempotency key count once. */
export function countEffects(
  effects: readonly { readonly key?: string | number | null | undefined }[],
): number {
  return new Set(effects.map(({ key }) => key ?? Symbol())).size;
}

function toCourse({ request, effects }: Trace, { backgroundKinds }: UsualEffects): UsualCourse {
  const lastingEffects = effects.filter(
    ({ effect }) => effect.isEmpty !== true && !backgroundKinds.has(effect.kind),
  );
  const groups = Map.groupBy(lastingEffects, ({ effect }) => effect.kind).values();
  const usualEffects = Array.from(groups, (group) => {
    const ownEffects = group.filter(({ link }) => link !== 'shared').map(({ effect }) => effect);
    const [{ effect: first }] = group as [(typeof group)[number]];
    const count = Math.max(1, countEffects(ownEffects));
    return { ...describeEffect(first), count, isLater: first.at > request.endedAt };
  });
  return { status: request.status, sampleCount: 1, effects: usualEffects };
}

function getCourseKey({ status, effects }: UsualCourse): string {
  return `${status} ${effects
    .map(({ kind, count }) => `${kind}×${count}`)
    .toSorted()
    .join()}`;
}

/** A fast worker may be done before the response, so an effect is later if it was in any sample. */
function mergeCourses(first: UsualCourse, second: UsualCourse): UsualCourse {
  const isLaterInSecond = ({ kind }: UsualEffect): boolean =>
    second.effects.some((effect) => effect.kind === kind && effect.isLater);
  const effects = first.effects.map((effect) => ({
    ...effect,
    isLater: effect.isLater || isLaterInSecond(effect),
  }));
  return { ...first, sampleCount: first.sampleCount + second.sampleCount, effects };
}
