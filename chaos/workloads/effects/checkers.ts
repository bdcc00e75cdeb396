/**
 * The checks of effects, which need no code of the user. An effect is something that a server has accepted, and that
 * outlasts the request: a committed row, an accepted call, a mail or a published message.
 *
 * ./traffic-log.ts collects the effects, ./attribution.ts links them to the workload's requests, ./usual-effects.ts
 * learns from requests without a fault, and ./courses.ts and ./deviations.ts compare the others with those.
 */
import { z } from 'zod';
import { createFinding } from '../../core/checker.ts';
import type { Checker, SequenceArrow, Violation } from '../../core/checker.ts';
import type { Op } from '../../core/history/op.ts';
import { findBudgetMs } from '../../core/history/properties.ts';
import { TEST_PROCESS } from '../../core/link.ts';
import { Budget } from '../../core/util/files.ts';
import type { TargetWorkload } from '../../core/workload.ts';
import { DOUBTS, EFFECT_CLAIMS, listDeviations } from './deviations.ts';
import type { Deviation } from './deviations.ts';
import { EFFECT_EVENTS } from './history.ts';
import type { RequestCourse } from './history.ts';
import { countEffects } from './usual-effects.ts';

export const TIMEOUTS_CLAIM = 'no-endless-waits';

const CLAIM_TEXTS = {
  'no-repeated-writes': 'no request causes an effect more often than without a fault',
  'all-or-nothing': 'no other party accepts a request that commits nothing',
  'nothing-dropped': 'each request that succeeds or commits has its usual effects',
} as const;
const CUT_WARNING = 'A run had too many requests and effects, so its later ones were not checked.';
const MAX_ARROWS = 40;

/** The claims and their checkers. ../../compose/effects-workload.ts adds the part that observes a run. */
export const EFFECT_CHECKS: TargetWorkload = {
  name: 'effects',
  claims: {
    'no-repeated-writes': z
      .boolean()
      .optional()
      .describe(`requires that ${CLAIM_TEXTS['no-repeated-writes']}`),
    'all-or-nothing': Budget.describe(
      'how long a project may take to undo or record what another party has accepted',
    ),
    'nothing-dropped': Budget.describe(
      'how long the usual effects of a request may take after the last fault',
    ),
    [TIMEOUTS_CLAIM]: Budget.describe(
      'how long a service may wait for a response that a link fault holds back',
    ),
  },
  createCheckers: (claims) => {
    const timeoutMs = findBudgetMs(claims, TIMEOUTS_CLAIM);
    const effectCheckers = EFFECT_CLAIMS.filter((name) => name in claims).map(createEffectChecker);
    return timeoutMs === null ? effectCheckers : [...effectCheckers, createTimeoutsChecker(timeoutMs)];
  },
  open: () => null,
};

/** Lists what the checks have left out, if the operation records a comparison. */
export function listUncomparedEffects(op: Op): readonly string[] {
  if (!EFFECT_EVENTS.comparison.is(op)) return [];
  const { backgroundEffects, irregularRoutes } = op.value;
  return [
    ...backgroundEffects.map((name) => `the effects [${name}], which the lab cannot attribute to a request`),
    ...irregularRoutes.map((route) => `the effects of [${route}], which vary too much even without a fault`),
  ];
}

/** Lists what may be a bug, but fails no check, if the operation records a deviation. */
export function listEffectWarnings(op: Op): readonly string[] {
  if (EFFECT_EVENTS.comparison.is(op) && op.value.isCut) return [CUT_WARNING];
  if (!EFFECT_EVENTS.deviation.is(op)) return [];
  return listDeviations(op.value).flatMap((deviation) => formatWarning(deviation) ?? []);
}

/** Returns when a request began that has caused a repetition which no design could avoid, or else null. */
export function findUnavoidableRepetition(op: Op): number | null {
  if (!EFFECT_EVENTS.deviation.is(op)) return null;
  return listDeviations(op.value).some(({ doubt }) => doubt === DOUBTS.unavoidable)
    ? op.value.startedAt
    : null;
}

/** Returns when a request began whose work has stayed unfinished, even if that is only a warning, or else null. */
export function findUnfinishedRequest(op: Op): number | null {
  if (!EFFECT_EVENTS.deviation.is(op)) return null;
  return listDeviations(op.value).some(({ missing }) => missing.length > 0) ? op.value.startedAt : null;
}

