/** Waits for a value, but resolves with undefined if the signal aborts first. */
export function waitUnlessAborted<T>(value: T | Promise<T>, signal: AbortSignal): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const handleAbort = (): void => resolve(undefined);
    if (signal.aborted) handleAbort();
    signal.addEventListener('abort', handleAbort);

    void Promise.resolve(value)
      .then(resolve, reject)
      .finally(() => signal.removeEventListener('abort', handleAbort));
  });
}
