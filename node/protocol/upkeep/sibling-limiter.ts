/**
 * Ends conflicts of too many siblings. Only a liar or a cluster split into dozens of parts creates them. Each merge
 * looks at all siblings of its key, so a few thousand would stall every node. One node writes the winner once more, in
 * place of all. That is a write like any other, so all nodes agree, whatever the order of arrival.
 *
 * Every node sees the conflict at about the same time. Each waits a random moment, and most find that another was
 * faster.
 */
import { SIBLINGS_MAX } from '../state/merge.ts';
import type { SignedRecord } from '../state/record.ts';
import type { Replica } from '../state/replica.ts';
import type { Step } from '../step.ts';
import { RESOLVE_WAIT_MAX_MS, CROWDED_KEYS_MAX, RESOLVED_MAX } from './options.ts';

export interface SiblingLimiterModules {
  readonly step: Step;
  readonly replica: Pick<Replica, 'resolveConflict'>;
  readonly rng: () => number;
  /** this node takes writes */
  readonly mayWrite: () => boolean;
}

/** Rewrites the winner of keys with too many siblings, after a random delay. */
export class SiblingLimiter {
  readonly #modules: SiblingLimiterModules;
  /** when each crowded key is resolved, ms monotonic */
  readonly #dueAt = new Map<string, number>();

  constructor(modules: SiblingLimiterModules) {
    this.#modules = modules;
  }

  /** @param live records of this key */
  track(key: string, live: number): void {
    if (live <= SIBLINGS_MAX || this.#dueAt.has(key) || this.#dueAt.size >= CROWDED_KEYS_MAX) return;
    const { step, rng } = this.#modules;
    this.#dueAt.set(key, step.now + rng() * RESOLVE_WAIT_MAX_MS);
  }

  /** @returns own records, to be spread as writes */
  resolveDue(): readonly SignedRecord[] {
    const { step, replica, mayWrite } = this.#modules;
    const resolved: SignedRecord[] = [];
    if (this.#dueAt.size === 0 || !mayWrite()) return resolved;
    for (const [key, dueAt] of this.#dueAt) {
      if (resolved.length >= RESOLVED_MAX) break;
      if (step.now < dueAt) continue;
      this.#dueAt.delete(key);
      const record = replica.resolveConflict(key, step.wallMs);
      if (record !== null) resolved.push(record);
    }
    return resolved;
  }
}
