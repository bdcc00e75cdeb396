/**
 * No step of a scenario exceeds its hard time limit. A timeout is recorded and ends the scenario. Limits are generous,
 * so that a timeout means a broken node and not a slow machine.
 */
import { createFinding, requireCoverage } from './checker.ts';
import type { Checker, Finding, CheckerState } from './checker.ts';
import type { Op, InferOp } from './history/op.ts';
import { LAB_EVENTS } from './history/events.ts';
import { LimitExceededError } from './lab.ts';

export const limits: Checker = {
  name: 'limits',
  category: 'timing',
  claim: 'no step exceeds its hard time limit',
  begin: () => new Limits(),
};

class Limits implements CheckerState {
  readonly #exceeded: InferOp<typeof LAB_EVENTS.limit>[] = [];
  #isSteady = false;

  add(op: Op): void {
    if (LAB_EVENTS.mark.is(op) && op.value === 'steady') this.#isSteady = true;
    if (LAB_EVENTS.limit.is(op)) this.#exceeded.push(op);
  }

  evaluate(): Finding {
    const violations = this.#exceeded.map(({ value: { what, limitMs, seen }, time: at }) => ({
      what: new LimitExceededError(what, limitMs, seen).message,
      at,
      node: null,
    }));
    const detail = violations.length === 0 ? 'every step finished in time' : 'the scenario ended there';
    return requireCoverage(createFinding(violations, detail), [
      this.#isSteady,
      'the cluster never reached a steady state',
    ]);
  }
}
