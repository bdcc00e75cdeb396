/**
 * Decides when refused members deserve a warning. Each refusal has a log line of its own. Three refusals within a
 * minute mean that somebody keeps trying, most likely a member with another key, topic or cluster name. The log says so
 * once, and again after ten minutes if it continues.
 */
import type { LatticeEvent } from '../protocol/events.ts';

const REFUSALS = 3;
const WITHIN_MS = 60_000;
const QUIET_MS = 600_000;

export const REFUSALS_HINT =
  'a node that keeps trying to connect has another cluster key, topic or cluster name, and is refused. If it is ' +
  'a member, give it the settings of this node, or see "Changing the cluster key" in docs/how-to/secure.md';

/** Fires after three refused peers within a minute, at most once in ten minutes. */
export class RefusalAlarm {
  #refusedAt: readonly number[] = [];
  #warnedAt: number | null = null;

  /** @returns whether to log the warning now */
  note(event: LatticeEvent, at: number): boolean {
    if (event.type !== 'refused' || event.what !== 'peer') return false;
    this.#refusedAt = [...this.#refusedAt, at].slice(-REFUSALS);
    const first = this.#refusedAt[0] ?? at;
    if (this.#refusedAt.length < REFUSALS || at - first > WITHIN_MS) return false;
    if (this.#warnedAt !== null && at - this.#warnedAt < QUIET_MS) return false;
    this.#warnedAt = at;
    return true;
  }
}
