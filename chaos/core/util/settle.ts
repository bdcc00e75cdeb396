/** As `Promise.all`, but waits for all before it throws, so that nothing is still under way when a clean-up begins. */
export async function allOrFirstError<T>(promises: readonly Promise<T>[]): Promise<readonly T[]> {
  await Promise.allSettled(promises);
  return Promise.all(promises);
}
