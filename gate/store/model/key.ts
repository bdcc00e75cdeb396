/**
 * The model of one key. A write replaces all that its node knows of the key, and a node shows what it knows and what
 * nothing has replaced (DESIGN section 3). Clients cannot see what a node knows, so the model keeps two bounds:
 *
 * - A node *surely* knows a write that it has acknowledged or shown, or that all members have acknowledged, unless a
 *   fault has destroyed its state since.
 * - A node *may* know any write that began early enough, unless a proven fault has kept it away.
 *
 * A read is right if it shows only values that were written and not surely replaced, and if every value that its node
 * surely knows is shown, or may have been replaced or have expired. In the end, all nodes know what any node knew
 * until the next recovery.
 *
 * @see https://github.com/etcd-io/etcd/tree/main/tests/robustness/model
 */
import type { Write } from '../writes.ts';
import type { Faults } from './faults.ts';

/** A node, at some moment in this time. */
interface Moment {
  readonly node: string;
  readonly invokedAt: number;
  readonly endedAt: number;
}

export interface Read extends Moment {
  readonly key: string;
  readonly via: 'get' | 'list' | 'watch' | 'final';
  /** labels; empty: the key has no value */
  readonly values: readonly string[];
  /** whether the first value is shown with a time of expiry; absent: unknown */
  readonly expires?: boolean | undefined;
}

/** The node had the write at this moment. */
export interface Evidence extends Moment {
  readonly write: Write;
  /** known only from the write's `w` */
  readonly isPromised?: true;
}

export type Anomaly =
  | { readonly kind: 'invented'; readonly value: string }
  /** the value of a write that was refused */
  | { readonly kind: 'refused'; readonly write: Write }
  /** it is shown with a time of expiry that it was not given, or without the one that it was given */
  | { readonly kind: 'misdated'; readonly write: Write }
  /** it is shown long after its time-to-live */
  | { readonly kind: 'overdue'; readonly write: Write }
  /** `evidence` is of the write that has replaced it */
  | { readonly kind: 'stale'; readonly value: string; readonly evidence: Evidence }
  /** `isConflict`: a concurrent write is shown instead */
  | { readonly kind: 'missing'; readonly evidence: Evidence; readonly isConflict: boolean };

/** Nodes read the wall clock, and the lab a monotonic one. */
const CLOCK_ERROR_MS = 50;
/** Each member has had its turn to end a value by then (ADR 59). Only time without faults counts. */
const EXPIRY_LIMIT_MS = 10_000;

export class KeyModel {
  // A long run has 100,000 keys. `push` would reserve 16 more places in each of their arrays.
  writes: readonly Write[] = EMPTY;
  #shown: readonly Evidence[] = EMPTY;
  #replaced: Map<Write, ReadonlySet<Write>> | undefined;

  wrote(write: Write): void {
    this.writes = this.writes.concat(write);
  }

  saw(write: Write, { node, invokedAt, endedAt }: Moment): void {
    this.#shown = this.#shown.concat({ write, node, invokedAt, endedAt });
  }

