/** Rate-limits each member's requests with a token bucket, because a request costs the asker less than the answerer. */
import type { NodeId } from '../ids.ts';
import type { Step } from '../step.ts';

export class Questions {
  readonly #step: Step;
  readonly #max: number;
  readonly #left = new Map<NodeId, { left: number; at: number }>();

  /** @param max in a burst, and per second */
  constructor(step: Step, max: number) {
    this.#step = step;
    this.#max = max;
  }

  meet(id: NodeId): void {
    this.#left.set(id, { left: this.#max, at: this.#step.now });
  }

  forget(id: NodeId): void {
    this.#left.delete(id);
  }

  /** Counts a question. @returns whether it is answered */
  take(id: NodeId): boolean {
    const questions = this.#left.get(id);
    if (questions === undefined) return false;
    const { now } = this.#step;
    const earned = ((now - questions.at) * this.#max) / 1_000;
    questions.left = Math.min(this.#max, questions.left + earned) - 1;
    questions.at = now;
    if (questions.left >= 0) return true;
    questions.left = 0;
    return false;
  }
}
