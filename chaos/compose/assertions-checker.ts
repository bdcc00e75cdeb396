/**
 * The checker for the claim `assertions`, which states that no assertion of the target's `command` fails. The workload
 * in ./command-workload.ts records the kind of each failure in the history, so this checker needs nothing else.
 */
import { z } from 'zod';
import { createFinding, createUnknownFinding, requireCoverage } from '../core/checker.ts';
import type { Checker, Finding } from '../core/checker.ts';
import { CallTracker } from '../core/history/call.ts';
import type { Call } from '../core/history/call.ts';
import { LAB_EVENTS } from '../core/history/events.ts';
import { COMMAND_CALL_NAME } from '../workloads/custom/history.ts';
import { findUnavoidableRepetition, findUnfinishedRequest } from '../workloads/effects/checkers.ts';
import { EFFECT_EVENTS } from '../workloads/effects/history.ts';
import type { DelayedRequest } from '../workloads/effects/history.ts';
import { COMMAND_FAILURE_KINDS } from './error-kind.ts';
import type { FailureKind } from './error-kind.ts';

/** The output that the history records for a failed command. A command that the lab has aborted has none. */
const FailedCommandOutput = z.object({
  failure: z.enum(COMMAND_FAILURE_KINDS),
  /** For how long a test that has given up has waited. Null if it does not say so. */
  deadlineMs: z.number().nullable().optional(),
});
export type FailedCommandOutput = z.infer<typeof FailedCommandOutput>;

/** When those requests of the command began whose effects may explain a failed test. */
interface RequestTimes {
  /** No design could have kept them from sending a mail twice. */
  readonly repeated: number[];
  readonly delayed: DelayedRequest[];
  readonly unfinished: number[];
}

export const assertionsChecker: Checker = {
  name: 'assertions',
  claim: 'no assertion of the command fails',
  category: 'safety',
  begin: () => {
    const callTracker = new CallTracker();
    const calls: Call[] = [];
    const requestTimes: RequestTimes = { repeated: [], delayed: [], unfinished: [] };
    // Until the mark `steady`, the project is still starting, and the command may fail in any way.
    let isSteady = false;

    return {
      add: (op) => {
        if (LAB_EVENTS.mark.is(op) && op.value === 'steady') isSteady = true;

        const call = callTracker.add(op);
        if (isSteady && call?.f === COMMAND_CALL_NAME) calls.push(call);

        const repeatedAt = findUnavoidableRepetition(op);
        if (repeatedAt !== null) requestTimes.repeated.push(repeatedAt);
        const unfinishedAt = findUnfinishedRequest(op);
        if (unfinishedAt !== null) requestTimes.unfinished.push(unfinishedAt);
        if (EFFECT_EVENTS.delays.is(op)) requestTimes.delayed.push(...op.value);
      },
      evaluate: () => evaluateCalls(calls, requestTimes),
    };
  },
};

/** A test that has given up waiting is excused only if the lab has seen work arrive after the test's deadline. */
function judgeFailure(call: Call, { repeated, delayed, unfinished }: RequestTimes): FailureKind {
  const isDuringCall = (time: number): boolean => call.invokedAt <= time && time <= call.endedAt;
  if (repeated.some(isDuringCall)) return 'expected';

  const { failure: kind = 'expected', deadlineMs } = FailedCommandOutput.safeParse(call.output).data ?? {};
  if (kind !== 'late') return kind;

  const hasMissedDeadline = ({ startedAt, lastEffectAt }: DelayedRequest): boolean =>
    isDuringCall(startedAt) && lastEffectAt >= Math.min(call.endedAt, startedAt + (deadlineMs ?? Infinity));
  return delayed.some(hasMissedDeadline) && !unfinished.some(isDuringCall) ? 'expected' : 'undecided';
}

function evaluateCalls(calls: readonly Call[], requestTimes: RequestTimes): Finding {
  const failedCalls = calls.filter((call) => call.outcome !== 'ok');
  const { assertion: assertionCalls = [], undecided: undecidedCalls = [] } = Object.groupBy(
    failedCalls,
    (call) => judgeFailure(call, requestTimes),
  );

  const [undecidedCall] = undecidedCalls;
  if (assertionCalls.length === 0 && undecidedCall !== undefined) {
    const finding = createUnknownFinding(
      'the command failed, and it is unclear whether it saw a wrong value or a failed request: ' +
        `"${undecidedCall.error}". If this is a bug, name it with --assertion, or with \`assertion\` in the target ` +
        'file. If it may happen during a fault, name it with --expected-error, or with `expected-error`. Each takes ' +
        'a regular expression that matches a part of the text',
    );
    return { ...finding, numbers: { unnamed: undecidedCalls.length } };
  }

  const violations = assertionCalls.map(({ error, invokedAt, node }) => ({
    what: `an assertion of the command failed: ${error}`,
    at: invokedAt,
    node,
  }));
  const finding = createFinding(
    violations,
    `the command failed ${failedCalls.length} of ${calls.length} times`,
  );
  return requireCoverage(finding, [calls.length > 0, 'the command never ended after the project was ready']);
}
