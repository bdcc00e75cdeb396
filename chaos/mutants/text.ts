/** The results of the mutants, as plain text. */
import { table } from '../report/text.ts';
import type { Hunt, Outcome } from './hunt.ts';

/** The outcome of one mutant, or of a control run on the sound node. */
export function renderOutcome({
  mutant,
  scenario,
  isRight,
  failed,
  verdict,
  reason,
  tookMs,
}: Outcome): string {
  const seconds = `${(tookMs / 1000).toFixed(0)} s`;
  if (mutant === null)
    return `${scenario} on the sound node: ${isRight ? 'passes' : `does not pass, ${verdict}: ${reason}`}, ${seconds}`;
  if (verdict === 'error') return `${mutant}: not tested: ${reason}`;
  if (isRight) return `${mutant}: caught in ${scenario} by ${failed.join(', ')}, ${seconds}`;
  if (isTimeoutOnly(failed)) return `${mutant}: TIMEOUT ONLY in ${scenario}: ${reason}, ${seconds}`;
  return `${mutant}: SURVIVES ${scenario}, ${verdict}${reason === '' ? '' : `: ${reason}`}, ${seconds}`;
}

/** Which mutants were caught, and by which checkers. */
export function renderHunt({ outcomes, untried, directory }: Hunt): string {
  const mutants = outcomes.filter(({ mutant }) => mutant !== null);
  const caught = mutants.filter(({ isRight }) => isRight).length;
  const lines = [
    '',
    ...table(
      ['mutant', 'scenario', '', 'failed'],
      outcomes.map(({ mutant, scenario, isRight, failed, verdict }) => [
        mutant ?? '(control)',
        scenario,
        mutant === null || verdict === 'error'
          ? verdict
          : isRight
            ? 'caught'
            : isTimeoutOnly(failed)
              ? 'TIMEOUT ONLY'
              : `SURVIVES (${verdict})`,
        failed.join(', '),
      ]),
    ),
    `reports in ${directory}`,
    `mutation score: ${caught} of ${mutants.length} caught${untried > 0 ? `; interrupted, ${untried} not tried` : ''}`,
  ];
  return `${lines.join('\n')}\n`;
}

/** The gate is red, but no checker has seen the bug. */
function isTimeoutOnly(failed: readonly string[]): boolean {
  return failed.join() === 'limits';
}
