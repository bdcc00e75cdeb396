/**
 * Defines the checker `budgets`, which checks that every duration that a run has measured, such as the time for a
 * failover, stays within its limit. The time budgets come from section 8 of docs/DESIGN.md.
 *
 * - In the simulator, the limit is the budget itself.
 * - On real nodes, the limit is three times the budget, not counting the time in which the machine lacked CPU time. A
 *   duration between the budget and the limit is counted as a miss, but does not fail the run.
 * - With the option `--strict-timing`, real nodes must also meet the budgets themselves, over enough samples.
 */
import { createFinding, LAB_EVENTS, getSeriesName, requireCoverage } from 'aethel-chaos/plugin';
import type {
  Checker,
  CheckerState,
  CoverageCondition,
  Finding,
  Op,
  InferOp,
  Violation,
} from 'aethel-chaos/plugin';
import { RECOVERY_MEASUREMENT } from '../../budgets.ts';
import { Reachability } from '../../reachability.ts';
import { UnstarvedClock } from '../../unstarved-clock.ts';

export const budgetsChecker: Checker = {
  name: 'budgets',
  claim: 'no time is far beyond its budget',
  begin: (nodeNames, getSharedState) => new BudgetsCheckerState(nodeNames, getSharedState(Reachability)),
};

/**
 * Strict timing needs this many samples of each kind of measurement, and allows one miss among that many samples. This
 * separates good from bad nodes well. A node that misses the budget in 1 % of its samples fails only 1.7 % of runs. A
 * node that misses it in 25 % of its samples fails 98 % of runs.
 */
export const MIN_STRICT_SAMPLES = 20;

/**
 * A measurement that has a budget. `what` is its name. It began at `from` and lasted `ms`, which is null if it never
 * ended.
 */
type BudgetedMeasurement = InferOp<typeof LAB_EVENTS.measured>['value'] & {
  readonly budgetMs: number;
  readonly recordedAt: number;
};

class BudgetsCheckerState implements CheckerState {
  readonly #measurements: BudgetedMeasurement[] = [];
  /** The durations that have a budget, but that the run could not measure. */
  readonly #skippedMeasurements: InferOp<typeof LAB_EVENTS.unmeasured>['value'][] = [];
  /** Measures time without the periods in which the machine was starved of CPU time. */
  readonly #clock = new UnstarvedClock();
  readonly #nodeNames: readonly string[];
  /** Derives from the history which nodes could reach each other, and which time limits apply to the run. */
  readonly #reachability: Reachability;

  constructor(nodeNames: readonly string[], reachability: Reachability) {
    this.#nodeNames = nodeNames;
    this.#reachability = reachability;
  }

  add(op: Op): void {
    this.#clock.add(op);
    if (LAB_EVENTS.unmeasured.is(op)) this.#skippedMeasurements.push(op.value);
    if (LAB_EVENTS.measured.is(op) && op.value.budgetMs !== null)
      this.#measurements.push({ ...op.value, budgetMs: op.value.budgetMs, recordedAt: op.time });
  }

  evaluate(): Finding {
    const measurements = this.#measurements;
    const strictSeries = this.#listStrictSeries();
    const strictFailures = strictSeries.flatMap(findStrictFailures);
    const failures = measurements.filter(
      (measurement) => this.#exceedsLimit(measurement) || strictFailures.includes(measurement),
    );

    const metBudgetCount = measurements.filter((measurement) => !isOverBudget(measurement)).length;
    const finding = createFinding(
      failures.map(toViolation),
      `${metBudgetCount} of ${measurements.length} measured times were within their budgets`,
    );

    // `requireCoverage` makes a pass inconclusive if one of its conditions is false. Each skipped measurement is such a
    // false condition.
    const skippedConditions = this.#skippedMeasurements.map(
      ({ what: name, why: reason }): CoverageCondition => [false, `not measured: ${name} (${reason})`],
    );
    const findingWithCoverage = requireCoverage(
      finding,
      [
        measurements.length > 0,
        'the run measured no failover or recovery time, so there was nothing to compare with a time budget',
      ],
      ...skippedConditions,
      ...strictSeries.map(createSampleCountCondition),
    );
    return this.#clock.annotateFinding(findingWithCoverage);
  }

  /** Groups the measurements that need strict timing into series, each of which has one kind of measurement. */
  #listStrictSeries(): readonly (readonly BudgetedMeasurement[])[] {
    // In the simulator, every single miss fails anyway.
    if (this.#reachability.isSimulated) return [];

    const strictMeasurements = this.#measurements.filter(({ isStrict }) => isStrict === true);
    const seriesByName = Map.groupBy(strictMeasurements, (measurement) => getSeriesName(measurement.what));
    return [...seriesByName.values()];
  }

  #exceedsLimit(measurement: BudgetedMeasurement): boolean {
    if (this.#reachability.isSimulated) return isOverBudget(measurement);

    const { from, ms: durationMs, budgetMs, recordedAt } = measurement;
    if (durationMs === null) {
      // The awaited event never happened. That is a failure, unless the machine was too short of CPU time to decide.
      // `exceedsLimit` is called first for its side effect: if it cannot decide, it makes the finding inconclusive.
      return (
        this.#clock.exceedsLimit(from, recordedAt, budgetMs) || !this.#clock.isTooStarved(from, recordedAt)
      );
    }

    const limitMs = this.#reachability.computeLimitMs(budgetMs) + this.#computeExtraTimeMs(measurement);
    return this.#clock.exceedsLimit(from, from + durationMs, limitMs);
  }

  /** A node that has repeatedly lost P2P waits longer before it returns to P2P, so a recovery gets that extra time. */
  #computeExtraTimeMs(measurement: BudgetedMeasurement): number {
    if (measurement.what !== RECOVERY_MEASUREMENT) return 0;

    const extraDelaysMs = this.#nodeNames.map((node) =>
      this.#reachability.computeExtraFailbackDelayMs(node, measurement.from),
    );
    return Math.max(0, ...extraDelaysMs);
  }
}

function isOverBudget({ ms: durationMs, budgetMs }: BudgetedMeasurement): boolean {
  return durationMs === null || durationMs > budgetMs;
}

/** Returns all misses of a series if it has more misses than strict timing allows, and otherwise an empty list. */
function findStrictFailures(series: readonly BudgetedMeasurement[]): readonly BudgetedMeasurement[] {
  const misses = series.filter(isOverBudget);
  const allowedMissCount = Math.max(1, series.length / MIN_STRICT_SAMPLES);
  return misses.length > allowedMissCount ? misses : [];
}

function createSampleCountCondition(series: readonly BudgetedMeasurement[]): CoverageCondition {
  const name = series[0]?.what ?? '';
  const hasEnoughSamples = series.length >= MIN_STRICT_SAMPLES;
  return [
    hasEnoughSamples,
    `${name}: only ${series.length} samples were measured, but strict timing needs ` +
      `${MIN_STRICT_SAMPLES}; run more rounds`,
  ];
}

function toViolation(measurement: BudgetedMeasurement): Violation {
  const { what: name, ms: durationMs, budgetMs } = measurement;
  const description =
    durationMs === null
      ? `${name}: did not happen before the wait ended, although the time budget is ${budgetMs} ms`
      : `${name}: took ${Math.round(durationMs)} ms, but the time budget is ${budgetMs} ms`;
  return { what: description, at: measurement.from, node: null };
}
