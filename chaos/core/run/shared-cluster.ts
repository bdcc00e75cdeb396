/**
 * One started cluster for several runs, one at a time and each with its own verdict. After a run that did not pass, it
 * is removed, because its state could fail the next one. So it is if a node has ended between two runs.
 */
import type { Death } from '../cluster.ts';
import type { OpenedTarget, OpenOptions } from '../target.ts';
import type { Secrets } from '../util/secrets.ts';
import type { Verdict } from '../verdict.ts';
import type { Run } from './results.ts';
import type { RunOptions } from './run.ts';

interface Kept {
  readonly key: string;
  readonly opened: OpenedTarget;
  /** what the target has learnt while it started */
  readonly secrets: Secrets;
}

export class SharedCluster {
  readonly #leftovers: string[] = [];
  #kept: Kept | null = null;
  #aborting = new AbortController();
  /** of the run that is under way */
  #died: ((death: Death) => void) | null = null;
  #isSpoilt = false;
  readonly #harmless: readonly Verdict[];

  /** @param harmless the verdicts after which the cluster stays */
  constructor(harmless: readonly Verdict[] = ['pass']) {
    this.#harmless = harmless;
  }

  /** @param key equal for runs that can use the same cluster. @param run as ./run.ts. @throws what it throws */
  async run(options: RunOptions, key: string, run: (options: RunOptions) => Promise<Run>): Promise<Run> {
    const { target, signal } = options;
    if (this.#isSpoilt || this.#kept?.key !== key) await this.close();
    const abort = (): void => this.#aborting.abort(signal.reason);
    const open = async (given: OpenOptions): Promise<OpenedTarget> => {
      signal.throwIfAborted();
      this.#died = given.onDeath;
      const died = (death: Death): void => (this.#died ?? (() => (this.#isSpoilt = true)))(death);
      const { secrets } = given;
      this.#kept ??= {
        key,
        secrets,
        opened: await target.open({ ...given, onDeath: died, signal: this.#aborting.signal }),
      };
      secrets.adopt(this.#kept.secrets);
      return { ...this.#kept.opened, release: () => (this.#died = null) };
    };
    signal.addEventListener('abort', abort);
    let ended: Run | undefined;
    try {
      return (ended = await run({ ...options, target: { ...target, open } }));
    } finally {
      signal.removeEventListener('abort', abort);
      if (!this.#harmless.includes(ended?.results.verdict ?? 'error') || this.#aborting.signal.aborted)
        await this.close();
    }
  }

  /** Removes the cluster. A later run starts a new one. @returns all that was ever left behind */
  async close(): Promise<readonly string[]> {
    const cluster = this.#kept?.opened.cluster;
    [this.#kept, this.#died, this.#aborting] = [null, null, new AbortController()];
    this.#leftovers.push(...((await cluster?.close())?.leftovers ?? []));
    this.#isSpoilt = false;
    return this.#leftovers;
  }
}
