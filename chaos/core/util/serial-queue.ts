/**
 * Runs asynchronous tasks one at a time, in the order in which they were submitted. A task starts when the previous
 * task has ended, even if that task failed.
 */
export class SerialQueue {
  /** Resolves when the most recently submitted task has ended. It never rejects. */
  #lastTaskEnd: Promise<unknown> = Promise.resolve();

  /** Queues the task, and returns its result once it has run. */
  async run<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#lastTaskEnd.then(task);
    this.#lastTaskEnd = result.catch(() => undefined);
    return result;
  }
}
