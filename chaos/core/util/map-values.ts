/** An object with the same keys, and each value mapped. */
export function mapValues<A, B>(
  all: Readonly<Record<string, A>>,
  map: (one: A, name: string) => B,
): Record<string, B> {
  return Object.fromEntries(Object.entries(all).map(([name, one]) => [name, map(one, name)]));
}
