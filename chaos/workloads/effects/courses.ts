/** Selects the requests of a run that a fault may have affected, and puts each beside its route's usual effects. */
import { MAX_WORD_COUNT } from '../../backends/proxy/words.ts';
import type { AttributedEffect, Attribution, Trace } from './attribution.ts';
import { listDeviations } from './deviations.ts';
import type { ActualEffect, DelayedRequest, RequestCourse } from './history.ts';
import { overlaps } from './traffic-log.ts';
import type { LoggedEffect, TrafficLog } from './traffic-log.ts';
import { addSamples, describeEffect } from './usual-effects.ts';
import type { UsualEffects } from './usual-effects.ts';

/** A request that equals a failed one is its retry, unless the workload sends it more often than this. */
const MAX_RETRIES = 5;
/** A server may confirm a write this long after its request has ended, or after the request's previous effect. */
const LATE_COMMIT_MS = 1_000;
/** A connection that a fault has broken may fail a request this long after the fault. */
const AFTERMATH_MS = 2_000;
/** Fewer other inserts than this do not show that the inserts of a kind usually differ. */
const MIN_OTHER_INSERTS = 2;

/** @param waitedMs See `RequestCourse`. */
export function listCourses(
  log: TrafficLog,
  attribution: Attribution,
  learned: UsualEffects,
  waitedMs: number | null,
): readonly RequestCourse[] {
  const traces = shareEffectsOfRetries(attribution.traces);
  const builder = new CourseBuilder(log, attribution, learned, waitedMs);
  const isDisturbed = ({ request, effects }: Trace): boolean => {
    const endedAt = Math.max(request.endedAt + learned.settlingMs, getLastOwnEffectAt(effects));
    return log.faults.some((fault) => overlaps(fault, request.startedAt - AFTERMATH_MS, endedAt));
  };

  // A route may vary by itself. If many undisturbed requests deviate, however, a fault has left damage.
  const undisturbedTraces = traces.filter((trace) => !isDisturbed(trace));
  const firstFaultAt = log.faults[0]?.startedAt ?? Infinity;
  const samples = new Set(undisturbedTraces.filter(({ request }) => request.startedAt < firstFaultAt));
  const laterTraces = undisturbedTraces.filter((trace) => !samples.has(trace));
  const isolatedTraces = new Set<Trace>();
  const lastRequestAt = log.requests.at(-1)?.startedAt ?? 0;
  for (const sameTraces of Map.groupBy(laterTraces, ({ request }) => request.route).values()) {
    // The effects of the last requests may still be on their way.
    const settledTraces = sameTraces.filter(
      ({ request }) => request.endedAt + learned.settlingMs <= lastRequestAt,
    );
    const deviating = settledTraces.filter(
      (trace) => listDeviations(builder.build(trace, learned)).length > 0,
    );
    if (4 * deviating.length <= settledTraces.length)
      for (const trace of deviating) isolatedTraces.add(trace);
  }

  const usual = addSamples(learned, [...samples]);
  const courses = traces
    .filter((trace) => !samples.has(trace))
    .map((trace) => ({ ...builder.build(trace, usual), isIsolated: isolatedTraces.has(trace) }));
  const comparedKinds = new Set(
    [...usual.coursesByRoute.values()].flat().flatMap(({ effects }) => effects.map(({ kind }) => kind)),
  );
  const otherInserts = log.effects.filter(
    (effect) =>
      effect.effect === 'insert' &&
      effect.isEmpty !== true &&
      !comparedKinds.has(describeEffect(effect).kind),
  );
  return [
    ...courses.filter((course) => course.usual.length > 0),
    ...findRetriedInserts(otherInserts, log.effects).map((inserts) => builder.buildWithoutRequest(inserts)),
  ];
}

