/** Long work that can be paused: the caller may do something else between two pieces. */
export type Pieces<T> = Generator<void, T, void>;

/** Runs all pieces without a pause. */
export function toEnd<T>(pieces: Pieces<T>): T {
  for (;;) {
    const { done, value } = pieces.next();
    if (done === true) return value;
  }
}
