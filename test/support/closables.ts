/** The nodes and servers that a test starts must close after it, even if it fails. */

/**
 * A list that is emptied after each test; all its items close concurrently. Call it in a file or a `describe`.
 * If the order of clean-up matters, write an `afterEach` instead.
 */
export function useClosables<T extends { close(): Promise<void> }>(): T[] {
  const closables: T[] = [];
  afterEach(async () => {
    await Promise.all(closables.splice(0).map((closable) => closable.close()));
  });
  return closables;
}