function createEffectChecker(name: Deviation['claim']): Checker {
  return {
    name,
    claim: CLAIM_TEXTS[name],
    category: 'inference',
    begin: () => {
      const violations: Violation[] = [];
      const warnings = new Set<string>();
      let requestCount = 0;
      return {
        add: (op) => {
          if (EFFECT_EVENTS.comparison.is(op)) requestCount += op.value.requestCount;
          if (EFFECT_EVENTS.comparison.is(op) && op.value.isCut) warnings.add(`warning: ${CUT_WARNING}`);
          if (!EFFECT_EVENTS.deviation.is(op)) return;

          for (const deviation of listDeviations(op.value).filter(({ claim }) => claim === name)) {
            const warning = formatWarning(deviation);
            if (warning === null) violations.push(toViolation(deviation, op.value));
            else warnings.add(`warning: ${warning}`);
          }
        },
        evaluate: () => {
          // Only the first violations are reported, and they must show every symptom.
          const firsts = Array.from(
            Map.groupBy(violations, ({ symptom }) => symptom).values(),
            ([first]) => first as Violation,
          );
          const detail = [
            `${requestCount} requests were compared with their usual effects`,
            ...warnings,
          ].join('; ');
          return createFinding([...new Set([...firsts, ...violations])], detail, { requests: requestCount });
        },
      };
    },
  };
}

function createTimeoutsChecker(limitMs: number): Checker {
  return {
    name: TIMEOUTS_CLAIM,
    claim: 'no service waits for a response without a timeout',
    category: 'wait',
    begin: () => {
      const violations: Violation[] = [];
      return {
        add: (op) => {
          if (!EFFECT_EVENTS.outwaited.is(op) || op.value.waitedMs < limitMs) return;
          const { from, to, name, waitedMs } = op.value;
          const what = `${from} was still waiting for the response to "${name}" after ${waitedMs / 1_000} s`;
          violations.push({
            what,
            at: op.time,
            node: null,
            symptom: `No timeout: ${from} keeps waiting for ${to}`,
          });
        },
        evaluate: () => createFinding(violations, `no service has waited for ${limitMs / 1_000} s`),
      };
    },
  };
}

function formatWarning({ symptom, doubt }: Deviation): string | null {
  return doubt === null ? null : `${symptom.replace(/^[^:]*: /, '')}. This fails no check, since ${doubt}.`;
}

function toViolation(deviation: Deviation, course: RequestCourse): Violation {
  const { symptom, usual, missing, repeatedKind } = deviation;
  const repeated = course.effects.filter(
    ({ kind, isEmpty, link }) => kind === repeatedKind && !isEmpty && link !== 'shared',
  );
  const usualCount = usual.effects.find(({ kind }) => kind === repeatedKind)?.count ?? 1;
  const [first] = repeated;

  const origin = course.route === null ? course.to : course.route;
  const missingNames = missing.map(({ name }) => `"${name}"`).join(', ');
  const waitedSeconds = Math.round((course.waitedMs ?? 0) / 1_000);
  const what =
    first === undefined
      ? `${origin} still lacked ${missingNames} when the lab had waited ${waitedSeconds} s for a repair`
      : `${origin} caused "${first.name}" ${countEffects(repeated)} times, and at most ${usualCount} without a fault`;

  const surplus = new Set(repeated.slice(usualCount));
  const actualArrows = course.effects
    .filter(({ link }) => link !== 'shared')
    .map((effect) => {
      const { from, to, name, at, isEmpty, isResponseLost } = effect;
      const marks = { surplus: surplus.has(effect), unanswered: isResponseLost, empty: isEmpty };
      const mark = (['surplus', 'unanswered', 'empty'] as const).find((candidate) => marks[candidate]);
      return { arrow: { from, to, label: name, mark }, isLater: at > (course.endedAt ?? Infinity) };
    });
  const missingArrows = missing.map(({ from, to, name, isLater }) => ({
    arrow: { from, to, label: name, mark: 'missing' } as const,
    isLater,
  }));
  const usualArrows = usual.effects.flatMap(({ from, to, name, count, isLater }) =>
    Array.from({ length: Math.min(count, MAX_ARROWS) }, () => ({
      arrow: { from, to, label: name },
      isLater,
    })),
  );

  const sequence = {
    actual: frameArrows([...actualArrows, ...missingArrows], course, course.status),
    usual: frameArrows(usualArrows, course, usual.status),
  };
  return {
    what,
    at: course.startedAt,
    until: course.settledAt,
    likelyAt: first?.at,
    node: null,
    symptom,
    sequence,
  };
}

/** Puts the request before the effects, and its response before the later ones. */
function frameArrows(
  effects: readonly { readonly arrow: SequenceArrow; readonly isLater: boolean }[],
  { route, to }: RequestCourse,
  status: number | null,
): readonly SequenceArrow[] {
  const select = (isLater: boolean): readonly SequenceArrow[] =>
    effects.flatMap((effect) => (effect.isLater === isLater ? effect.arrow : [])).slice(0, MAX_ARROWS);
  if (route === null) return select(false);

  const response = status === null ? [] : [{ from: to, to: TEST_PROCESS, label: String(status) }];
  return [{ from: TEST_PROCESS, to, label: route }, ...select(false), ...response, ...select(true)];
}
