/**
 * Checks twice a second whether a file with secrets has changed. A change counts when two checks in a row see the
 * same file, so that nobody reads a file that is still being written.
 */
import { markOf } from '../config/file-marks.ts';
import { repeat } from '../system/timers.ts';
import type { Clock } from '../ports.ts';

const LOOK_MS = 500;

export interface SecretWatchModules {
  readonly clock: Clock;
  /** its path, which a reload may change; null: the secret is in the environment, or there is none */
  readonly file: () => string | null;
  readonly changed: () => void;
}

export class SecretWatch {
  readonly #modules: SecretWatchModules;
  /** what the node has read */
  #known: string | null;
  #seen: string | null;
  #cancel: () => void = () => undefined;

  /** @param known the mark of the file when the node read it; default: its mark now */
  constructor(modules: SecretWatchModules, known = markOf(modules.file())) {
    this.#modules = modules;
    this.#known = known;
    this.#seen = markOf(modules.file());
  }

  start(): void {
    this.#cancel = repeat(this.#modules.clock, LOOK_MS, () => this.#look());
  }

  stop(): void {
    this.#cancel();
  }

  #look(): void {
    const mark = markOf(this.#modules.file());
    const isSettled = mark === this.#seen;
    this.#seen = mark;
    if (mark === null || mark === this.#known || !isSettled) return;
    this.#known = mark;
    this.#modules.changed();
  }
}
