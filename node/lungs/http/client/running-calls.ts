/** Tracks running calls, so that `stop` can end them all. */
import type { Call } from './member-client.ts';

/** The calls that have begun and not ended. */
export class RunningCalls {
  readonly #running = new Map<AbortController, Promise<void>>();

  /**
   * @param exchange ends when the call's controller aborts. It rejects only because of a bug, which may end the process
   */
  run({ controller }: Call, exchange: () => Promise<void>): void {
    this.#running.set(
      controller,
      exchange().finally(() => this.#running.delete(controller)),
    );
  }

  abort(): void {
    for (const controller of this.#running.keys()) controller.abort();
  }

  /** Resolves when no call is left. */
  async ended(): Promise<void> {
    await Promise.allSettled(this.#running.values());
  }
}
