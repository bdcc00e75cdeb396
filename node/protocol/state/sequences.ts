/**
 * One author's part of a version vector. A node that joins an overwritten store keeps up to one range for each record.
 * Every flush clones the vector, and compares it with the clone before. So a long list is split: its copies share the
 * old ranges, and only the recent ones are copied and compared.
 */
import { cutOut, firstTouching, holds, NONE, type Ranges } from './ranges.ts';

export type Sequences = Ranges | Split;

/** Neither part is empty, and there is a hole between them. */
interface Split {
  /** never changes */
  readonly old: Ranges;
  readonly recent: Ranges;
}

/** With more recent ranges than this, a copy keeps half as many, and the rest become old. A guess. */
const RECENT_MAX = 64;

/** A copy whose recent ranges may be changed. */
export function copyOf(sequences: Sequences): Sequences {
  const old = oldOf(sequences);
  const recent = recentOf(sequences);
  if (recent.length > 2 * RECENT_MAX)
    return { old: old.concat(recent.slice(0, -RECENT_MAX)), recent: recent.slice(-RECENT_MAX) };
  return old === NONE ? [...recent] : { old, recent: [...recent] };
}

export function recentOf(sequences: Sequences): Ranges {
  return Array.isArray(sequences) ? sequences : sequences.recent;
}

/** Copies the ranges if they are split. */
export function allOf(sequences: Sequences): Ranges {
  return Array.isArray(sequences) ? sequences : sequences.old.concat(sequences.recent);
}

/** Whether adding a range that begins here would change the old ranges. */
export function touchesOld(sequences: Sequences, from: number): boolean {
  return !Array.isArray(sequences) && from <= (sequences.old.at(-1) ?? 0) + 1;
}

/** Whether it has all of `from` to `to`. */
export function covers(sequences: Sequences, from: number, to: number): boolean {
  if (Array.isArray(sequences)) return holds(sequences, from, to);
  return holds(touchesOld(sequences, from) ? sequences.old : sequences.recent, from, to);
}

/** Where the range with this sequence begins; the sequence itself if there is none. */
export function startOf(sequences: Sequences, sequence: number): number {
  const ranges = touchesOld(sequences, sequence) ? oldOf(sequences) : recentOf(sequences);
  return Math.min(ranges[firstTouching(ranges, sequence + 1)] ?? sequence, sequence);
}

/** Number of ranges. */
export function sizeOf(sequences: Sequences): number {
  return (oldOf(sequences).length + recentOf(sequences).length) / 2;
}

/** Number of sequences from `least` on. */
export function countFrom(sequences: Sequences, least: number): number {
  if (!Array.isArray(sequences)) return countFrom(sequences.old, least) + countFrom(sequences.recent, least);
  let count = 0;
  for (let i = 0; i < sequences.length; i += 2)
    count += Math.max(0, (sequences[i + 1] ?? 0) - Math.max(least, sequences[i] ?? 0) + 1);
  return count;
}

/** The sequences that the others lack. The result is a new list unless it is empty. */
export function differenceOf(sequences: Sequences, others: Sequences): Ranges {
  if (sequences === others) return NONE;
  const recent = recentOf(sequences);
  const old = oldOf(sequences);
  const isOldShared = old === oldOf(others) || areInOneRange(old, others);
  if (isOldShared && areInOneRange(recent, others)) return NONE;
  const ranges = isOldShared ? recent : allOf(sequences);
  return cutOut(ranges, touchesOld(others, ranges[0] ?? 0) ? allOf(others) : recentOf(others));
}

export function areEqual(a: Sequences, b: Sequences): boolean {
  if (sizeOf(a) !== sizeOf(b)) return false;
  const partOf = oldOf(a) === oldOf(b) ? recentOf : allOf;
  const others = partOf(b);
  return partOf(a).every((bound, i) => others[i] === bound);
}

function areInOneRange(ranges: Ranges, others: Sequences): boolean {
  return ranges.length === 0 || covers(others, ranges[0] ?? 0, ranges.at(-1) ?? 0);
}

function oldOf(sequences: Sequences): Ranges {
  return Array.isArray(sequences) ? NONE : sequences.old;
}
