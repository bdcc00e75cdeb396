/**
 * Wraps a lung (a transport to the other cluster members), and retries its start if the start fails, for example
 * because the port was taken or the start timed out. app/lungs.ts wraps the P2P lung with it. A node that came up with
 * only its HTTP lung thus gains the P2P lung later, without a restart of the process.
 */
import type { Clock, Lung, LungEffect, LungSink } from '../ports.ts';
import type { NodeId } from '../protocol/ids.ts';
import type { LungName } from '../protocol/events.ts';

export interface RestartingLungDependencies<L extends Lung> {
  /** Creates a new lung for each attempt. */
  readonly createLung: () => L;
  readonly clock: Clock;
  /**
   * Is called after each retry with the retry's error, or with null on success. The outcome of the first attempt is
   * reported by `start` instead.
   */
  readonly onRetryFinished: (error: Error | null) => void;
}

export interface RestartingLungOptions {
  readonly name: LungName;
  /**
   * The pause after the first attempt. Each further pause is longer by `BACKOFF_FACTOR`. An attempt is cheap: it tries
   * to listen on a port, and the lung's libraries are imported only once.
   */
  readonly minRetryDelayMs: number;
  /** The longest pause between two attempts. */
  readonly maxRetryDelayMs: number;
}

/** With this factor, a pause is about a quarter of the time for which the lung has been failing. */
const BACKOFF_FACTOR = 1.25;
const MAX_REMEMBERED_ADDRESSES = 1_024;

/** A lung that is created and started again until a start succeeds. */
export class RestartingLung<L extends Lung> implements Lung {
  readonly name: LungName;
  readonly #dependencies: RestartingLungDependencies<L>;
  readonly #options: RestartingLungOptions;
  /** The addresses to pass to each new lung. The value is the member that reported the address, if any. */
  readonly #sourceByAddress = new Map<string, NodeId | undefined>();
  /**
   * The last `view` effect, which lists the members that the lung should link with. The protocol core sends this effect
   * only when the list changes, so it is replayed to each new lung.
   */
  #lastViewEffect: LungEffect | null = null;
  #lung: L;
  /** The callback for the lung's events, or null before `start` is called. */
  #sink: LungSink | null = null;
  #isStarted = false;
  #isStopped = false;
  #cancelRetry: (() => void) | null = null;
  #retryDelayMs: number;

  constructor(dependencies: RestartingLungDependencies<L>, options: RestartingLungOptions) {
    this.name = options.name;
    this.#dependencies = dependencies;
    this.#options = options;
    this.#retryDelayMs = options.minRetryDelayMs;
    this.#lung = dependencies.createLung();
  }

  /** The lung of the current attempt. */
  get current(): L {
    return this.#lung;
  }

  get isStarted(): boolean {
    return this.#isStarted;
  }

  /** Makes the first attempt. If it fails, rejects with the lung's error, and keeps retrying in the background. */
  async start(sink: LungSink): Promise<void> {
    this.#sink = sink;
    try {
      await this.#lung.start(sink);
      this.#isStarted = true;
    } catch (error) {
      this.#scheduleRetry();
      throw error;
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelRetry?.();
    await this.#lung.stop();
  }

  perform(effect: LungEffect): void {
    if (effect.type === 'view') this.#lastViewEffect = effect;
    this.#lung.perform(effect);
  }

  /**
   * Passes an address to the current lung, and remembers it for later lungs.
   *
   * @param isSecondHand True if the address belongs to a member other than the one that reported it. Such an address is
   *   only a short-lived hint, and is not remembered.
   * @param source The member that reported the address, if any.
   */
  addAddress(address: string, isSecondHand = false, source?: NodeId): void {
    const hasRoom = this.#sourceByAddress.size < MAX_REMEMBERED_ADDRESSES;
    const shouldRemember = !isSecondHand && hasRoom && !this.#sourceByAddress.has(address);
    if (shouldRemember) this.#sourceByAddress.set(address, source);

    this.#lung.addAddress(address, isSecondHand, source);
  }

  #scheduleRetry(): void {
    if (this.#isStopped) return;

    this.#cancelRetry = this.#dependencies.clock.setTimer(this.#retryDelayMs, () => {
      void this.#retry();
    });
    this.#retryDelayMs = Math.min(this.#retryDelayMs * BACKOFF_FACTOR, this.#options.maxRetryDelayMs);
  }

  async #retry(): Promise<void> {
    const { createLung, onRetryFinished } = this.#dependencies;
    await this.#lung.stop();
    if (this.#isStopped || this.#sink === null) return;

    this.#lung = createLung();
    this.#replayViewAndAddresses();

    try {
      await this.#lung.start(this.#sink);
      this.#isStarted = true;
      onRetryFinished(null);
    } catch (error) {
      onRetryFinished(error instanceof Error ? error : new Error(String(error)));
      this.#scheduleRetry();
    }
  }

  #replayViewAndAddresses(): void {
    if (this.#lastViewEffect !== null) this.#lung.perform(this.#lastViewEffect);

    const isSecondHand = false;
    for (const [address, source] of this.#sourceByAddress)
      this.#lung.addAddress(address, isSecondHand, source);
  }
}
