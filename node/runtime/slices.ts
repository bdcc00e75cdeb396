/**
 * Keeps other members from blocking this thread. One message can take a tenth of a second to handle, and many may come
 * at once. So work for members gets a few milliseconds in each turn of the event loop. The rest waits for the next
 * turn, behind heartbeats, timers and clients.
 */
export class Slices {
  readonly #sliceMs: number;
  readonly #nextTurn: (run: () => void) => void;
  readonly #waiting: (() => void)[] = [];
  /** in this turn */
  #usedMs = 0;
  #isAwaited = false;

  /**
   * @param sliceMs processor time for members in one turn; the last piece may take longer
   * @param nextTurn calls back in the next turn
   */
  constructor(sliceMs: number, nextTurn: (run: () => void) => void = (run) => void setImmediate(run)) {
    this.#sliceMs = sliceMs;
    this.#nextTurn = nextTurn;
  }

  /** Members have had their time in this turn. */
  get isOver(): boolean {
    return this.#usedMs >= this.#sliceMs;
  }

  /** Counts processor time that was used for members. */
  use(ms: number): void {
    this.#usedMs += ms;
    this.#awaitNext();
  }

  /** Runs it now, or in a later turn. Work runs in the order of the calls. */
  soon(run: () => void): void {
    if (this.#waiting.length === 0 && !this.isOver) run();
    else this.later(run);
  }

  /** Runs it in a later turn. */
  later(run: () => void): void {
    this.#waiting.push(run);
    this.#awaitNext();
  }

  #awaitNext(): void {
    if (this.#isAwaited) return;
    this.#isAwaited = true;
    this.#nextTurn(() => {
      this.#isAwaited = false;
      this.#usedMs = 0;
      while (!this.isOver) {
        const run = this.#waiting.shift();
        if (run === undefined) return;
        run();
      }
    });
  }
}
