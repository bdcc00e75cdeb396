/**
 * Works like `Promise.all`, but waits until all promises have settled before it throws the first error. A caller that
 * cleans up after an error can therefore be sure that none of the work is still running.
 */
export async function waitForAll<T>(promises: readonly Promise<T>[]): Promise<readonly T[]> {
  await Promise.allSettled(promises);
  return Promise.all(promises);
}
