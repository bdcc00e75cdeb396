/**
 * The catalogue of a sweep's trials. It combines fault points with the variants of faults, and converts each trial to
 * ordinary steps of a scenario, so that a failure can be reproduced without the sweep.
 */
import type { FaultKind } from '../../core/fault-kind.ts';
import { DEFAULT_HIT_LIMIT_MS } from '../../core/link.ts';
import { isApplicable, listVariants } from '../../core/variants.ts';
import type { ListedVariant, StepFields, SweepVariant } from '../../core/variants.ts';
import { formatDuration } from '../../core/util/duration.ts';
import { UsageError } from '../../core/util/usage-error.ts';
import { createTrial, getMainStep, getTrialKey } from '../trial.ts';
import type { Trial, TrialStep } from '../trial.ts';
import { ACKNOWLEDGEMENT_NAME } from './message-types.ts';
import type { FaultPoint } from './points.ts';

/** What the steps of a trial must allow for. */
export interface Pace {
  /**
   * The time between two occurrences of the message that a fault targets. It is 0 if the message occurs at least every
   * few seconds, because the lab always waits that long.
   */
  readonly messageIntervalMs: number;
  /** How long a call may take. Some variants last this much longer, to reveal a missing timeout. */
  readonly latencyLimitMs: number;
}

/** A fault waits for this many intervals between two messages, in addition to its usual wait. */
const MESSAGE_WAIT_FACTOR = 2;
/** A second fault waits this long for its request. The request has followed the first fault within that time. */
const FOLLOW_UP_WAIT_MS = 6_000;
const MAX_DESCRIBED_TRIALS = 3;

/** The fault variants that a sweep can try on a target. Each kind of fault declares its own variants. */
export class SweepVariants {
  readonly #variantsByName: ReadonlyMap<string, ListedVariant<SweepVariant, FaultKind>>;

  constructor(faultKinds: readonly FaultKind[]) {
    this.#variantsByName = listVariants(faultKinds, (kind) => kind.sweepVariants);
  }

