/**
 * Tracks whether the nodes serve requests as they did before the first fault. The workload in ./recovery-workload.ts
 * uses this to decide when a Compose project has recovered.
 *
 * Successful requests are grouped into success types, such as `read` or `probe 2xx`. A probe is a request that only
 * tests whether a node responds. After a fault, each type must succeed without interruption on as many nodes as before.
 * Only the number of nodes matters, because roles may move. For example, a primary that has become a replica is right
 * to refuse writes.
 */

/** The result of one client request. */
export interface RequestResult {
  /** The name of the operation, such as `read` or `probe`. */
  readonly f: string;
  readonly node: string;
  /** `fail` means that the request had no effect, and `info` means that its effect is unknown. */
  readonly outcome: 'ok' | 'fail' | 'info';
  readonly invokedAt: number;
  /** For a probe, the class of its HTTP status, such as `2xx`, or null if the probe does not use HTTP. */
  readonly value?: string | null;
  /** Why the request failed. */
  readonly reason?: string | undefined;
}

/** Either the time since which the nodes have been serving as before, or a description of what does not work yet. */
type ServingStatus = { readonly restoredAt: number } | { readonly problem: string };

/** The latest run of successes of one type on one node. */
interface Streak {
  readonly node: string;
  readonly operationName: string;
  readonly successType: string;
  /** When the first request of the streak was sent. */
  firstSuccessAt: number;
  /** When the latest successful request was sent. */
  lastSuccessAt: number;
  /** The number of failures since the latest success. */
  failureCount: number;
  lastFailureReason: string;
}

/**
 * Normally, one failure means that a node is not serving. This many failures in a row are needed instead:
 * - before the first fault
 * - for a "flaky" success type, which sometimes failed even before the first fault
 */
const CONSECUTIVE_FAILURE_LIMIT = 5;

export class ServingTracker {
  readonly #streaks: Streak[] = [];
  /** The success types that failed occasionally even before the first fault. A failure does not end their streaks. */
  readonly #flakyTypes = new Set<string>();
  /** The number of nodes on which each type succeeded before the first fault. Null until that fault. */
  #baseline: ReadonlyMap<string, number> | null = null;

  add(result: RequestResult): void {
    const { node, f: operationName, outcome, invokedAt } = result;
    const successType = outcome === 'ok' ? getSuccessType(result) : null;
    const existingStreaks = this.#streaks.filter(
      (streak) => streak.node === node && streak.operationName === operationName,
    );

    if (successType !== null && !existingStreaks.some((streak) => streak.successType === successType)) {
      this.#streaks.push({
        node,
        operationName,
        successType,
        firstSuccessAt: invokedAt,
        lastSuccessAt: invokedAt,
        failureCount: 0,
        lastFailureReason: '',
      });
    }

    // A success of one type is a failure for the operation's other types. For example, a 4xx ends a streak of 2xx.
    for (const streak of existingStreaks) {
      if (streak.successType === successType) this.#recordSuccess(streak, invokedAt);
      else this.#recordFailure(streak, result);
    }
  }

  /** Records on how many nodes each type succeeds. Call this before each fault. Only the first call has an effect. */
  recordBaseline(): void {
    if (this.#baseline !== null) return;

    const nodeCountByType = new Map<string, number>();
    for (const { successType, failureCount } of this.#streaks) {
      if (failureCount >= CONSECUTIVE_FAILURE_LIMIT) continue;
      nodeCountByType.set(successType, (nodeCountByType.get(successType) ?? 0) + 1);
    }
    this.#baseline = nodeCountByType;
  }

  /**
   * Checks whether every success type of the baseline works again on enough nodes.
   *
   * @param since Successes before this time do not count.
   * @param minDurationMs How long the requests must have been succeeding.
   */
  computeStatus(since: number, minDurationMs: number): ServingStatus {
    let allRestoredAt = since;

    for (const [successType, requiredCount] of this.#baseline ?? []) {
      const streaks = this.#streaks.filter((streak) => streak.successType === successType);
      const stableStreaks = streaks.filter((streak) => this.#isStable(streak, since, minDurationMs));

      // If N nodes are required, the type was restored when the Nth earliest of the stable streaks began. With fewer
      // than N stable streaks, the lookup returns undefined.
      const startTimes = stableStreaks.map((streak) => streak.firstSuccessAt).toSorted((a, b) => a - b);
      const typeRestoredAt = startTimes[requiredCount - 1];

      if (typeRestoredAt === undefined) {
        const unstableStreaks = streaks.filter((streak) => !stableStreaks.includes(streak));
        const reasons = unstableStreaks.map(describeFailure).join('; ');
        const stableCount = stableStreaks.length;
        return {
          problem:
            `${successType} requests succeed reliably on ${stableCount} nodes, but did on ` +
            `${requiredCount} before the first fault (${reasons})`,
        };
      }
      allRestoredAt = Math.max(allRestoredAt, typeRestoredAt);
    }

    return { restoredAt: allRestoredAt };
  }

  #recordSuccess(streak: Streak, invokedAt: number): void {
    if (streak.failureCount > 0) {
      const isBeforeFirstFault = this.#baseline === null;
      if (isBeforeFirstFault) this.#flakyTypes.add(streak.successType);

      // The failure has ended the old streak, unless the type is flaky.
      if (!this.#flakyTypes.has(streak.successType)) streak.firstSuccessAt = invokedAt;
    }

    streak.lastSuccessAt = Math.max(streak.lastSuccessAt, invokedAt);
    streak.failureCount = 0;
  }

  #recordFailure(streak: Streak, result: RequestResult): void {
    // A request from before the streak may time out long after later requests have succeeded. It does not count.
    if (result.invokedAt < streak.firstSuccessAt) return;

    const defaultReason = result.outcome === 'ok' ? 'the HTTP status differs from before' : 'refused';
    streak.failureCount += 1;
    streak.lastFailureReason = result.reason ?? defaultReason;
  }

  /** Checks whether the streak has lasted long enough after `since`, and has not ended. */
  #isStable(streak: Streak, since: number, minDurationMs: number): boolean {
    const durationMs = streak.lastSuccessAt - Math.max(streak.firstSuccessAt, since);
    const failureLimit = this.#flakyTypes.has(streak.successType) ? CONSECUTIVE_FAILURE_LIMIT : 1;
    return durationMs >= minDurationMs && streak.failureCount < failureLimit;
  }
}

/** Returns the name of the operation. For an HTTP probe, the class of the status is appended. */
function getSuccessType({ f: operationName, value: statusClass }: RequestResult): string {
  return operationName === 'probe' && statusClass !== null
    ? `${operationName} ${statusClass}`
    : operationName;
}

function describeFailure({ node, lastFailureReason }: Streak): string {
  const reason = lastFailureReason === '' ? 'no request succeeds' : lastFailureReason;
  return `${node}: ${reason}`;
}
