/** Summarises many rounds: a table of quantiles per fault and measure, and what went wrong in a round. */
import { quantile } from '../../chaos/core/util/quantile.ts';
import { MEASURES } from './round.ts';
import type { Measure, Round } from './round.ts';
import { FAULTS } from './faults.ts';
import type { FaultName } from './faults.ts';

export function timesOf(rounds: readonly Round[], fault: FaultName, measure: Measure): readonly number[] {
  return rounds.flatMap((round) => {
    const ms = round.fault === fault ? round.ms[measure] : undefined;
    return ms === undefined ? [] : [ms];
  });
}

/** One block per fault, one line per measure. */
export function renderRounds(rounds: readonly Round[]): string {
  return FAULTS.flatMap((fault) => {
    const lines = Object.entries(MEASURES).flatMap(([measure, label]) => {
      const times = timesOf(rounds, fault, measure as Measure);
      return times.length === 0 ? [] : [`  ${label.padEnd(42)}${cells(times)}`];
    });
    return lines.length === 0 ? [] : [`${fault.padEnd(44)}   p50     p99     max  ms`, ...lines];
  }).join('\n');
}

function cells(times: readonly number[]): string {
  return [quantile(times, 0.5), quantile(times, 0.99), Math.max(...times)]
    .map((ms) => String(Math.round(ms)).padStart(8))
    .join('');
}

/** Reasons to distrust the times of a round, one line each. */
export function problemsOf({
  fault,
  number,
  victim,
  failedChecks,
  timedOut,
  refused,
  falseSwitches,
}: Round): readonly string[] {
  return [
    ...failedChecks.map((claim) => `failed: ${claim}`),
    ...timedOut.map((condition) => `timed out: ${condition}`),
    ...(refused > 0 ? [`${refused} writes refused`] : []),
    ...falseSwitches,
  ].map((problem) => `${fault} of ${victim}, round ${number}: ${problem}`);
}
