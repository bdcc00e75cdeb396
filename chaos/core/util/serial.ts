/** Runs tasks one after the other. A task starts when the one before it has ended, whether it failed or not. */
export class Serial {
  #last: Promise<unknown> = Promise.resolve();

  async run<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#last.then(task);
    this.#last = result.catch(() => undefined);
    return result;
  }
}