  /** Judges a read, and learns from it. Reads come in the order of their ends. @returns null if it is right */
  read(read: Read, faults: Faults): Anomaly | null {
    const anomaly = this.explain(read, faults) ?? this.#judgeExpiry(read, faults);
    if (anomaly !== null || read.via === 'final') return anomaly;
    for (const write of this.#shownIn(read)) this.saw(write, read);
    // Only this delete can have removed the value, so the node has the delete.
    const [ender, ...others] = this.#begunBy(read).filter((write) => write.value === null || hasTtl(write));
    if (read.values.length > 0 || ender?.value !== null || others.length > 0) return null;
    if (this.knownAt(read, faults).some(({ write }) => write.value !== null)) this.saw(ender, read);
    return null;
  }

  /** @returns null if the node may have shown this */
  explain(read: Read, faults: Faults): Anomaly | null {
    const begun = this.#begunBy(read);
    for (const value of read.values) {
      if (begun.some((write) => write.value === value)) continue;
      const write = this.writes.find((one) => one.value === value && one.outcome === 'fail');
      return write === undefined ? { kind: 'invented', value } : { kind: 'refused', write };
    }
    const shown = this.#shownIn(read);
    const known = read.via === 'final' ? this.surviving(faults) : this.knownAt(read, faults);
    const here = [...known, ...shown.map((write) => ({ ...read, write }))];
    const replacerOf = (old: Write) => here.find(({ write }) => this.replacedBy(write, faults).has(old));
    for (const write of shown.filter(isOneRecord)) {
      const evidence = replacerOf(write);
      if (evidence !== undefined) return { kind: 'stale', value: write.value ?? '', evidence };
    }

    const enders = begun.filter(
      (write) => shown.includes(write) || write.value === null || mayHaveExpired(write, read, faults),
    );
    // A watch sees only the winner. The final read has all records.
    const isHidden = (write: Write): boolean =>
      shown.length > 0 ? read.via === 'watch' : read.via !== 'final' && this.#mayHide(begun, write, faults);
    for (const evidence of known) {
      const { write } = evidence;
      if (write.value === null || shown.includes(write) || replacerOf(write) !== undefined) continue;
      if (mayHaveExpired(write, read, faults) || isHidden(write)) continue;
      if (enders.some((ender) => this.mayReplace(ender, write, faults))) continue;
      return {
        kind: 'missing',
        evidence,
        isConflict: shown.some((one) => !this.mayReplace(write, one, faults)),
      };
    }
    return null;
  }

  /** What the node surely knows. Its own answers come first. */
  knownAt({ node, invokedAt, endedAt }: Moment, faults: Faults): readonly Evidence[] {
    const own = this.#evidence().filter((one) => one.node === node);
    const promised = this.#promised().filter(({ write }) => faults.isOnAll(write));
    return [...own, ...promised].filter(
      (one) => one.endedAt <= invokedAt && !faults.mayForget(node, one.invokedAt, one.endedAt, endedAt),
    );
  }

  /** What some node surely knows in the end. */
  surviving(faults: Faults): readonly Evidence[] {
    return [
      ...this.#evidence().filter((one) => !faults.mayLose(one)),
      ...this.#promised().filter(({ write }) => !faults.mayLoseCopies(write)),
    ];
  }

  /** The writes that this one surely replaces. */
  replacedBy(write: Write, faults: Faults): ReadonlySet<Write> {
    if (this.writes.length === 1) return NONE;
    this.#replaced ??= new Map();
    const kept = this.#replaced.get(write);
    if (kept !== undefined) return kept;
    const replaced = new Set<Write>();
    this.#replaced.set(write, replaced);
    // A delete by prefix skips a key whose values are hidden.
    const hiders = write.call.prefix === undefined ? [] : this.#begunBy(write).filter((one) => one !== write);
    for (const old of new Set(this.knownAt(write, faults).map((one) => one.write)))
      for (const one of [old, ...this.replacedBy(old, faults)])
        if (one !== write && (one.value === null || !this.#mayHide(hiders, one, faults))) replaced.add(one);
    return replaced;
  }

  mayReplace(later: Write, earlier: Write, faults: Faults): boolean {
    if (later === earlier || later.endedAt < earlier.invokedAt) return false;
    // It has found the key without a value, and nothing had removed a value of this key.
    const removes = (one: Write): boolean => one.value === null || hasTtl(one);
    if (later.call.expects === null && !this.#begunBy(later).some((one) => one !== later && removes(one)))
      return false;
    // It has found the value that the other one replaces.
    if (typeof later.call.expects === 'string' && later.call.expects === earlier.call.expects) return false;
    return faults.reachOf(earlier, later.endedAt).has(later.node);
  }

  /** A concurrent delete that wins hides all values. */
  #mayHide(begun: readonly Write[], write: Write, faults: Faults): boolean {
    return begun.some(
      (one) => one.value === null && !(isOneRecord(one) && this.replacedBy(write, faults).has(one)),
    );
  }

  #judgeExpiry(read: Read, faults: Faults): Anomaly | null {
    for (const write of this.#shownIn(read)) {
      if (write.value === read.values[0] && read.expires === !hasTtl(write))
        return { kind: 'misdated', write };
      if (!hasTtl(write)) continue;
      const dueAt = write.endedAt + (write.call.ttlMs ?? 0);
      const latestAt = dueAt + faults.clockErrorMs(write.invokedAt, dueAt);
      if (faults.calmMs(read.node, latestAt, read.invokedAt) > EXPIRY_LIMIT_MS)
        return { kind: 'overdue', write };
    }
    return null;
  }

  #begunBy({ endedAt }: Moment): readonly Write[] {
    return this.writes.filter(({ outcome, invokedAt }) => outcome !== 'fail' && invokedAt <= endedAt);
  }

  #shownIn({ values }: Read): readonly Write[] {
    return this.writes.filter(({ value }) => value !== null && values.includes(value));
  }

  #evidence(): readonly Evidence[] {
    const acknowledged = this.writes.filter(({ outcome }) => outcome === 'ok');
    return [...acknowledged.map(evidenceOf), ...this.#shown];
  }

  #promised(): readonly Evidence[] {
    const promising = this.writes.filter(({ outcome, call }) => outcome === 'ok' && call.w !== undefined);
    return promising.map((write) => ({ ...evidenceOf(write), isPromised: true }));
  }
}

const EMPTY = [] as const;
const NONE: ReadonlySet<Write> = new Set();

function evidenceOf(write: Write): Evidence {
  return { write, node: write.node, invokedAt: write.invokedAt, endedAt: write.endedAt };
}

export function hasTtl({ value, call }: Write): boolean {
  return value !== null && call.ttlMs !== undefined;
}

export function mayHaveExpired(write: Write, { endedAt }: Moment, faults: Faults): boolean {
  if (!hasTtl(write)) return false;
  const errorMs = CLOCK_ERROR_MS + faults.clockErrorMs(write.invokedAt, endedAt);
  return write.invokedAt + (write.call.ttlMs ?? 0) - errorMs <= endedAt;
}

/** A client that loses an answer tries again. So a value may be written twice, and only one of them replaced. */
export function isOneRecord({ outcome, call }: Write): boolean {
  return outcome === 'ok' && call.retried !== true;
}
