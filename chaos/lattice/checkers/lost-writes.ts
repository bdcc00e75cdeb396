/**
 * P1: no acknowledged write is lost. In the final read of every node:
 *
 * - every acknowledged version is there with its value, unless another write may have replaced it;
 * - no refused write is there, and no value that nobody wrote;
 * - a write with an unknown outcome (`info`) may be there or not, but must be there if it was readable before;
 * - a batch with an unknown outcome is there as a whole or not at all.
 *
 * A refused write was never readable either.
 *
 * The numbers classify writes as Jepsen's set-full checker does: stable (readable on all nodes), lost, stale (readable
 * on all nodes only long after its acknowledgement), never read.
 *
 * @see https://github.com/jepsen-io/jepsen, checker.clj, set-full
 */
import { TRIAL_KEYS } from '../../backends/trial-keys.ts';
import type { HistoryLine, LineOf } from '../../history/line.ts';
import { say } from '../../kernel/messages/message.ts';
import type { Message } from '../../kernel/messages/message.ts';
import { judged, unknown } from '../../checkers/checker.ts';
import type { Checker, Finding, Judge, Violation } from '../../checkers/checker.ts';
import { liveVersions, mayReplace, Writes } from './operations.ts';
import type { Write } from './operations.ts';
import { quantile } from '../../checkers/quantile.ts';

/** A write that takes longer to be readable on all nodes counts as stale. */
const STALE_MS = 1_000;

export const lostWrites: Checker = {
  name: 'lost-writes',
  claim: say('claim.lost-writes'),
  promises: ['P1'],
  begin: (nodes) => new LostWrites(nodes),
};

/** A write, where it was last found, and what the readers saw of it. */
interface Followed extends Write {
  /** the last node whose final read had it; nodes are read one after the other */
  foundOn: string;
  /** how many final reads had it */
  finds: number;
  readers: number;
  lastSeenAt: number;
  isLost: boolean;
}

class LostWrites implements Judge {
  readonly #nodes: readonly string[];
  readonly #writes = new Writes();
  readonly #byKey = new Map<string, Followed[]>();
  readonly #seenFirst = new Map<string, { readers: number; lastSeenAt: number }>();
  readonly #read = new Set<string>();
  readonly #violations: Violation[] = [];
  /** nodes whose store was damaged: they may have lost the rest of a batch that they had begun to pass on */
  readonly #damaged = new Set<string>();
  #isReading = false;
  #acknowledged = 0;

  constructor(nodes: readonly string[]) {
    this.#nodes = nodes;
  }

