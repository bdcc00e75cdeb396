/**
 * From findings to one verdict. The order matters: an error of the lab comes first, then a broken claim, then missing
 * proof. A run passes when none of these is left.
 */
import type { CheckResult } from '../checkers/checker.ts';
import { say } from '../kernel/messages/message.ts';
import type { Localized } from '../kernel/messages/message.ts';
import type { Verdict } from '../kernel/verdict.ts';
import type { Proven } from '../reports/stored.ts';
import type { Trouble, TroubleKind } from '../reports/trouble.ts';

export interface Findings {
  readonly checks: readonly CheckResult[];
  readonly proofs: readonly Proven[];
  readonly troubles: readonly Trouble[];
  readonly leftovers: readonly string[];
  /** faults that were injected, according to the history */
  readonly strikes: number;
  readonly interrupted: boolean;
}

export function verdictOf(findings: Findings): {
  readonly verdict: Verdict;
  readonly reasons: readonly Localized[];
} {
  const { checks, troubles, leftovers, interrupted } = findings;
  const of = (kind: TroubleKind): readonly Localized[] =>
    troubles.filter((one) => one.kind === kind).map(({ said }) => said);
  const left = leftovers.map((what) => say('reason.left-behind', { what }));
  if (interrupted) return { verdict: 'interrupted', reasons: left };

  const errors = [...of('harness'), ...left];
  const broken = checks
    .filter(({ verdict }) => verdict === 'fail')
    .flatMap((check) => [reasonOf(check), ...check.violations.map(({ what }) => what)]);
  const unproven = [
    ...of('inconclusive'),
    ...checks.filter(({ verdict }) => verdict === 'unknown').map(reasonOf),
    ...unprovenOf(findings),
    ...(checks.length === 0 ? [say('reason.nothing-checked')] : []),
  ];
  const reasons = [...errors, ...broken, ...unproven];
  if (errors.length > 0) return { verdict: 'error', reasons };
  const unsupported = of('unsupported');
  if (broken.length > 0) return { verdict: 'fail', reasons: [...reasons, ...unsupported] };
  if (unsupported.length > 0) return { verdict: 'unsupported', reasons: unsupported };
  return unproven.length > 0 ? { verdict: 'inconclusive', reasons } : { verdict: 'pass', reasons: [] };
}

/** Why the faults are not proven; empty: they are. */
export function unprovenOf(findings: Pick<Findings, 'strikes' | 'proofs'>): readonly Localized[] {
  return [...findings.proofs.flatMap(unprovenBy), ...missingProofs(findings)];
}

function reasonOf({ claim, detail }: CheckResult): Localized {
  return say('reason.check', { claim, detail });
}

function unprovenBy({ what, evidence: { checks } }: Proven): readonly Localized[] {
  if (checks.length === 0) return [say('reason.no-evidence', { what })];
  return checks.filter(({ holds }) => !holds).map(({ claim }) => say('reason.check-failed', { what, claim }));
}

/** Each fault needs two proofs: that it was in effect, and that it is gone. */
function missingProofs({ strikes, proofs }: Pick<Findings, 'strikes' | 'proofs'>): readonly Localized[] {
  const needed = 2 * strikes;
  return proofs.length >= needed ? [] : [say('reason.proofs', { strikes, needed, count: proofs.length })];
}

const FROM_WORST = [
  'interrupted',
  'error',
  'fail',
  'inconclusive',
  'pass',
] as const satisfies readonly Verdict[];

/** Unsupported runs do not count, but at least half of all runs must pass for the gate to pass. */
export function worstOf(verdicts: readonly Verdict[]): Verdict {
  const worst = FROM_WORST.find((verdict) => verdicts.includes(verdict)) ?? 'inconclusive';
  const passed = verdicts.filter((verdict) => verdict === 'pass').length;
  return worst === 'pass' && 2 * passed < verdicts.length ? 'inconclusive' : worst;
}
