/**
 * Lets several runs use the same cluster, one after another, which saves the time to start a cluster for each run. Each
 * run still gets its own verdict. By default, the cluster is removed after a run that did not pass, because its state
 * could make the next run fail. The cluster is also replaced if one of its nodes has exited between two runs.
 */
import type { Cluster, Death } from '../cluster.ts';
import type { OpenedTarget, OpenOptions, Target } from '../target.ts';
import type { Secrets } from '../util/secrets.ts';
import type { Verdict } from '../verdict.ts';
import type { Run } from './results.ts';
import type { RunOptions } from './run.ts';

interface CachedCluster {
  /** Only runs with the same key may use this cluster. */
  readonly key: string;
  readonly openedTarget: OpenedTarget;
  /** The secrets, such as passwords, that were found while the cluster started. Later runs must redact them too. */
  readonly secrets: Secrets;
}

export class SharedCluster {
  /** The resources that could not be removed, from all clusters so far. */
  readonly #leftovers: string[] = [];
  #cachedCluster: CachedCluster | null = null;
  /** The cluster outlives each run, so it has its own abort signal, which follows the signal of the current run. */
  #abortController = new AbortController();
  /** The current run's handler for a node that exits unexpectedly. It is null between runs. */
  #onNodeExit: ((death: Death) => void) | null = null;
  #hasNodeExitedBetweenRuns = false;
  readonly #reusableVerdicts: readonly Verdict[];
  readonly #onExitBetweenRuns: ((death: Death) => void) | undefined;

  /**
   * @param reusableVerdicts the verdicts after which the cluster is kept for the next run
   * @param onExitBetweenRuns called if a node exits while no run uses the cluster
   */
  constructor(reusableVerdicts: readonly Verdict[] = ['pass'], onExitBetweenRuns?: (death: Death) => void) {
    this.#reusableVerdicts = reusableVerdicts;
    this.#onExitBetweenRuns = onExitBetweenRuns;
  }

  /** The cluster that the next run will reuse, or null if that run must start a new one. */
  get reusableCluster(): Cluster | null {
    return this.#hasNodeExitedBetweenRuns ? null : (this.#cachedCluster?.openedTarget.cluster ?? null);
  }

  /**
   * Performs a run on the shared cluster, and starts that cluster first if necessary.
   *
   * @param key identifies the configuration of the cluster. A run with a different key gets a new cluster.
   * @param runScenario performs the run, as `run` in ./run.ts does. Its errors reach the caller.
   */
  async run(
    options: RunOptions,
    key: string,
    runScenario: (options: RunOptions) => Promise<Run>,
  ): Promise<Run> {
    const { target, signal } = options;
    const canReuseCluster = !this.#hasNodeExitedBetweenRuns && this.#cachedCluster?.key === key;
    if (!canReuseCluster) await this.close();

    // The run gets a copy of the target whose `open` returns the shared cluster.
    const open = async (openOptions: OpenOptions): Promise<OpenedTarget> => {
      signal.throwIfAborted();
      return await this.#acquireCluster(target, key, openOptions);
    };
    const forwardAbort = (): void => this.#abortController.abort(signal.reason);
    signal.addEventListener('abort', forwardAbort);

    // If the run throws, the verdict stays `error`.
    let verdict: Verdict = 'error';
    try {
      const completedRun = await runScenario({ ...options, target: { ...target, open } });
      verdict = completedRun.results.verdict;
      return completedRun;
    } finally {
      signal.removeEventListener('abort', forwardAbort);
      const shouldKeepCluster =
        this.#reusableVerdicts.includes(verdict) && !this.#abortController.signal.aborted;
      if (!shouldKeepCluster) await this.close();
    }
  }

  /**
   * Removes the cluster. A later run starts a new cluster.
   *
   * @returns the resources that could not be removed, from this cluster and from all earlier ones
   */
  async close(): Promise<readonly string[]> {
    const cluster = this.#cachedCluster?.openedTarget.cluster;
    this.#cachedCluster = null;
    this.#onNodeExit = null;
    this.#abortController = new AbortController();

    const closeReport = await cluster?.close();
    if (closeReport !== undefined) this.#leftovers.push(...closeReport.leftovers);
    this.#hasNodeExitedBetweenRuns = false;
    return this.#leftovers;
  }

  /** Hands the cluster to a run until the run calls `release`. Starts the cluster if none is cached. */
  async #acquireCluster(target: Target, key: string, openOptions: OpenOptions): Promise<OpenedTarget> {
    const { secrets } = openOptions;
    this.#onNodeExit = openOptions.onDeath;

    if (this.#cachedCluster === null) {
      const openedTarget = await target.open({
        ...openOptions,
        onDeath: (death) => this.#handleNodeExit(death),
        signal: this.#abortController.signal,
      });
      this.#cachedCluster = { key, secrets, openedTarget };
    }
    secrets.copyFrom(this.#cachedCluster.secrets);

    const release = (): void => {
      this.#onNodeExit = null;
    };
    return { ...this.#cachedCluster.openedTarget, release };
  }

  #handleNodeExit(death: Death): void {
    if (this.#onNodeExit !== null) {
      this.#onNodeExit(death);
      return;
    }

    const secrets = this.#cachedCluster?.secrets;
    // Without a cached cluster, the exit belongs to the removal of the cluster.
    if (secrets !== undefined && !this.#hasNodeExitedBetweenRuns)
      this.#onExitBetweenRuns?.({ ...death, said: secrets.redact(death.said) });
    this.#hasNodeExitedBetweenRuns = true;
  }
}