  take(line: HistoryLine): void {
    for (const write of this.#writes.take(line)) this.#follow(write);
    if (line.type === 'fault' && line.spec.kind === 'corrupt')
      for (const node of line.nodes) this.#damaged.add(node);
    if (line.type === 'seen') this.#seen(line);
    if (line.type === 'entries') this.#found(line);
    if (line.type === 'final') this.#ended(line);
  }

  verdict(): Finding {
    const unread = this.#nodes.filter((node) => !this.#read.has(node));
    if (unread.length > 0) return unknown(say('checked.unread', { nodes: unread.join(', ') }));
    if (this.#acknowledged === 0) return unknown(say('lost-writes.none'));
    const detail = say('lost-writes.checked', { count: this.#acknowledged, nodes: this.#nodes.length });
    return judged([...this.#violations, ...this.#unacknowledged()], detail, this.#numbers());
  }

  #follow(write: Write): void {
    if (write.outcome === 'ok') this.#acknowledged += 1;
    // It may have been readable elsewhere before it was acknowledged here.
    const early = this.#seenFirst.get(write.key);
    this.#seenFirst.delete(write.key);
    const followed: Followed = {
      ...write,
      foundOn: '',
      finds: 0,
      readers: early?.readers ?? 0,
      lastSeenAt: early?.lastSeenAt ?? 0,
      isLost: false,
    };
    const known = this.#byKey.get(write.key);
    if (known === undefined) this.#byKey.set(write.key, [followed]);
    else known.push(followed);
  }

  #seen({ key, at }: LineOf<'seen'>): void {
    const [write] = this.#byKey.get(key) ?? [];
    const target = write ?? this.#seenFirst.get(key) ?? { readers: 0, lastSeenAt: 0 };
    target.readers += 1;
    target.lastSeenAt = Math.max(target.lastSeenAt, at);
    if (write === undefined) this.#seenFirst.set(key, target);
  }

  #found({ node, at, entries }: LineOf<'entries'>): void {
    this.#beginReading();
    for (const entry of entries) {
      if (entry.key.startsWith(TRIAL_KEYS)) continue;
      for (const live of liveVersions(entry)) {
        const what = this.#problemWith(entry.key, live, node);
        if (what !== null) this.#violations.push({ what, at, node });
      }
    }
  }

  /** When the final reads begin, writes that have not ended have an unknown outcome. */
  #beginReading(): void {
    if (this.#isReading) return;
    this.#isReading = true;
    for (const write of this.#writes.unended()) this.#follow(write);
  }

  #problemWith(
    key: string,
    { version, value }: { readonly version: string; readonly value: string },
    node: string,
  ): Message | null {
    const writes = this.#byKey.get(key) ?? [];
    const known = writes.find((write) => write.version === version);
    if (known !== undefined) {
      known.foundOn = node;
      return known.value === value ? null : say('lost-writes.other-value', { key, node });
    }
    const alike = writes.filter((write) => write.version === null && write.value === value);
    for (const write of alike) write.foundOn = node;
    if (alike.some(({ outcome }) => outcome === 'info')) return null;
    if (alike.length > 0) return say('lost-writes.refused', { key, node });
    if (writes.length === 0) return say('lost-writes.nobody', { key, node });
    return say('lost-writes.strange-value', { key, node });
  }

  #ended({ node, at }: LineOf<'final'>): void {
    this.#beginReading();
    this.#read.add(node);
    for (const writes of this.#byKey.values()) {
      for (const write of writes) {
        if (write.foundOn === node) write.finds += 1;
        const mustBe = write.outcome === 'ok' || (write.outcome === 'info' && write.readers > 0);
        if (!mustBe || write.foundOn === node) continue;
        // The write that replaced it may have been replaced as well; one of them is there in the end.
        if (writes.some((other) => other.foundOn === node && mayReplace(other, write, writes))) continue;
        write.isLost = true;
        const code = write.outcome === 'ok' ? 'lost-writes.lost' : 'lost-writes.vanished';
        this.#violations.push({ what: say(code, { key: write.key, node }), at, node });
      }
    }
  }

  /** Judges unacknowledged writes that no node has in the end. Keys with several writes prove nothing here. */
  #unacknowledged(): readonly Violation[] {
    const sole = [...this.#byKey.values()].flatMap((writes) =>
      writes.length === 1 ? writes.filter(({ outcome }) => outcome !== 'ok') : [],
    );
    const keptKeys = new Map(
      sole.filter(({ finds }) => finds === this.#nodes.length).map(({ op, key }) => [op, key]),
    );
    return sole.flatMap(({ op, key, node, outcome, finds, readers, invokedAt: at }) => {
      if (finds > 0) return [];
      if (outcome === 'fail')
        return readers > 0 ? [{ what: say('lost-writes.refused-seen', { key }), at, node }] : [];
      const other = keptKeys.get(op);
      if (other === undefined || this.#damaged.has(node)) return [];
      return [{ what: say('lost-writes.half-batch', { key, other }), at, node }];
    });
  }

  #numbers(): Readonly<Record<string, number>> {
    const numbers = { acknowledged: this.#acknowledged, stable: 0, lost: 0, stale: 0, never_read: 0 };
    const latencies: number[] = [];
    for (const writes of this.#byKey.values()) {
      const [write] = writes;
      if (write === undefined || writes.length > 1 || write.outcome !== 'ok') continue;
      if (write.isLost) numbers.lost += 1;
      else if (write.readers === 0 && write.foundOn === '') numbers.never_read += 1;
      else numbers.stable += 1;
      if (write.readers < this.#nodes.length - 1 || this.#nodes.length < 2) continue;
      const latency = Math.max(0, write.lastSeenAt - write.endedAt);
      latencies.push(latency);
      if (latency > STALE_MS) numbers.stale += 1;
    }
    if (latencies.length === 0) return numbers;
    return {
      ...numbers,
      converged_ms_p50: quantile(latencies, 0.5),
      converged_ms_p99: quantile(latencies, 0.99),
      converged_ms_max: quantile(latencies, 1),
    };
  }
}
