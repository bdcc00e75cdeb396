import { CheckerSet } from '../core/checker.ts';
import { LAB_EVENTS } from '../core/history/events.ts';
import { History } from '../core/history/history.ts';
import { COMMAND_CALL_NAME } from '../workloads/custom/history.ts';
import { EFFECT_EVENTS } from '../workloads/effects/history.ts';
import type { RequestCourse } from '../workloads/effects/history.ts';
import { assertionsChecker } from './assertions-checker.ts';
import type { FailureKind } from './error-kind.ts';

type Work = 'delayed' | 'delayed in another run' | 'unfinished';

it.each<[FailureKind, readonly Work[], string]>([
  ['late', ['delayed'], 'pass'],
  ['late', [], 'unknown'],
  ['late', ['delayed in another run'], 'unknown'],
  ['late', ['delayed', 'unfinished'], 'unknown'],
  ['undecided', ['delayed'], 'unknown'],
  ['assertion', ['delayed'], 'fail'],
])('judges a failure of the kind %s, beside the work %j, as %s', (failure, works, verdict) => {
  const checkers = new CheckerSet([assertionsChecker], []);
  const history = new History(null);
  history.addListener((op) => checkers.add(op));
  history.add(LAB_EVENTS.mark.createOp('steady'));
  const { invokedAt, complete } = history.invoke({ f: COMMAND_CALL_NAME, value: null });
  const endedAt = complete('info', { failure }, 'not shipped within 10 s');

  for (const work of works) {
    if (work === 'unfinished') history.add(EFFECT_EVENTS.deviation.createOp(createUnfinished(invokedAt)));
    else history.add(EFFECT_EVENTS.delays.createOp([work === 'delayed' ? invokedAt : endedAt + 1]));
  }

  expect(checkers.evaluate()[0]?.verdict).toBe(verdict);
});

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
