/**
 * Tracks whether the nodes serve requests as they did before the first fault. The workload in ./recovery-workload.ts
 * uses this to decide when a Compose project has recovered.
 *
 * Successful requests are grouped into success types, such as `read` or `probe 2xx`. A probe is a request that only
 * tests whether a node responds. After a fault, each type must succeed on as many nodes as before, and must
 * not fail more often than before. Only the number of nodes matters, because roles may move. For example, a primary
 * that has become a replica is right to refuse writes.
 */

/** The result of one client request. */
export interface RequestResult {
  /** The name of the operation, such as `read` or `probe`. */
  readonly f: string;
  readonly node: string;
  /** `fail` means that the request had no effect, and `info` means that its effect is unknown. */
  readonly outcome: 'ok' | 'fail' | 'info';
  readonly invokedAt: number;
  readonly endedAt: number;
  /** For a probe, the class of its HTTP status, such as `2xx`, or null if the probe does not use HTTP. */
  readonly value?: string | null;
  /** Why the request failed. */
  readonly reason?: string | undefined;
}

/** Either the time since which the nodes have been serving as before, or a description of what does not work yet. */
type ServingStatus = { readonly restoredAt: number } | { readonly problem: string };

/** The requests of one operation to one node, as far as one success type is concerned. */
interface Series {
  readonly node: string;
  readonly operationName: string;
  readonly successType: string;
  /** When the first successful request was sent. */
  readonly firstSuccessAt: number;
  /** The requests since the first success. Those before the latest recovery are dropped. */
  samples: Sample[];
  /** Empty if no request has failed. */
  lastFailureReason: string;
}

interface Sample {
  readonly invokedAt: number;
  readonly endedAt: number;
  readonly isSuccess: boolean;
}

/** How a success type worked before the first fault. */
interface Baseline {
  readonly nodeCount: number;
  /** The share of the requests that failed, from 0 to 1. */
  readonly failureShare: number;
}

/** After this many failures in a row, a node is not serving, however often its requests failed before. */
const CONSECUTIVE_FAILURE_LIMIT = 5;
/** If a larger share of the requests fails before the first fault, the node was not serving. */
const MAX_BASELINE_FAILURE_SHARE = 0.5;
/** A share of failures is too uncertain if it comes from fewer requests than this. */
const MIN_BASELINE_SAMPLES = 20;
/** The number of failures may exceed its expected value by this many standard deviations. */
const TOLERATED_DEVIATIONS = 2;

export class ServingTracker {
  readonly #series: Series[] = [];
  readonly #knownFailureShare: number | null;
  /** By success type. Null until the first fault. */
  #baselines: ReadonlyMap<string, Baseline> | null = null;

  /**
   * @param knownFailureShare The share of requests that fail even without faults, from 0 to 1. By default, the tracker
   *   measures that share before the first fault.
   */
  constructor(knownFailureShare: number | null = null) {
    this.#knownFailureShare = knownFailureShare;
  }

