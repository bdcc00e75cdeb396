/** Choices that a run's seed decides. `random` returns numbers with 0 ≤ x < 1. */
import assert from 'node:assert/strict';

export function pickOne<T>(choices: readonly T[], random: () => number): T {
  assert(choices.length > 0, 'there is nothing to choose from');
  return choices[Math.floor(random() * choices.length)] as T;
}

/** Returns a copy in a random order. */
export function shuffle<T>(items: readonly T[], random: () => number): readonly T[] {
  const remaining = [...items];
  return items.flatMap(() => remaining.splice(Math.floor(random() * remaining.length), 1));
}
