/**
 * No step of a scenario exceeds its hard time limit. A timeout is recorded and ends the scenario. Limits are generous,
 * so that a timeout means a broken node and not a slow machine.
 */
import { judged, sometimes } from './checker.ts';
import type { Checker, Finding, Checking } from './checker.ts';
import type { Op, OpOf } from './history/op.ts';
import { LAB } from './history/events.ts';
import { LimitExceededError } from './lab.ts';

export const limits: Checker = {
  name: 'limits',
  category: 'timing',
  claim: 'no step exceeds its hard time limit',
  begin: () => new Limits(),
};

class Limits implements Checking {
  readonly #exceeded: OpOf<typeof LAB.limit>[] = [];
  #isSteady = false;

  add(op: Op): void {
    if (LAB.mark.is(op) && op.value === 'steady') this.#isSteady = true;
    if (LAB.limit.is(op)) this.#exceeded.push(op);
  }

  verdict(): Finding {
    const violations = this.#exceeded.map(({ value: { what, limitMs, seen }, time: at }) => ({
      what: new LimitExceededError(what, limitMs, seen).message,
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
