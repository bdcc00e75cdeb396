/**
 * No step of a scenario exceeds its hard time limit. A timeout is recorded and ends the scenario. Limits are generous,
 * so that a timeout means a broken node and not a slow machine.
 */
import type { HistoryLine, LineOf } from '../history/line.ts';
import { say } from '../kernel/messages/message.ts';
import { judged, sometimes } from './checker.ts';
import type { Checker, Finding, Checking } from './checker.ts';

export const limits: Checker = {
  name: 'limits',
  claim: say('claim.limits'),
  begin: () => new Limits(),
};

class Limits implements Checking {
  readonly #exceeded: LineOf<'limit'>[] = [];
  #isSteady = false;

  take(line: HistoryLine): void {
    if (line.type === 'mark' && line.mark === 'steady') this.#isSteady = true;
    if (line.type === 'limit') this.#exceeded.push(line);
  }

  verdict(): Finding {
    const violations = this.#exceeded.map(({ what, limitMs, seen, at }) => ({
      what: say('limits.exceeded', { what, seconds: limitMs / 1000, seen }),
      at,
      node: null,
    }));
    const detail = say(violations.length === 0 ? 'limits.kept' : 'limits.ended');
    return sometimes(judged(violations, detail), [this.#isSteady, say('checked.never-steady')]);
  }
}
