/**
 * Two live processes with one identity would use one sequence twice. The younger one stops writing until it is
 * restarted; what it wrote before stays and remains visible.
 */
import type { Input } from '../inputs-effects.ts';
import type { NodeId } from '../ids.ts';
import type { Step } from '../step.ts';

/** Stops this node's writes if an older process has its identity. */
export class DuplicateIdGuard {
  readonly #step: Step;
  readonly #self: NodeId;
  #retirement: string | null = null;

  constructor(step: Step, self: NodeId) {
    this.#step = step;
    this.#self = self;
  }

  /** Why this node has stopped accepting writes; null: it accepts them. */
  get retirement(): string | null {
    return this.#retirement;
  }

  meet({ peer, instance, sinceMs, isOlder }: Input & { readonly type: 'twin' }): void {
    const isOurs = peer === this.#self;
    // mutation point: twin-stops
    const stops = isOurs && isOlder;
    this.#step.emit({ type: 'twin', peer, instance, sinceMs, isOurs, stops });
    if (stops)
      this.#retirement ??=
        `another live process, instance ${instance}, has had this node's identity since ` +
        `${new Date(sinceMs).toISOString()}, longer than this one`;
  }
}
