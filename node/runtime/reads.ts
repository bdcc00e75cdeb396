/** Reads of single keys. A read waits for the disk only if the last change of its own key is not durable. */
import { REQUEST_BYTES, type ReadEntry } from '../ports.ts';
import type { ReadView } from '../protocol/read-view.ts';
import type { Driver } from './driver.ts';
import { entryIn, entryOf } from './entry.ts';

/** When the waiting reads hold this much, further ones show what the disk has. Chosen for a container of 512 MB. */
const WAITING_BYTES_MAX = 8_388_608;

/** The state, and the driver that knows what is durable. */
export interface ReadsModules {
  readonly driver: Driver;
  readonly core: ReadView;
}

/** Reads single keys, and shows only what is durable. */
export class Reads {
  readonly #modules: ReadsModules;
  #waitingBytes = 0;

  constructor(modules: ReadsModules) {
    this.#modules = modules;
  }

  /**
   * @param isForProof it waits beyond the limit, to show the same state as its proof. The caller limits these
   * @returns a promise only if the read has to wait
   */
  read(key: string, isForProof = false): ReadEntry | null | Promise<ReadEntry | null> {
    const { driver, core } = this.#modules;
    if (driver.isDurable(key)) return entryIn(key, core.state.live(key));
    const mayWait = driver.failure === null && (isForProof || this.#waitingBytes < WAITING_BYTES_MAX);
    return mayWait ? this.#readWhenDurable(key) : entryOf(driver.durable(key));
  }

  async #readWhenDurable(key: string): Promise<ReadEntry | null> {
    const { driver, core } = this.#modules;
    const live = core.state.live(key);
    const entry = entryIn(key, live);
    const bytes = live.reduce((sum, record) => sum + record.bytes.length, REQUEST_BYTES);
    this.#waitingBytes += bytes;
    const isDurable = await driver.flushed();
    this.#waitingBytes -= bytes;
    return isDurable ? entry : entryOf(driver.durable(key));
  }
}
