/**
 * Removes expired records (ADR 59). One node writes a tombstone that replaces exactly that record, and it spreads like
 * any other. So no root depends on a clock.
 *
 * The author does it on time. The other members wait one turn each, in the order of their names, and mostly find that
 * it is done. If it is not, they choose at random, so that they share a backlog and do not all expire the same records.
 */
import { always, sometimes } from '../assertions.ts';
import type { NodeId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import type { Replica } from '../state/replica.ts';
import type { WriteEntry } from '../state/write.ts';
import type { Step } from '../step.ts';
import { CLOCK_JUMP_MS, EXPIRED_MAX, EXPIRY_TURN_MS, EXPIRY_TURNS_MAX } from './options.ts';

export interface ExpiriesModules {
  readonly step: Step;
  readonly self: NodeId;
  readonly rng: () => number;
  readonly replica: Pick<Replica, 'deadlines' | 'expire'>;
  /** the median of the members' clocks, ms since the epoch; null: members count, but none has reported its clock */
  readonly agreedMs: () => number | null;
  /** the members that this node hears */
  readonly heard: () => readonly NodeId[];
  /** this node takes writes, and the others accept its records */
  readonly mayWrite: () => boolean;
}

/** Turns TTLs into deadlines, and writes the tombstones when they pass. */
export class Expiries {
  readonly #modules: ExpiriesModules;
  /** since when this node can expire records, ms monotonic; null: it cannot, or none have a deadline */
  #ableSince: number | null = null;

  constructor(modules: ExpiriesModules) {
    this.#modules = modules;
  }

  /** Sets the expiry time of each entry with a TTL. A clock that is behind does not shorten the TTL. */
  dated(entries: readonly WriteEntry[]): readonly WriteEntry[] {
    if (entries.every(({ ttlMs }) => ttlMs === undefined)) return entries;
    const { step, agreedMs } = this.#modules;
    const nowMs = Math.ceil(Math.max(step.wallMs, agreedMs() ?? 0));
    return entries.map(({ ttlMs, ...entry }) =>
      entry.value === null || ttlMs === undefined ? entry : { ...entry, expiresAt: nowMs + ttlMs },
    );
  }

  /** Why values outlive their time-to-live now; null: they do not, or none has one. */
  get suspension(): string | null {
    const { step, replica, agreedMs, mayWrite, heard } = this.#modules;
    if (replica.deadlines.own.count + replica.deadlines.others.count === 0) return null;
    if (!mayWrite()) return 'this node cannot write';
    const agreed = agreedMs();
    if (agreed === null) return 'no member has confirmed the clock since the start';
    const isUnconfirmed = step.wallMs - agreed > CLOCK_JUMP_MS && heard().length === 0;
    return isUnconfirmed ? 'the clock is ahead of what the members last confirmed' : null;
  }

  /** @returns own tombstones, to be spread as writes */
  end(): readonly SignedRecord[] {
    const { step, replica, rng, agreedMs, mayWrite } = this.#modules;
    const { own, others } = replica.deadlines;
    const agreed = own.count + others.count > 0 && mayWrite() ? agreedMs() : null;
    this.#ableSince = agreed === null ? null : (this.#ableSince ?? step.now);
    if (agreed === null) return [];
    // A clock that is ahead expires nothing early.
    // mutation point: time-of-expiry
    const nowMs = Math.min(step.wallMs, agreed);
    const waitMs = this.#turn() * EXPIRY_TURN_MS;
    // After a start much may be overdue, and all members would expire all of it at once.
    const othersMs = step.now - (this.#ableSince ?? 0) < waitMs ? -Infinity : nowMs - waitMs;
    const tombstones: SignedRecord[] = [];
    for (let left = EXPIRED_MAX; left > 0; left--) {
      const due = own.popDue(nowMs) ?? others.popAnyDue(othersMs, rng);
      if (due === null) break;
      always(due.atMs <= step.wallMs && due.atMs <= agreed, 'no value expires before its time');
      const tombstone = replica.expire(due, step.wallMs);
      sometimes(
        tombstone !== null && tombstone.context.some(({ author }) => author !== this.#modules.self),
        'a node expires the value of another member',
      );
      if (tombstone !== null) tombstones.push(tombstone);
    }
    return tombstones;
  }

  /** This node's turn, counted from 1. */
  #turn(): number {
    const { self, heard } = this.#modules;
    return Math.min(EXPIRY_TURNS_MAX, 1 + heard().filter((id) => id < self).length);
  }
}