  /** All variants, the most promising first. */
  get all(): readonly ListedVariant<SweepVariant, FaultKind>[] {
    return [...this.#variantsByName.values()];
  }

  /** Combines each point with each variant that applies to it. The most promising variants come first. */
  createTrials(points: readonly FaultPoint[]): readonly Trial[] {
    return this.all.flatMap((variant) => {
      const applicablePoints = points.filter((point) => isApplicable(variant, point));
      return applicablePoints.map((point) => createTrial(point, variant.name));
    });
  }

  /** Returns the trials at points that a trial has revealed. Each of them begins with the steps of that trial. */
  createFollowUpTrials(trial: Trial, points: readonly FaultPoint[]): readonly Trial[] {
    return this.createTrials(points).map((followUp) => ({
      steps: [...trial.steps, { ...getMainStep(followUp), start: { on: 'request' } }],
    }));
  }

  /**
   * Returns the trials in which a worker waits for one of its responses, while its message is delivered again. A worker
   * may drop a message whose connection has closed at once. Celery does, but acknowledges it when the work begins.
   */
  createOverlapTrials(points: readonly FaultPoint[]): readonly Trial[] {
    const createTrials = (start: FaultPoint, variant: string, suffix: string): readonly Trial[] =>
      points
        .filter(({ aim, victim }) => aim['from'] === start.aim['from'] && victim !== start.victim)
        .filter(({ traits }) => traits.includes('may-time-out'))
        .map((point) => ({
          steps: [
            { point: start, variant },
            {
              point: { ...point, name: `${point.name} (${suffix})` },
              variant: 'slow',
              start: { on: 'request' },
            },
          ],
        }));

    return points.flatMap((point) => {
      if (point.traits.includes('delivery')) return createTrials(point, 'redeliver', 'first delivery');
      const isAcknowledgement = point.kind === 'message' && point.aim['request'] === ACKNOWLEDGEMENT_NAME;
      return isAcknowledgement ? createTrials(point, 'lose', 'lost ack') : [];
    });
  }

  /**
   * Returns the trial that has the same point and the most similar variant, or null if no variant is similar. If that
   * trial passes while the given one fails, the difference between the two variants is the cause of the failure.
   */
  findControlTrial(trial: Trial): Trial | null {
    const similarVariant = this.#variantsByName.get(this.getVariant(trial).contrast ?? '');
    const step = getMainStep(trial);
    if (similarVariant === undefined || !isApplicable(similarVariant, step.point)) return null;
    return { steps: trial.steps.with(-1, { ...step, variant: similarVariant.name }) };
  }

  /** Converts a trial into the steps of a scenario. */
  toSteps(trial: Trial, pace: Pace): readonly StepFields[] {
    return trial.steps.map((step) => this.#toScenarioStep(step, pace));
  }

  /** Describes a sequence of trials for the user. */
  describeTrials(trials: readonly Trial[]): string {
    const describeStep = (step: TrialStep): string =>
      `${this.#getStepVariant(step).description} [${step.point.name}]`;
    const descriptions = trials.map(({ steps }) => steps.map(describeStep).join(', and then '));
    const isRepetition = trials.length > 1 && new Set(trials.map(getTrialKey)).size === 1;
    return isRepetition
      ? `${descriptions[0]}, ${trials.length} times in a row`
      : descriptions.join(', and then ');
  }

  /** Describes a sequence of trials like `describeTrials`, but only counts the trials of a long sequence. */
  summarizeTrials(trials: readonly Trial[]): string {
    const distinctCount = new Set(trials.map(getTrialKey)).size;
    if (distinctCount <= MAX_DESCRIBED_TRIALS) return this.describeTrials(trials);
    return `${this.describeTrials(trials.slice(-1))}, after ${trials.length - 1} other faults`;
  }

  /**
   * Returns the variant of a trial's main step.
   *
   * @throws UsageError if the trial comes from a resumed sweep, and its variant no longer exists.
   */
  getVariant(trial: Trial): ListedVariant<SweepVariant, FaultKind> {
    return this.#getStepVariant(getMainStep(trial));
  }

  #toScenarioStep(step: TrialStep, { messageIntervalMs, latencyLimitMs }: Pace): StepFields {
    const { point, start } = step;
    const { kind, verb, fields, holdMs = 0, outlastsCalls = false } = this.#getStepVariant(step);

    // A step has the fault's verb as a key, and the affected service as its value, such as `{ kill: 'db' }`.
    // `point.aim` holds the options that restrict the fault to the point, and `fields` holds the variant's options.
    const scenarioStep: Record<string, unknown> = { [verb]: point.victim, ...point.aim, ...fields };
    let durationMs = holdMs + (outlastsCalls ? latencyLimitMs : 0);

    // A link fault without a duration ends at its first hit. Any other fault on a message must span that message.
    const extraWaitMs = MESSAGE_WAIT_FACTOR * messageIntervalMs;
    const endsAtHit = ['link', 'race'].includes(kind.name) && durationMs === 0;
    if (start?.on === 'request') {
      scenarioStep['with'] = 'previous';
      if (endsAtHit) scenarioStep['within'] = formatDuration(FOLLOW_UP_WAIT_MS + messageIntervalMs, 'file');
    } else if (endsAtHit && extraWaitMs > 0) {
      scenarioStep['within'] = formatDuration(DEFAULT_HIT_LIMIT_MS + extraWaitMs, 'file');
    } else if (point.kind === 'message') {
      durationMs += extraWaitMs;
    }
    return kind.isInstant === true
      ? scenarioStep
      : { ...scenarioStep, for: formatDuration(durationMs, 'file') };
  }

  #getStepVariant({ variant: variantName }: TrialStep): ListedVariant<SweepVariant, FaultKind> {
    const variant = this.#variantsByName.get(variantName);
    if (variant === undefined)
      throw new UsageError(
        `cannot resume: the saved sweep uses the fault ${variantName}, which this target lacks. Start a new sweep.`,
      );
    return variant;
  }
}
