/**
 * Defines the checker `budgets`. It compares each duration that a run has measured, such as the time for a failover,
 * with its budget from section 8 of docs/DESIGN.md. A duration over its budget is a *miss*.
 *
 * - In the simulator, every miss fails the run.
 * - On real nodes, a duration fails the run only if it exceeds three times its budget. Periods in which the machine was
 *   starved of CPU time do not count.
 * - With the option `--strict-timing`, a run on real nodes also fails if it has too many misses.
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
import { formatDuration } from '../../../../chaos/core/util/duration.ts';
import { RECOVERY_MEASUREMENT } from '../../../model/budgets.ts';
import { computeMeasurementLimitMs } from '../../../run/measurement-limit.ts';
import { Reachability } from '../../../run/reachability.ts';
import { UnstarvedClock } from '../../../run/unstarved-clock.ts';

export const budgetsChecker: Checker = {
  name: 'budgets',
  claim: 'the measured times stay within their time limits',
  begin: (nodeNames, getSharedState) => new BudgetsCheckerState(nodeNames, getSharedState(Reachability)),
};

/**
 * Strict timing needs 20 samples of each kind of measurement, and allows one miss per 20 samples. With these numbers, a
 * node that misses 1 % of the time fails only 1.7 % of runs. A node that misses 25 % of the time fails 98 % of runs.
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
    if (this.#reachability.hasVirtualTime) return [];

    const strictMeasurements = this.#measurements.filter(({ isStrict }) => isStrict === true);
    const seriesByName = Map.groupBy(strictMeasurements, (measurement) => getSeriesName(measurement.what));
    return [...seriesByName.values()];
  }

  #exceedsLimit(measurement: BudgetedMeasurement): boolean {
    if (this.#reachability.hasVirtualTime) return isOverBudget(measurement);

    const { from, ms: durationMs, budgetMs, recordedAt } = measurement;
    if (durationMs === null) {
      // The awaited event never happened. That is a failure, unless the machine was too starved to tell. Keep
      // `exceedsLimit` first: it has the side effect of noting an undecidable case, which makes the finding
      // inconclusive.
      return (
        this.#clock.exceedsLimit(from, recordedAt, budgetMs) || !this.#clock.isTooStarved(from, recordedAt)
      );
    }

    const limitMs = computeMeasurementLimitMs(measurement, this.#reachability, this.#nodeNames);
    return this.#clock.exceedsLimit(from, from + durationMs, limitMs);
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
      ? `did not happen before the wait ended, although the time budget is ${budgetMs} ms`
      : `took ${formatDuration(durationMs)}, but the time budget is ${budgetMs} ms`;
  const advice =
    'The timeline in report.html shows what the nodes did meanwhile. ' +
    "The budget comes from the scenario's `claims`, or else from gate/model/budgets.ts";
  const subject =
    name === RECOVERY_MEASUREMENT
      ? 'the recovery after a fault, until all nodes used P2P again and received new writes,'
      : `the measured step "${name}"`;
  return { what: `${subject} ${description}. ${advice}`, at: measurement.from, node: null };
}
