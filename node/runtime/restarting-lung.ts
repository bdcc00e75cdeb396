/**
 * Starts a lung again when it failed to start, because its port was taken or it took too long. So a node that came up
 * with one lung gets the other one without a restart.
 */
import type { Clock, Lung, LungEffect, LungSink } from '../ports.ts';
import type { NodeId } from '../protocol/ids.ts';
import type { LungName } from '../protocol/events.ts';

export interface RestartingLungModules<L extends Lung> {
  /** returns a new lung for each attempt */
  readonly make: () => L;
  readonly clock: Clock;
  /** called after each attempt except the first, whose outcome `start` returns */
  readonly restarted: (error: Error | null) => void;
}

export interface RestartingLungOptions {
  readonly name: LungName;
  /** Pause between two attempts, in ms. Default 5000. An attempt costs little: a listen, and the import once. */
  readonly retryMs: number;
}

const ADDRESSES_KEPT_MAX = 1_024;

/** A lung that is made and started anew until a start succeeds. */
export class RestartingLung<L extends Lung> implements Lung {
  readonly name: LungName;
  readonly #modules: RestartingLungModules<L>;
  readonly #options: RestartingLungOptions;
  readonly #addresses = new Map<string, NodeId | undefined>();
  /** the core sends the view only when it changes, so it is replayed to each new lung */
  #view: LungEffect | null = null;
  #lung: L;
  #sink: LungSink | null = null;
  #isStarted = false;
  #isStopped = false;
  #cancelRetry: (() => void) | null = null;

  constructor(modules: RestartingLungModules<L>, options: RestartingLungOptions) {
    this.name = options.name;
    this.#modules = modules;
    this.#options = options;
    this.#lung = modules.make();
  }

  /** The lung of the current attempt. */
  get current(): L {
    return this.#lung;
  }

  get isStarted(): boolean {
    return this.#isStarted;
  }

  /** The first attempt. Rejects with the lung's error; further attempts follow by themselves. */
  async start(sink: LungSink): Promise<void> {
    this.#sink = sink;
    try {
      await this.#lung.start(sink);
      this.#isStarted = true;
    } catch (error) {
      this.#retryLater();
      throw error;
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelRetry?.();
    await this.#lung.stop();
  }

  perform(effect: LungEffect): void {
    if (effect.type === 'view') this.#view = effect;
    this.#lung.perform(effect);
  }

  addAddress(address: string, isTold = false, source?: NodeId): void {
    if (isTold) return this.#lung.addAddress(address, true, source);
    const isKept = this.#addresses.size < ADDRESSES_KEPT_MAX && !this.#addresses.has(address);
    if (isKept) this.#addresses.set(address, source);
    this.#lung.addAddress(address, false, source);
  }

  #retryLater(): void {
    if (this.#isStopped) return;
    this.#cancelRetry = this.#modules.clock.after(this.#options.retryMs, () => void this.#retry());
  }

  async #retry(): Promise<void> {
    const { make, restarted } = this.#modules;
    await this.#lung.stop();
    if (this.#isStopped || this.#sink === null) return;
    this.#lung = make();
    if (this.#view !== null) this.#lung.perform(this.#view);
    for (const [address, source] of this.#addresses) this.#lung.addAddress(address, false, source);
    try {
      await this.#lung.start(this.#sink);
      this.#isStarted = true;
      restarted(null);
    } catch (error) {
      restarted(error instanceof Error ? error : new Error(String(error)));
      this.#retryLater();
    }
  }
}
