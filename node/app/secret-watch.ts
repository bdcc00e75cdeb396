/**
 * Watches a file that holds a secret, such as a cluster key or an API token, so that the node can reload the secret
 * when the file changes. The file is checked twice a second. A change counts only once two consecutive checks have
 * found the same version of the file, so that the node does not read a file that is still being written.
 */
import { readFileVersion } from '../config/file-versions.ts';
import { repeat } from '../system/timers.ts';
import type { Clock } from '../ports.ts';

const CHECK_INTERVAL_MS = 500;

export interface SecretWatchDependencies {
  readonly clock: Clock;
  /**
   * Returns the path of the file, which a reload may change. The result is null if the secret is not set, or comes from
   * an environment variable.
   */
  readonly getPath: () => string | null;
  readonly onChange: () => void;
}

/** Calls `onChange` once for each change of a file, 0.5 to 1 s after the change. Deleting the file is not a change. */
export class SecretWatch {
  readonly #dependencies: SecretWatchDependencies;
  /**
   * The version of the file that the node has loaded. A version is a string that changes whenever the file is written
   * or replaced. It is null if the file could not be inspected.
   */
  #loadedVersion: string | null;
  /** The version that the previous check has found. */
  #lastCheckedVersion: string | null;
  #cancelTimer: () => void = () => undefined;

  /** @param loadedVersion The version that the file had when the node read it. The default is its current version. */
  constructor(
    dependencies: SecretWatchDependencies,
    loadedVersion = readFileVersion(dependencies.getPath()),
  ) {
    this.#dependencies = dependencies;
    this.#loadedVersion = loadedVersion;
    this.#lastCheckedVersion = readFileVersion(dependencies.getPath());
  }

  start(): void {
    this.#cancelTimer = repeat(this.#dependencies.clock, CHECK_INTERVAL_MS, () => this.#checkFile());
  }

  stop(): void {
    this.#cancelTimer();
  }

  #checkFile(): void {
    const version = readFileVersion(this.#dependencies.getPath());
    const isStable = version === this.#lastCheckedVersion;
    this.#lastCheckedVersion = version;

    const isNewVersion = version !== null && version !== this.#loadedVersion;
    if (!isNewVersion || !isStable) return;

    this.#loadedVersion = version;
    this.#dependencies.onChange();
  }
}
