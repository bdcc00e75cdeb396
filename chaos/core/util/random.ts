/**
 * Provides pseudo-random numbers and choices that depend only on a seed, so that a run of the lab can be repeated
 * exactly. The parameter `random` is always a function that returns numbers in [0, 1), like `Math.random`.
 */

/**
 * Creates a generator of numbers in [0, 1). The algorithm and its constants are those of mulberry32, which is small,
 * portable and good enough for tests.
 */
export function createSeededRandom(seed: number): () => number {
  let state = seed >>> 0;
  return () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixedBits = Math.imul(state ^ (state >>> 15), state | 1);
    mixedBits ^= mixedBits + Math.imul(mixedBits ^ (mixedBits >>> 7), mixedBits | 61);
    const randomUint32 = (mixedBits ^ (mixedBits >>> 14)) >>> 0;
    return randomUint32 / 0x1_0000_0000;
  };
}

/** Returns a copy of the items in a random order. Each step moves a random remaining item to the result. */
export function toShuffled<T>(items: readonly T[], random: () => number): readonly T[] {
  const remainingItems = [...items];
  const shuffledItems: T[] = [];
  while (remainingItems.length > 0) {
    const index = Math.floor(random() * remainingItems.length);
    shuffledItems.push(...remainingItems.splice(index, 1));
  }
  return shuffledItems;
}

/**
 * Returns a random item of the list.
 *
 * @throws RangeError if the list is empty
 */
export function pickRandom<T>(choices: readonly T[], random: () => number): T {
  const choice = choices[Math.floor(random() * choices.length)];
  if (choice === undefined) throw new RangeError('nothing to choose from');
  return choice;
}