  /** Whether requests have failed before the first fault, but too few have been sent to tell how often they fail. */
  get isBaselineUncertain(): boolean {
    return this.#listBestSeries().some(
      ({ samples }) => computeFailureShare(samples) > 0 && samples.length < MIN_BASELINE_SAMPLES,
    );
  }

  add(result: RequestResult): void {
    const { node, f: operationName, outcome, invokedAt, endedAt } = result;
    const successType = outcome === 'ok' ? getSuccessType(result) : null;
    const isOfRequest = (series: Series): boolean =>
      series.node === node && series.operationName === operationName;

    const isKnownType = this.#series.some(
      (series) => isOfRequest(series) && series.successType === successType,
    );
    if (successType !== null && !isKnownType)
      this.#series.push({
        node,
        operationName,
        successType,
        firstSuccessAt: invokedAt,
        samples: [],
        lastFailureReason: '',
      });

    // A success of one type is a failure for the operation's other types. For example, a 4xx is a failure for 2xx.
    const defaultReason = outcome === 'ok' ? 'the HTTP status differs from before' : 'refused';
    for (const series of this.#series.filter(isOfRequest)) {
      const isSuccess = series.successType === successType;
      // A request that was sent before the first success may time out long afterwards. It belongs to the warm-up.
      if (invokedAt < series.firstSuccessAt) continue;

      series.samples.push({ invokedAt, endedAt, isSuccess });
      if (!isSuccess) series.lastFailureReason = result.reason ?? defaultReason;
    }
  }

  /** Describes an operation that mostly fails on every node although no fault has been injected, or returns null. */
  findBaselineProblem(): string | null {
    const failingSeries = this.#listBestSeries().find((series) => !wasServing(series));
    if (failingSeries === undefined) return null;

    const { operationName, samples, lastFailureReason } = failingSeries;
    return `${countFailures(samples)} of ${samples.length} ${operationName} requests failed: ${lastFailureReason}`;
  }

  /** Records on how many nodes each type succeeds, and how often it fails. Call this once, before the first fault. */
  recordBaseline(): void {
    const seriesByType = Map.groupBy(this.#series.filter(wasServing), (series) => series.successType);
    this.#baselines = new Map(
      Array.from(seriesByType, ([successType, typeSeries]) => {
        const measuredShare = computeFailureShare(typeSeries.flatMap((series) => series.samples));
        return [
          successType,
          { nodeCount: typeSeries.length, failureShare: this.#knownFailureShare ?? measuredShare },
        ];
      }),
    );
  }

  /**
   * Checks whether every success type of the baseline works again on enough nodes.
   *
   * @param since Requests before this time do not count. The time must not decrease from call to call.
   * @param minDurationMs How long the requests must have been succeeding.
   */
  computeStatus(since: number, minDurationMs: number): ServingStatus {
    if (this.#baselines === null) return { restoredAt: since };
    for (const series of this.#series) {
      const recentSamples = series.samples.filter((sample) => sample.invokedAt >= since);
      series.samples = recentSamples.toSorted((a, b) => a.invokedAt - b.invokedAt);
    }

    let allRestoredAt = since;
    for (const [successType, { nodeCount, failureShare }] of this.#baselines) {
      const restorationTimes: number[] = [];
      const reasons: string[] = [];
      for (const series of this.#series.filter((candidate) => candidate.successType === successType)) {
        const restoredAt = findRestorationTime(series.samples, {
          since: Math.max(since, series.firstSuccessAt),
          minDurationMs,
          failureShare,
        });
        if (restoredAt === null) reasons.push(describeFailure(series));
        else restorationTimes.push(restoredAt);
      }

      // If N nodes are required, the type was restored when the Nth node was.
      const typeRestoredAt = restorationTimes.toSorted((a, b) => a - b)[nodeCount - 1];
      if (typeRestoredAt === undefined) {
        return {
          problem:
            `${successType} requests succeed reliably on ${restorationTimes.length} nodes, but did on ` +
            `${nodeCount} before the first fault (${reasons.join('; ')})`,
        };
      }
      allRestoredAt = Math.max(allRestoredAt, typeRestoredAt);
    }
    return { restoredAt: allRestoredAt };
  }

  /** Returns the series of each operation that works best. The others may belong to a replica that refuses writes. */
  #listBestSeries(): readonly Series[] {
    const computeRank = (series: Series): number =>
      (wasServing(series) ? 0 : 1) + computeFailureShare(series.samples);
    const seriesByOperation = Map.groupBy(this.#series, (series) => series.operationName);
    return [...seriesByOperation.values()].flatMap((operationSeries) =>
      operationSeries.toSorted((a, b) => computeRank(a) - computeRank(b)).slice(0, 1),
    );
  }
}

/**
 * Returns since when the requests have failed no more often than before the first fault. Returns null unless that has
 * been true for the latest `minDurationMs`.
 *
 * @param samples The requests that were sent at `since` or later, in the order in which they were sent.
 */
function findRestorationTime(
  samples: readonly Sample[],
  requirement: { readonly since: number; readonly minDurationMs: number; readonly failureShare: number },
): number | null {
  const { since, minDurationMs, failureShare } = requirement;
  const lastSuccess = samples.findLast((sample) => sample.isSuccess);
  if (lastSuccess === undefined || endsWithFailures(samples)) return null;

  // The loop extends the period backwards, one request at a time.
  let restoredAt: number | null = null;
  let isLongEnough = false;
  let failureCount = 0;
  for (const [index, sample] of [...samples.entries()].toReversed()) {
    if (!sample.isSuccess) failureCount += 1;
    const isAsBefore = failureCount <= computeToleratedFailures(samples.length - index, failureShare);
    const startedAt = index === 0 && sample.isSuccess ? since : sample.invokedAt;
    if (isAsBefore && sample.isSuccess) restoredAt = startedAt;

    // The shortest period that is long enough decides. Earlier successes must not make up for recent failures.
    if (!isLongEnough && lastSuccess.endedAt - startedAt >= minDurationMs) {
      if (!isAsBefore) return null;
      isLongEnough = true;
    }
  }
  return isLongEnough ? restoredAt : null;
}

/** Computes how many of some requests may fail by chance, with the normal approximation of a binomial distribution. */
function computeToleratedFailures(requestCount: number, failureShare: number): number {
  const expectedCount = requestCount * failureShare;
  return expectedCount + TOLERATED_DEVIATIONS * Math.sqrt(expectedCount * (1 - failureShare));
}

function wasServing({ samples }: Series): boolean {
  return computeFailureShare(samples) <= MAX_BASELINE_FAILURE_SHARE && !endsWithFailures(samples);
}

function endsWithFailures(samples: readonly Sample[]): boolean {
  return countFailures(samples.slice(-CONSECUTIVE_FAILURE_LIMIT)) === CONSECUTIVE_FAILURE_LIMIT;
}

function computeFailureShare(samples: readonly Sample[]): number {
  return samples.length === 0 ? 0 : countFailures(samples) / samples.length;
}

function countFailures(samples: readonly Sample[]): number {
  return samples.filter((sample) => !sample.isSuccess).length;
}

/** Returns the name of the operation. For an HTTP probe, the class of the status is appended. */
function getSuccessType({ f: operationName, value: statusClass }: RequestResult): string {
  return operationName === 'probe' && statusClass !== null
    ? `${operationName} ${statusClass}`
    : operationName;
}

function describeFailure({ node, lastFailureReason }: Series): string {
  const reason = lastFailureReason === '' ? 'no request succeeds' : lastFailureReason;
  return `${node}: ${reason}`;
}
