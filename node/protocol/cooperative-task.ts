/** Long work that yields between short pieces, so that the caller can run something else. `T` is its result. */
export type CooperativeTask<T> = Generator<void, T, void>;

/** Runs a task without a pause. */
export function runToEnd<T>(task: CooperativeTask<T>): T {
  for (;;) {
    const { done, value } = task.next();
    if (done === true) return value;
  }
}
