/**
 * Reads all large values from the store, slowly and again and again, to find damage that no reader meets.
 * Otherwise every member could lose its copy unseen. What it finds is lost in `Bodies`, and `repair.ts` fetches it.
 */
import type { Bodies } from '../state/memory/bodies.ts';
import type { Replica } from '../state/replica.ts';
import type { Step } from '../step.ts';
import { SCRUB_KEY_BYTES, SCRUB_VALUE_BYTES_MIN, type UpkeepOptions } from './options.ts';

export interface ScrubModules {
  readonly step: Step;
  readonly records: Replica['large'];
  readonly bodies: Pick<Bodies, 'check' | 'lostCount' | 'drainFound'>;
}

type ScrubOptions = Pick<UpkeepOptions, 'scrubBytesPerSecond' | 'scrubTickBytesMax' | 'scrubPauseMs'>;

/** A rate-limited background check of the large values in the store. */
export class Scrub {
  readonly #modules: ScrubModules;
  readonly #options: ScrubOptions;
  #pass = 0;
  /** where the pass goes on; see `largeFrom` */
  #from = 0;
  /** bytes that may be read; negative after a key that cost more than was left */
  #credit = 0;
  /** credit grows from this time on, which lies ahead during a pause; null: there was no tick with large values yet */
  #creditAt: number | null = null;

  constructor(modules: ScrubModules, options: ScrubOptions) {
    this.#modules = modules;
    this.#options = options;
  }

  /** Call it in each tick. It also reports the damage that readers have found since the last one. */
  advance(): void {
    const { step, records, bodies } = this.#modules;
    if (records.hasLarge) this.#read();
    const values = bodies.drainFound();
    if (values > 0) step.emit({ type: 'damaged', values, unrepaired: bodies.lostCount });
  }

  #read(): void {
    const { step, records, bodies } = this.#modules;
    const { scrubBytesPerSecond, scrubTickBytesMax } = this.#options;
    const elapsedMs = step.now - (this.#creditAt ?? step.now);
    if (elapsedMs < 0) return;
    this.#creditAt = step.now;
    this.#credit = Math.min(scrubTickBytesMax, this.#credit + (elapsedMs * scrubBytesPerSecond) / 1_000);
    while (this.#credit > 0) {
      const key = records.largeFrom(this.#from);
      if (key === null) return this.#endPass();
      this.#from = key.next;
      this.#credit -= SCRUB_KEY_BYTES;
      for (const { serial, id, bytes } of key.large) {
        bodies.check(serial, id, this.#pass);
        this.#credit -= Math.max(bytes, SCRUB_VALUE_BYTES_MIN);
      }
    }
  }

  #endPass(): void {
    this.#pass += 1;
    this.#from = 0;
    this.#credit = 0;
    this.#creditAt = this.#modules.step.now + this.#options.scrubPauseMs;
  }
}
