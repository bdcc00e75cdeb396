/**
 * Logs configured addresses that do not answer: once after 15 s of failures, and once when they answer again. So the
 * log shows a member that moved or a misspelt name.
 */
import type { Clock, Logger } from '../ports.ts';

/** Members that start together come up faster than this. */
const WARN_AFTER_MS = 15_000;

/** Pass it configured addresses only: it keeps an entry for each one that fails. */
export class UnreachableLog {
  readonly #modules: { readonly clock: Clock; readonly logger: Logger };
  readonly #tag: string;
  readonly #failing = new Map<string, { readonly since: number; isLogged: boolean }>();

  constructor(modules: { readonly clock: Clock; readonly logger: Logger }, tag: string) {
    this.#modules = modules;
    this.#tag = tag;
  }

  failed(address: string, reason: string): void {
    const now = this.#modules.clock.monotonicMs();
    const known = this.#failing.get(address);
    if (known === undefined) this.#failing.set(address, { since: now, isLogged: false });
    else if (!known.isLogged && now - known.since >= WARN_AFTER_MS) {
      known.isLogged = true;
      const fields = { tag: this.#tag, address, reason };
      this.#modules.logger.warn('no answer from a configured address', fields);
    }
  }

  answered(address: string): void {
    const known = this.#failing.get(address);
    this.#failing.delete(address);
    if (known?.isLogged === true)
      this.#modules.logger.info('a configured address answers again', { tag: this.#tag, address });
  }
}
