/** Returns a new object that has the same keys as `record`, and the result of `transform` for each value. */
export function mapValues<Input, Output>(
  record: Readonly<Record<string, Input>>,
  transform: (value: Input, key: string) => Output,
): Record<string, Output> {
  const entries = Object.entries(record).map(([key, value]) => [key, transform(value, key)] as const);
  return Object.fromEntries(entries);
}
