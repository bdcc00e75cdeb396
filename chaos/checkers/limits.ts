/**
 * No step of a scenario exceeds its hard time limit. A timeout is recorded and ends the scenario. Limits are generous,
 * so that a timeout means a broken node and not a slow machine. Only a timeout before the steady state, on an
 * overloaded machine, leaves the verdict open: nothing has been tried yet.
 */
import type { HistoryLine, LineOf } from '../history/line.ts';
import { say } from '../kernel/messages/message.ts';
import { unknown } from './checker.ts';
import type { Checker, Finding, Judge } from './checker.ts';
import { Stalls } from './stalls.ts';

export const limits: Checker = {
  name: 'limits',
  claim: say('claim.limits'),
  begin: () => new Limits(),
};

class Limits implements Judge {
  readonly #exceeded: LineOf<'limit'>[] = [];
  readonly #stalls = new Stalls();
  #isSteady = false;

  take(line: HistoryLine): void {
    this.#stalls.take(line);
    if (line.type === 'mark' && line.mark === 'steady') this.#isSteady = true;
    if (line.type === 'limit') this.#exceeded.push(line);
  }

  verdict(): Finding {
    if (this.#exceeded.length === 0 && !this.#isSteady) return unknown(say('checked.never-steady'));
    const lates = this.#exceeded.map(({ what, limitMs, seen, at }) => ({
      violation: { what: say('limits.exceeded', { what, seconds: limitMs / 1000, seen }), at, node: null },
      from: at - limitMs,
      to: at,
      limitMs,
    }));
    if (lates.length === 0) return this.#stalls.judge([], [], say('limits.kept'));
    const firm = this.#isSteady ? lates.map(({ violation }) => violation) : [];
    return this.#stalls.judge(firm, this.#isSteady ? [] : lates, say('limits.ended'));
  }
}
