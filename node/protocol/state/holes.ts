/**
 * Limits what a version vector remembers of records that were replaced. An author's sequence has holes, because a
 * record is often replaced before others get it. Each range between two holes takes 16 bytes. A member that leaves out
 * every other sequence could make any number of ranges.
 *
 * A range without live records may be forgotten. The only cost is that a member is told again that its record was
 * replaced. A deleted value could come back only if its tombstone was forgotten too (`Evidence`).
 */
import type { NodeId } from '../ids.ts';
import { DEAD_RANGES_MAX, FORGOTTEN_SHARE } from './options.ts';
import type { LiveDots } from './memory/live-dots.ts';
import type { VersionVector } from './version-vector.ts';

/** Removes the oldest ranges without a live record from `vector`, once there are more than `deadMax`. */
export function forgetHoles(
  vector: VersionVector,
  live: { readonly count: number; readonly dots: Pick<LiveDots, 'countOf' | 'first'> },
  deadMax: number = DEAD_RANGES_MAX,
): void {
  // Each live record accounts for at most one range.
  if (vector.size - live.count <= deadMax) return;
  const { dots } = live;
  let left = vector.size - live.count - Math.floor(deadMax * (1 - FORGOTTEN_SHARE));
  const surplusOf = (author: NodeId): number => vector.rangesOf(author) - dots.countOf(author);
  const authors = vector.authors().map((author) => ({ author, surplus: surplusOf(author) }));
  // Authors with the most dead ranges lose the most.
  for (const { author, surplus } of authors.toSorted((a, b) => b.surplus - a.surplus)) {
    if (left <= 0 || surplus <= 0) return;
    const isDead = (from: number, to: number): boolean => dots.first(author, from, to) < 0;
    left -= vector.forgetOldest(author, Math.min(left, Math.ceil(surplus / 2)), isDead);
  }
}