/** Lists the requests whose own work has gone on for much longer than it does without a fault. */
export function listDelayedRequests(
  courses: readonly RequestCourse[],
  { settlingMs }: UsualEffects,
): readonly DelayedRequest[] {
  return courses.flatMap(({ effects, startedAt, endedAt }) => {
    const lastEffectAt = effects.findLast(({ link, isEmpty }) => link !== 'shared' && !isEmpty)?.at ?? 0;
    return lastEffectAt > (endedAt ?? Infinity) + settlingMs ? { startedAt, lastEffectAt } : [];
  });
}

class CourseBuilder {
  readonly #log: TrafficLog;
  readonly #waitedMs: number | null;
  /** For each kind, the latest time of an effect that may belong to another request than it seems to. */
  readonly #lastStrayAtByKind = new Map<number, number>();
  readonly #idsByHash = new Map<string, number>();

  constructor(
    log: TrafficLog,
    { traces, strays }: Attribution,
    learned: UsualEffects,
    waitedMs: number | null,
  ) {
    this.#log = log;
    this.#waitedMs = waitedMs;

    const surplus = traces.flatMap((trace) => listDoubtfulSurplus(trace, learned));
    // A large batch may serve requests whose words were cut off.
    const batches = log.effects.filter(({ words }) => words.length >= MAX_WORD_COUNT);
    for (const effect of [...strays, ...surplus, ...batches].toSorted((a, b) => a.at - b.at)) {
      if (effect.isEmpty !== true) this.#lastStrayAtByKind.set(describeEffect(effect).kind, effect.at);
    }
  }

  build({ request, effects }: Trace, usualEffects: UsualEffects): RequestCourse {
    const { coursesByRoute, backgroundKinds, settlingMs } = usualEffects;
    const { route, to, startedAt, endedAt, status, isAccepted } = request;
    const usual = coursesByRoute.get(route) ?? [];
    // A timer may still be finishing a request that has failed.
    const activeUntil = Math.max(endedAt, getLastOwnEffectAt(effects));
    const unseenEffects = usual
      .flatMap((course) => course.effects)
      .filter(({ kind, to: service, isLater }) => {
        const dueAt = isLater ? Infinity : activeUntil + LATE_COMMIT_MS;
        const hasGap = this.#log.gaps.some(
          (gap) => gap.service === service && overlaps(gap, startedAt, dueAt),
        );
        return hasGap || (this.#lastStrayAtByKind.get(kind) ?? -Infinity) >= startedAt;
      });

    return {
      route,
      to,
      startedAt,
      endedAt: status === null ? null : endedAt,
      settledAt: status === null ? undefined : Math.max(endedAt + settlingMs, effects.at(-1)?.effect.at ?? 0),
      status,
      // A status that is no usual one reports no success, whatever its class.
      isAccepted: isAccepted && usual.some((course) => course.status === status),
      isIsolated: false,
      effects: this.#toActualEffects(effects.filter(({ effect }) => !backgroundKinds.has(effect.kind))),
      usual,
      unseenKinds: [...new Set(unseenEffects.map(({ kind }) => kind))],
      waitedMs: this.#waitedMs,
    };
  }

  buildWithoutRequest(inserts: readonly [LoggedEffect, ...LoggedEffect[]]): RequestCourse {
    const [first] = inserts;
    const usualEffect = { ...describeEffect(first), count: 1, isLater: false };
    return {
      route: null,
      to: first.from,
      startedAt: first.at,
      endedAt: null,
      status: null,
      isAccepted: false,
      isIsolated: false,
      effects: this.#toActualEffects(inserts.map((effect) => ({ effect, link: 'certain' }))),
      usual: [{ status: null, sampleCount: MIN_OTHER_INSERTS, effects: [usualEffect] }],
      unseenKinds: [],
      waitedMs: null,
    };
  }

  #toActualEffects(effects: readonly AttributedEffect[]): readonly ActualEffect[] {
    const previousAtByKind = new Map<string, number>();
    return effects.map(({ effect, link }) => {
      const { kind, at, from, to, fingerprint, key, isEmpty = false, isResponseLost } = effect;
      const previousAt = previousAtByKind.get(kind) ?? at;
      previousAtByKind.set(kind, at);
      const followsOutage = this.#log.outages.some(
        (outage) => [from, to].includes(outage.service) && overlaps(outage, previousAt, at),
      );

      const ids = { content: this.#getId(fingerprint), key: key === undefined ? null : this.#getId(key) };
      return { ...describeEffect(effect), ...ids, at, link, isEmpty, isResponseLost, followsOutage };
    });
  }

  #getId(hash: string): number {
    return this.#idsByHash.getOrInsert(hash, this.#idsByHash.size);
  }
}

