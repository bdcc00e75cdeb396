/**
 * From findings to one verdict. The order matters: an error of the lab comes first, then a broken claim, then missing
 * proof. A run passes when none of these is left.
 */
import type { CheckerResult } from '../checker.ts';
import type { Verdict } from '../verdict.ts';
import { scenariosIn } from './results.ts';
import type { GateResults, Proof, Results } from './results.ts';
import type { Abort, AbortKind } from './abort.ts';

export interface Findings {
  readonly checks: readonly CheckerResult[];
  readonly proofs: readonly Proof[];
  readonly aborts: readonly Abort[];
  readonly leftovers: readonly string[];
  /** faults that were injected, according to the history */
  readonly faults: number;
  readonly interrupted: boolean;
}

export function verdictOf(findings: Findings): {
  readonly verdict: Verdict;
  readonly reasons: readonly string[];
} {
  const { checks, aborts, leftovers, interrupted } = findings;
  const of = (kind: AbortKind): readonly string[] =>
    aborts.filter((one) => one.kind === kind).map(({ said }) => said);
  const left = leftovers.map((what) => `left behind: ${what}`);
  const broken = checks.filter(({ verdict }) => verdict === 'fail').flatMap(reasonsOfCheck);
  if (interrupted) return { verdict: 'interrupted', reasons: [...left, ...broken] };

  const errors = [...of('harness'), ...left];
  const unproven = [
    ...of('inconclusive'),
    ...checks.filter(({ verdict }) => verdict === 'unknown').flatMap(reasonsOfCheck),
    ...unprovenOf(findings),
    ...(checks.length === 0 ? ['nothing was checked'] : []),
  ];
  const reasons = [...errors, ...broken, ...unproven];
  if (errors.length > 0) return { verdict: 'error', reasons };
  const unsupported = of('unsupported');
  if (broken.length > 0) return { verdict: 'fail', reasons: [...reasons, ...unsupported] };
  if (unsupported.length > 0) return { verdict: 'unsupported', reasons: unsupported };
  return unproven.length > 0 ? { verdict: 'inconclusive', reasons } : { verdict: 'pass', reasons: [] };
}

/** Why the faults are not proven; empty: they are. */
export function unprovenOf(findings: Pick<Findings, 'faults' | 'proofs'>): readonly string[] {
  return [...findings.proofs.flatMap(unprovenBy), ...missingProofs(findings)];
}

function reasonsOfCheck({
  claim,
  detail,
  verdict,
  violations,
}: Results['checks'][number]): readonly string[] {
  return [`${claim}: ${detail}`, ...(verdict === 'fail' ? violations.map(({ what }) => what) : [])];
}

function unprovenBy({ what, evidence: { checks } }: Proof): readonly string[] {
  if (checks.length === 0) return [`${what}: no evidence`];
  return checks.filter(({ holds }) => !holds).map(({ claim }) => `${what}: failed check: ${claim}`);
}

/** Each fault needs two proofs: that it was in effect, and that it is gone. */
function missingProofs({ faults, proofs }: Pick<Findings, 'faults' | 'proofs'>): readonly string[] {
  const needed = 2 * faults;
  return proofs.length >= needed
    ? []
    : [`${faults} faults need ${needed} proofs, but there are ${proofs.length}`];
}

/** How a run counts for a gate. @param breaks the checkers that are known to fail: exactly these must */
export function comparedWith(breaks: readonly string[], results: Results): ReturnType<typeof verdictOf> {
  const { verdict, checks, aborts, unproven } = results;
  if (breaks.length === 0 || (verdict !== 'pass' && verdict !== 'fail'))
    return { verdict, reasons: results.reasons };
  const reasonsOf = (those: typeof checks): readonly string[] => those.flatMap(reasonsOfCheck);
  const failed = checks.filter((check) => check.verdict === 'fail');
  const surprises = failed.filter(({ checker }) => !breaks.includes(checker));
  if (surprises.length > 0) return { verdict: 'fail', reasons: reasonsOf(surprises) };
  const open = [...aborts, ...reasonsOf(checks.filter((check) => check.verdict === 'unknown'))];
  if (unproven !== null) open.push(unproven);
  if (open.length > 0) return { verdict: 'inconclusive', reasons: open };
  const held = breaks.filter((name) => !failed.some(({ checker }) => checker === name));
  const reasons = held.map((checker) => `${checker} held, but is known to break`);
  return { verdict: held.length > 0 ? 'fail' : 'pass', reasons };
}

/** A repeated run does not count, and an unsupported one is inconclusive unless it may be skipped. */
export function verdictOfGate({ runs, allowedSkips }: Pick<GateResults, 'runs' | 'allowedSkips'>): Verdict {
  const counted = runs.filter(({ isRepeated }) => isRepeated !== true);
  return worstOf(
    counted.flatMap((run) =>
      scenariosIn(run).map(({ name, isSkipped }) => {
        if (!isSkipped) return (run.known ?? run).verdict;
        return allowedSkips.includes(name) ? 'unsupported' : 'inconclusive';
      }),
    ),
  );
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
