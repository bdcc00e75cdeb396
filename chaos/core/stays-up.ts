/** No node crashes. A crash is a failure even while the node is being stopped, and however well it restarts. */
import { createFinding } from './checker.ts';
import type { Checker, Finding, CheckerState, Violation } from './checker.ts';
import type { Op } from './history/op.ts';
import { LAB_EVENTS } from './history/events.ts';

export const staysUp: Checker = {
  name: 'stays-up',
  category: 'crash',
  claim: 'no node crashes',
  begin: () => new StaysUp(),
};

class StaysUp implements CheckerState {
  readonly #deaths: Violation[] = [];
  readonly #excused: string[] = [];

  add(op: Op): void {
    if (!LAB_EVENTS.died.is(op)) return;
    const { node, time: at } = op;
    if (op.value.isExcused) return void this.#excused.push(node);
    const { exitCode, said } = op.value;
    const what =
      exitCode === null
        ? `${node} was ended by a signal: ${said}`
        : `${node} ended with exit code ${exitCode}: ${said}`;
    this.#deaths.push({ what, at, node });
  }

  evaluate(): Finding {
    const counts = Array.from(
      Map.groupBy(this.#excused, String),
      ([node, { length }]) => `${node} ${length} ×`,
    );
    const detail = `${this.#deaths.length === 0 ? 'no' : 'a'} node ended by itself`;
    if (counts.length === 0) return createFinding(this.#deaths, detail);
    return createFinding(this.#deaths, `ended by itself, which may-restart excuses: ${counts.join(', ')}`, {
      excused: this.#excused.length,
    });
  }
}
