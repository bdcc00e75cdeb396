/**
 * No step of a scenario exceeds its hard time limit. A timeout is recorded and ends the scenario. Limits are generous,
 * so that a timeout means a broken node and not a slow machine.
 */
import type { HistoryLine, LineOf } from './history/line.ts';
import { judged, sometimes } from './checker.ts';
import type { Checker, Finding, Checking } from './checker.ts';

export const limits: Checker = {
  name: 'limits',
  claim: 'no step exceeds its hard time limit',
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
      what: `timed out after ${limitMs / 1000} s waiting for ${what}; ${seen}`,
      at,
      node: null,
    }));
    const detail = violations.length === 0 ? 'every step finished in time' : 'the scenario ended there';
    return sometimes(judged(violations, detail), [
      this.#isSteady,
      'the cluster never reached a steady state',
    ]);
  }
}
