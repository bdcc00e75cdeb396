/**
 * A trial breaks one point with one variant of a fault. Each trial is a plain step of a scenario, so a finding can be
 * reproduced without the sweep.
 */
import { z } from 'zod';
import type { FaultKind } from '../core/fault-kind.ts';
import { listVariants } from '../core/search/variants.ts';
import type { ListedVariant, StepFields, SweepVariant } from '../core/search/variants.ts';
import { UsageError } from '../core/util/usage-error.ts';
import { Point } from './points.ts';

/** `way` is the name of the variant. */
export const Trial = z.strictObject({ point: Point, way: z.string() });
export type Trial = z.infer<typeof Trial>;

export function getTrialKey({ point, way }: Trial): string {
  return `${way} ${point.name}`;
}

/** The variants that a target's kinds of fault declare for the sweep. */
export class SweepVariants {
  readonly #variants: ReadonlyMap<string, ListedVariant<SweepVariant, FaultKind>>;

  constructor(kinds: readonly FaultKind[]) {
    this.#variants = listVariants(kinds, (kind) => kind.sweepVariants);
  }

  /** Returns all trials of these points, in the order of the variants' ranks. */
  createTrials(points: readonly Point[]): readonly Trial[] {
    return [...this.#variants.values()].flatMap((variant) =>
      points.filter(({ kind }) => kind === variant.point).map((point) => ({ point, way: variant.name })),
    );
  }

  /** Returns the trial of the same point with the most similar variant, if there is one. */
  findContrast(trial: Trial): Trial | null {
    const { contrast } = this.get(trial);
    return contrast === undefined ? null : { point: trial.point, way: contrast };
  }

  /**
   * @param waitMs how long a message may take to recur, beyond the seconds that each proof waits
   * @param latencyMs how long a call may take
   */
  toStep(trial: Trial, waitMs: number, latencyMs = 0): StepFields {
    const { point } = trial;
    const { verb, fields, holdMs = 0, outlastsCalls = false } = this.get(trial);
    const totalMs = holdMs + (point.kind === 'message' ? 2 * waitMs : 0) + (outlastsCalls ? latencyMs : 0);
    return { [verb]: point.victim, ...point.aim, ...fields, for: `${totalMs / 1_000}s` };
  }

  describeTrials(trials: readonly Trial[]): string {
    const descriptions = trials.map((trial) => `[${trial.point.name}] ${this.get(trial).description}`);
    const isRepetition = trials.length > 1 && new Set(trials.map(getTrialKey)).size === 1;
    return isRepetition ? `${descriptions[0]}, ${trials.length} times` : descriptions.join('; then ');
  }

  /** @throws UsageError for the trial of a resumed sweep, if its variant no longer exists */
  get({ way }: Trial): ListedVariant<SweepVariant, FaultKind> {
    const variant = this.#variants.get(way);
    if (variant === undefined) throw new UsageError(`cannot resume: this target has no fault ${way}`);
    return variant;
  }
}
