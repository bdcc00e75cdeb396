/** A weighted semaphore with a bounded queue, first come, first served. */
export interface SemaphoreOptions {
  /** the total weight of all holders. A single holder may exceed it */
  readonly weightMax: number;
  readonly waitingMax: number;
  readonly waitMsMax: number;
}

interface Waiter {
  readonly weight: number;
  readonly settle: (isAcquired: boolean) => void;
}

export class Semaphore {
  readonly #options: SemaphoreOptions;
  /** oldest first */
  readonly #waiters = new Set<Waiter>();
  #weight = 0;

  constructor(options: SemaphoreOptions) {
    this.#options = options;
  }

  get hasWaiters(): boolean {
    return this.#waiters.size > 0;
  }

  /** @returns false if the queue is full or the wait is too long; a promise only if the caller has to wait */
  acquire(weight: number): boolean | Promise<boolean> {
    if (this.#waiters.size === 0 && this.#take(weight)) return true;
    return this.#waiters.size < this.#options.waitingMax && this.#wait(weight);
  }

  release(weight: number): void {
    this.#weight -= weight;
    if (this.#waiters.size > 0) this.#admitWaiters();
  }

  #take(weight: number): boolean {
    if (this.#weight > 0 && this.#weight + weight > this.#options.weightMax) return false;
    this.#weight += weight;
    return true;
  }

  #wait(weight: number): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const settle = (isAcquired: boolean): void => {
      clearTimeout(timer);
      this.#waiters.delete(waiter);
      resolve(isAcquired);
    };
    const timer = setTimeout(() => {
      settle(false);
      this.#admitWaiters();
    }, this.#options.waitMsMax).unref();
    const waiter = { weight, settle };
    this.#waiters.add(waiter);
    return promise;
  }

  #admitWaiters(): void {
    for (const { weight, settle } of this.#waiters) {
      if (!this.#take(weight)) return;
      settle(true);
    }
  }
}
