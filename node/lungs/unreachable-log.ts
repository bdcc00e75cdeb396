/**
 * Logs configured addresses that do not answer: once after 15 s of failures, and once when they answer again. So the
 * log shows a member that moved or a misspelt name.
 */
import type { Clock, Logger } from '../ports.ts';

/** Members that start together come up faster than this. */
const PATIENCE_MS = 15_000;

export class DeadAddresses {
  readonly #modules: { readonly clock: Clock; readonly logger: Logger };
  readonly #tag: string;
  readonly #failing = new Map<string, { readonly since: number; isTold: boolean }>();

  constructor(modules: { readonly clock: Clock; readonly logger: Logger }, tag: string) {
    this.#modules = modules;
    this.#tag = tag;
  }

  failed(address: string, reason: string): void {
    const now = this.#modules.clock.monotonicMs();
    const known = this.#failing.get(address);
    if (known === undefined) this.#failing.set(address, { since: now, isTold: false });
    else if (!known.isTold && now - known.since >= PATIENCE_MS) {
      known.isTold = true;
      const fields = { tag: this.#tag, address, reason };
      this.#modules.logger.warn('no answer from a configured address', fields);
    }
  }

  answered(address: string): void {
    const known = this.#failing.get(address);
    this.#failing.delete(address);
    if (known?.isTold === true)
      this.#modules.logger.info('a configured address answers again', { tag: this.#tag, address });
  }
}
