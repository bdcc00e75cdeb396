/** The results of the canaries, as plain text. */
import { table } from '../reports/text.ts';
import type { Hunt, Outcome } from './hunt.ts';

/** The outcome of one canary, or of a control run without sabotage. */
export function renderOutcome({
  canary,
  scenario,
  isRight,
  failed,
  verdict,
  reason,
  tookMs,
}: Outcome): string {
  const seconds = `${(tookMs / 1000).toFixed(0)} s`;
  if (canary === null)
    return `${scenario} without sabotage: ${isRight ? 'passes' : `does not pass, ${verdict}: ${reason}`}, ${seconds}`;
  if (isRight) return `${canary}: caught by ${failed.join(', ')}, ${seconds}`;
  return `${canary}: SURVIVES ${scenario}, ${verdict}${reason === '' ? '' : `: ${reason}`}, ${seconds}`;
}

/** Which sabotaged nodes were caught, and by which checkers. */
export function renderHunt({ outcomes, untried, directory }: Hunt): string {
  const canaries = outcomes.filter(({ canary }) => canary !== null);
  const caught = canaries.filter(({ isRight }) => isRight).length;
  const lines = [
    '',
    ...table(
      ['canary', 'scenario', '', 'failed'],
      outcomes.map(({ canary, scenario, isRight, failed, verdict }) => [
        canary ?? '(without sabotage)',
        scenario,
        canary === null ? verdict : isRight ? 'caught' : `SURVIVES (${verdict})`,
        failed.join(', '),
      ]),
    ),
    `report: ${directory}`,
    `mutation score: ${caught} of ${canaries.length} caught${untried > 0 ? `; interrupted, ${untried} not tried` : ''}`,
  ];
  return `${lines.join('\n')}\n`;
}
