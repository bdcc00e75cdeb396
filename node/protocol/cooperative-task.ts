/** Lets long computations, such as decoding a large message, pause so that they do not block the event loop. */

/**
 * A long computation that is written as a generator. The generator yields after each short piece of work, so that the
 * caller can run something else before it continues. `T` is the type of the result.
 */
export type CooperativeTask<T> = Generator<void, T, void>;

/** Runs a task to completion without pausing, and returns its result. */
export function runToEnd<T>(task: CooperativeTask<T>): T {
  for (;;) {
    const { done, value } = task.next();
    if (done === true) return value;
  }
}
