/**
 * What happened in a run, as other tools see it: a flat list of faults and probes, each with a time and an outcome. The
 * journal and the trace are both made from this list, for scenarios and for targets.
 */
import { english } from '../kernel/messages/message.ts';
import type { Proof, Results } from './results.ts';
import type { Band } from './timeline.ts';

export interface Activity {
  /** All but `fault` are probes: the evidence of a fault, a measured time, a judged claim. */
  readonly kind: 'fault' | 'evidence' | 'time' | 'claim';
  readonly name: string;
  /** ms since the run began */
  readonly from: number;
  readonly to: number;
  /** `unknown` is never shown as a success */
  readonly outcome: 'pass' | 'fail' | 'unknown';
  readonly detail: string;
}

export interface Course {
  readonly results: Results;
  /** ms since the run began. The simulator's time runs faster than the machine's, so this can exceed `tookMs`. */
  readonly end: number;
  /** by their start; the claims come last */
  readonly activities: readonly Activity[];
}

export function courseOf(results: Results, proofs: readonly Proof[], faults: readonly Band[]): Course {
  const end = [
    ...faults.map(({ from, to }) => to ?? from),
    ...proofs.map(({ at }) => at),
    ...results.measurements.map(({ from, ms }) => from + (ms ?? 0)),
  ].reduce((latest, at) => Math.max(latest, at), results.tookMs);
  const during = [
    ...faults.map((fault) => ofFault(fault, end)),
    ...proofs.map(ofProof),
    ...results.measurements.map((measurement) => ofMeasurement(measurement, end)),
  ];
  const claims = results.checks.map((check) => ofCheck(check, end));
  return { results, end, activities: [...during.toSorted((a, b) => a.from - b.from), ...claims] };
}

/** A fault passes when it was injected and lifted. Its evidence says whether it took effect. */
function ofFault({ label, nodes, from, to }: Band, end: number): Activity {
  const struck = nodes.join(', ') || 'all nodes';
  return {
    kind: 'fault',
    name: english(label),
    from,
    to: to ?? end,
    outcome: to === null ? 'unknown' : 'pass',
    detail: to === null ? `${struck}; never lifted` : struck,
  };
}

function ofProof({ what, at, evidence: { ok, checks } }: Proof): Activity {
  const doubts = checks.filter(({ holds }) => !holds).map(({ claim }) => claim);
  const isProven = ok && checks.length > 0 && doubts.length === 0;
  return {
    kind: 'evidence',
    name: what,
    from: at,
    to: at,
    outcome: isProven ? 'pass' : 'unknown',
    detail: isProven
      ? `${checks.length} of ${checks.length} checks hold`
      : ['not proven', ...doubts].join('; '),
  };
}

function ofMeasurement({ what, from, ms, budgetMs }: Results['measurements'][number], end: number): Activity {
  const took = ms === null ? 'never' : `${Math.round(ms)} ms`;
  return {
    kind: 'time',
    name: what,
    from,
    to: ms === null ? end : from + ms,
    outcome: ms !== null && ms <= (budgetMs ?? Infinity) ? 'pass' : 'fail',
    detail: budgetMs === null ? took : `${took}, budget ${budgetMs} ms`,
  };
}

/** A claim is judged when the run has ended. */
function ofCheck({ claim, verdict, detail }: Results['checks'][number], end: number): Activity {
  return { kind: 'claim', name: claim, from: end, to: end, outcome: verdict, detail };
}
