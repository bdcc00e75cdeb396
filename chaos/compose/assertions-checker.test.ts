import { CheckerSet } from '../core/checker.ts';
import { LAB_EVENTS } from '../core/history/events.ts';
import { COMMAND_CALL_NAME } from '../workloads/custom/history.ts';
import { EFFECT_EVENTS } from '../workloads/effects/history.ts';
import type { RequestCourse } from '../workloads/effects/history.ts';
import { assertionsChecker } from './assertions-checker.ts';
import type { FailedCommandOutput } from './assertions-checker.ts';
import type { FailureKind } from './error-kind.ts';
import { findLongestDeadlineMs } from './request-errors.ts';

const CALL = { process: 0, f: COMMAND_CALL_NAME, node: 'api' };
/** The command runs from 1 s to 30 s. */
const DELAYS = {
  'a little': { startedAt: 2_000, lastEffectAt: 5_000 },
  'by 10 s': { startedAt: 2_000, lastEffectAt: 12_000 },
  'beyond the run': { startedAt: 2_000, lastEffectAt: 31_000 },
  'in another run': { startedAt: 31_000, lastEffectAt: 50_000 },
};

it.each<[FailureKind, string, readonly (keyof typeof DELAYS | 'for ever')[], string]>([
  ['late', 'within 10 s', ['by 10 s'], 'pass'],
  ['late', 'after 9500ms', ['by 10 s'], 'pass'],
  ['late', 'in time', ['beyond the run'], 'pass'],
  ['late', 'in time', ['by 10 s'], 'unknown'],
  ['late', 'after 20 attempts', ['by 10 s'], 'unknown'],
  ['late', 'within 1 minute', ['by 10 s'], 'unknown'],
  ['late', 'within 1 s\nno mail within 20 s', ['by 10 s'], 'unknown'],
  ['late', 'within 10 s', ['a little'], 'unknown'],
  ['late', 'within 10 s', [], 'unknown'],
  ['late', 'within 10 s', ['in another run'], 'unknown'],
  ['late', 'within 10 s', ['by 10 s', 'for ever'], 'unknown'],
  ['undecided', 'within 10 s', ['by 10 s'], 'unknown'],
  ['assertion', 'within 10 s', ['by 10 s'], 'fail'],
])(
  'judges a failure of the kind %s, %j, beside work that is delayed %j, as %s',
  (failure, text, delays, verdict) => {
    const error = `not shipped ${text}`;
    const value: FailedCommandOutput = { failure, deadlineMs: findLongestDeadlineMs(error.split('\n')) };
    const checkers = new CheckerSet([assertionsChecker], []);
    checkers.add({ ...LAB_EVENTS.mark.createOp('steady'), time: 0 });
    checkers.add({ ...CALL, type: 'invoke', value: null, time: 1_000 });
    checkers.add({ ...CALL, type: 'info', value, error, time: 30_000 });

    for (const delay of delays) {
      const op =
        delay === 'for ever'
          ? EFFECT_EVENTS.deviation.createOp(createUnfinished(2_000))
          : EFFECT_EVENTS.delays.createOp([DELAYS[delay]]);
      checkers.add({ ...op, time: 60_000 });
    }

    expect(checkers.evaluate()[0]?.verdict).toBe(verdict);
  },
);

/** Creates a request whose mail the lab has not seen, which is only a warning. */
function createUnfinished(startedAt: number): RequestCourse {
  const ends = { from: 'worker', to: 'smtp' };
  const mail = {
    ...ends,
    kind: 1,
    effect: 'mail',
    name: 'mail',
    isDoubtful: false,
    count: 1,
    isLater: true,
  } as const;
  return {
    route: 'POST /orders',
    to: 'api',
    startedAt,
    endedAt: startedAt,
    status: 201,
    isAccepted: true,
    isIsolated: false,
    effects: [],
    usual: [{ status: 201, sampleCount: 2, effects: [mail] }],
    unseenKinds: [mail.kind],
    waitedMs: 0,
  };
}
