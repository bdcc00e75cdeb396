/**
 * Saves in a file up to which sequence number this node's writes are on a majority of the members, so that the count of
 * unconfirmed writes (protocol/upkeep/unconfirmed-writes.ts) survives a restart. If the file is missing or out of date,
 * the count is too high until the node reaches a majority. Losing the file therefore loses no data.
 */
import type { Clock, Logger } from '../ports.ts';
import type { ReadView } from '../protocol/read-view.ts';
import { repeat } from '../system/timers.ts';

export interface ConfirmedWritesDependencies {
  readonly clock: Pick<Clock, 'setTimer' | 'getMonotonicMs'>;
  /** `read` throws if the file does not exist. */
  readonly file: { read(): string; write(text: string): Promise<void> };
  readonly core: Pick<ReadView, 'unconfirmedWrites' | 'getMembersReport'>;
  readonly logger: Logger;
}

/** After a crash, the confirmed writes of this last period may count as unconfirmed. */
const SAVE_INTERVAL_MS = 1_000;
const POLL_INTERVAL_MS = 20;

export class ConfirmedWrites {
  readonly #dependencies: ConfirmedWritesDependencies;
  #savedSequence = 0;
  /** The write to the file that is in progress, or null. */
  #pendingSave: Promise<void> | null = null;
  /** This is null until the saving has started. */
  #cancelSaves: (() => void) | null = null;

  constructor(dependencies: ConfirmedWritesDependencies) {
    this.#dependencies = dependencies;
  }

  /** Starts to save the sequence number periodically, and returns the number that an earlier process has saved. */
  start(): number {
    const { clock, file } = this.#dependencies;
    try {
      const text = file.read();
      if (/^\d{1,16}\n$/.test(text)) this.#savedSequence = Number(text);
    } catch {
      // Without the file, no write counts as confirmed.
    }

    this.#cancelSaves = repeat(clock, SAVE_INTERVAL_MS, () => this.#saveIfChanged());
    return this.#savedSequence;
  }

  /** Waits until a majority has all of this node's writes. Gives up at the time limit, or if it reaches no majority. */
  async waitForMajority(timeoutMs: number): Promise<void> {
    const { clock, core } = this.#dependencies;
    const deadlineMs = clock.getMonotonicMs() + timeoutMs;

    while (core.unconfirmedWrites.count > 0 && clock.getMonotonicMs() < deadlineMs) {
      const { reachable, majority } = core.getMembersReport();
      if (reachable < majority) return;
      await new Promise<void>((resolve) => clock.setTimer(POLL_INTERVAL_MS, resolve));
    }
  }

  /** Saves the sequence number for the last time, and warns if the node's disk has writes that a majority lacks. */
  async stop(): Promise<void> {
    if (this.#cancelSaves === null) return;
    this.#cancelSaves();

    const { core, logger } = this.#dependencies;
    const writes = core.unconfirmedWrites.count;
    if (writes > 0)
      logger.warn('stopping with writes that no majority has confirmed; keep the state directory', {
        tag: 'STARTUP',
        writes,
      });

    await this.#pendingSave;
    this.#saveIfChanged();
    await this.#pendingSave;
  }

  #saveIfChanged(): void {
    const { confirmedSequence } = this.#dependencies.core.unconfirmedWrites;
    if (confirmedSequence !== this.#savedSequence) this.#pendingSave ??= this.#save(confirmedSequence);
  }

  async #save(sequence: number): Promise<void> {
    const { file, logger } = this.#dependencies;
    try {
      await file.write(`${sequence}\n`);
      this.#savedSequence = sequence;
    } catch (error) {
      logger.debug('the count of unconfirmed writes was not saved', {
        tag: 'STARTUP',
        reason: String(error),
      });
    }
    this.#pendingSave = null;
  }
}
