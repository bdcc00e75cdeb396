/** Everything that results.json says about a history. It depends on nothing else, so anybody can compute it again. */
import { judged, sometimes } from '../../checkers/checker.ts';
import type { CheckResult, Finding } from '../../checkers/checker.ts';
import { say } from '../../kernel/messages/message.ts';
import type { Localized } from '../../kernel/messages/message.ts';
import type { Measurement } from '../../nemesis/stage.ts';
import { ABOUT_BANK, ClaimName } from '../experiment.ts';
import type { Claims } from '../experiment.ts';
import { isWrite, linesOf } from '../history.ts';
import type { Line, Operation } from '../history.ts';
import { conservation, linearizableBank } from './bank.ts';
import { succeededLate } from './conditions.ts';
import { convergence, noLostWrites } from './finals.ts';
import { linearizable, monotonicReads, noStaleReads } from './registers.ts';
import { gapsOf, recoveriesOf, withinBudget } from './times.ts';

interface TargetJudge {
  readonly claim: Localized;
  readonly judge: (lines: readonly Line[], claims: Claims) => Finding;
}

const JUDGES: Readonly<Record<ClaimName, TargetJudge>> = {
  'no-lost-writes': { claim: say('claim.lost-writes'), judge: noLostWrites },
  'no-stale-reads': {
    claim: say('claim.no-stale-reads'),
    judge: afterFaults(['read', 'write'], noStaleReads),
  },
  'monotonic-reads': {
    claim: say('claim.monotonic-reads'),
    judge: afterFaults(['read', 'write'], monotonicReads),
  },
  linearizable: {
    claim: say('claim.linearizable'),
    judge: afterFaults(['read', 'write', 'cas'], linearizable),
  },
  convergence: { claim: say('claim.same-data'), judge: convergence },
  conservation: {
    claim: say('claim.conservation'),
    judge: afterFaults(['balances', 'transfer'], conservation),
  },
  'linearizable-bank': {
    claim: say('claim.linearizable-bank'),
    judge: afterFaults(['balances', 'transfer'], linearizableBank),
  },
  availability: { claim: say('claim.serves'), judge: (...all) => withinBudget(gapsOf(...all)) },
  recovery: { claim: say('claim.recovers'), judge: (...all) => withinBudget(recoveriesOf(...all)) },
};

export interface Judgement {
  readonly checks: readonly CheckResult[];
  readonly measurements: readonly Measurement[];
  readonly writes: { readonly ok: number; readonly fail: number; readonly info: number };
  /** faults that were injected */
  readonly strikes: number;
}

export function judgeHistory(lines: readonly Line[]): Judgement {
  const claims = linesOf(lines, 'experiment')[0]?.claims ?? {};
  const claimed = ClaimName.options.filter((name) => (claims[name] ?? false) !== false);
  const writes = linesOf(lines, 'operation').filter(isWrite);
  const count = (wanted: string): number => writes.filter(({ outcome }) => outcome === wanted).length;
  return {
    checks: [
      ...claimed.map((name) => ({
        checker: name,
        claim: JUDGES[name].claim,
        ...JUDGES[name].judge(lines, claims),
      })),
      { checker: 'stays-up', claim: say('claim.stays-up'), ...staysUp(lines) },
    ],
    measurements: [...gapsOf(lines, claims), ...recoveriesOf(lines, claims)],
    writes: { ok: count('ok'), fail: count('fail'), info: count('info') },
    strikes: linesOf(lines, 'fault').length,
  };
}

/** The failed checks that still count if a run ended early. The other claims need a complete run. */
export function brokenEarly(checks: readonly CheckResult[]): readonly CheckResult[] {
  const provable = ['no-stale-reads', 'monotonic-reads', 'linearizable', ...ABOUT_BANK, 'stays-up'];
  return checks.filter(({ checker, verdict }) => verdict === 'fail' && provable.includes(checker));
}

function afterFaults(kinds: readonly Operation['f'][], judge: TargetJudge['judge']): TargetJudge['judge'] {
  return (lines, claims) => sometimes(judge(lines, claims), ...succeededLate(lines, kinds));
}

/** Always checked: no node exits by itself, and all serve as before after each fault. */
function staysUp(lines: readonly Line[]): Finding {
  const deaths = linesOf(lines, 'death')
    .filter(({ isAllowed }) => isAllowed !== true)
    .map(({ node, at }) => ({
      what: say('target.ended', { node }),
      at,
      node,
    }));
  const unrecovered = linesOf(lines, 'fault')
    .filter(({ recoveredAt }) => recoveredAt === null)
    .map(({ id, liftedAt }) => ({ what: say('target.never-back', { id }), at: liftedAt, node: null }));
  const outages = linesOf(lines, 'outage').map(({ at, reason }) => ({
    what: say('target.outage', { reason }),
    at,
    node: null,
  }));
  const has4xx = linesOf(lines, 'operation').some(({ f, value }) => f === 'probe' && value === '4xx');
  return sometimes(
    judged([...deaths, ...unrecovered, ...outages], say(has4xx ? 'target.watched-4xx' : 'target.watched')),
    ...succeededLate(lines),
  );
}
