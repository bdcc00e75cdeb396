/**
 * Helpers for random choices. Each takes a function `random` that returns numbers with 0 ≤ x < 1, so that the seed of a
 * test run determines the result.
 */
import assert from 'node:assert/strict';

export function pickOne<T>(choices: readonly T[], random: () => number): T {
  assert(choices.length > 0, 'there is nothing to choose from');
  return choices[Math.floor(random() * choices.length)] as T;
}

/** Returns a copy in a random order. */
export function shuffle<T>(items: readonly T[], random: () => number): readonly T[] {
  const remaining = [...items];
  const shuffled: T[] = [];
  while (remaining.length > 0) {
    const index = Math.floor(random() * remaining.length);
    const removedItems = remaining.splice(index, 1);
    shuffled.push(...removedItems);
  }
  return shuffled;
}