function getLastOwnEffectAt(effects: readonly AttributedEffect[]): number {
  return effects.findLast(({ link }) => link !== 'shared')?.effect.at ?? 0;
}

/** Lists the effects that a request has more often than usual, unless a strong word shows that all are its own. */
function listDoubtfulSurplus(
  { request, effects }: Trace,
  { coursesByRoute }: UsualEffects,
): readonly LoggedEffect[] {
  const usualEffects = coursesByRoute.get(request.route)?.flatMap((course) => course.effects) ?? [];
  const ownEffects = effects.flatMap(({ effect, link }) =>
    link === 'shared' || effect.isEmpty === true ? [] : effect,
  );

  return Array.from(Map.groupBy(ownEffects, ({ kind }) => kind).values()).flatMap((group) => {
    const [first] = group as [LoggedEffect];
    const { kind } = describeEffect(first);
    const isUsual =
      group.length === 1 || usualEffects.some((usual) => usual.kind === kind && usual.count >= group.length);
    const isOwn = first.words.some((word) => word > 0 && group.every(({ words }) => words.includes(word)));
    return isUsual || isOwn ? [] : group;
  });
}

/** If the workload repeats a failed request, each attempt may do a part of the work. */
function shareEffectsOfRetries(traces: readonly Trace[]): readonly Trace[] {
  const getContent = ({ request }: Trace): string => `${request.route} ${request.words.join()}`;
  const tracesByContent = Map.groupBy(traces, getContent);

  return traces.map((trace) => {
    const attempts = tracesByContent.get(getContent(trace)) ?? [];
    if (attempts.length === 1 || attempts.length > MAX_RETRIES || attempts[0]?.request.isAccepted === true)
      return trace;

    const otherEffects = attempts.flatMap((other) => (other === trace ? [] : other.effects));
    const sharedEffects = otherEffects.map(({ effect }) => ({ effect, link: 'shared' }) as const);
    return { ...trace, effects: [...trace.effects, ...sharedEffects] };
  });
}

/**
 * Finds the inserts that were committed again with the same values after their response was lost. This needs no
 * request, so it also works for a timer, and for a workload that does not use HTTP.
 */
function findRetriedInserts(
  inserts: readonly LoggedEffect[],
  allEffects: readonly LoggedEffect[],
): readonly (readonly [LoggedEffect, ...LoggedEffect[]])[] {
  const removals = allEffects.filter(({ effect, isEmpty }) => effect === 'remove' && isEmpty !== true);
  const isRetry = (group: readonly LoggedEffect[]): group is [LoggedEffect, ...LoggedEffect[]] =>
    group.length > 1 && group.slice(0, -1).every(({ isResponseLost }) => isResponseLost);
  // A cascade or a trigger may extend a removal to any other table.
  const mayBeUndone = ([first, ...others]: readonly [LoggedEffect, ...LoggedEffect[]]): boolean =>
    removals.some(
      ({ to, at }) => to === first.to && at >= first.at && others.some((other) => at <= other.at),
    );

  return Array.from(Map.groupBy(inserts, ({ kind }) => kind).values()).flatMap((sameKind) => {
    const groups = [...Map.groupBy(sameKind, ({ fingerprint }) => fingerprint).values()];
    const otherGroups = groups.filter((group) => !isRetry(group));
    const doInsertsDiffer =
      otherGroups.length >= MIN_OTHER_INSERTS && otherGroups.every(({ length }) => length === 1);
    return doInsertsDiffer ? groups.filter(isRetry).filter((group) => !mayBeUndone(group)) : [];
  });
}
