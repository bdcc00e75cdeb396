/**
 * Checks twice a second whether a file with secrets has changed. A change counts when two checks in a row see the
 * same file, so that nobody reads a file that is still being written.
 */
import { fileVersionOf } from '../config/file-versions.ts';
import { repeat } from '../system/timers.ts';
import type { Clock } from '../ports.ts';

const CHECK_EVERY_MS = 500;

export interface SecretWatchModules {
  readonly clock: Clock;
  /** its path, which a reload may change; null: the secret is in the environment, or there is none */
  readonly file: () => string | null;
  readonly changed: () => void;
}

/** Calls `changed` once for each change of one file, 0.5 to 1 s after it. A missing file is no change. */
export class SecretWatch {
  readonly #modules: SecretWatchModules;
  /** what the node has read */
  #known: string | null;
  #seen: string | null;
  #cancel: () => void = () => undefined;

  /** @param known the version of the file when the node read it; default: its version now */
  constructor(modules: SecretWatchModules, known = fileVersionOf(modules.file())) {
    this.#modules = modules;
    this.#known = known;
    this.#seen = fileVersionOf(modules.file());
  }

  start(): void {
    this.#cancel = repeat(this.#modules.clock, CHECK_EVERY_MS, () => this.#check());
  }

  stop(): void {
    this.#cancel();
  }

  #check(): void {
    const version = fileVersionOf(this.#modules.file());
    const isUnchanged = version === this.#seen;
    this.#seen = version;
    if (version === null || version === this.#known || !isUnchanged) return;
    this.#known = version;
    this.#modules.changed();
  }
}
