/** Derives the time limits of a sweep (see ../sweep.ts) from what the run without faults has measured. */
import type { StableTimes } from '../../compose/recovery-workload.ts';
import { findBudgetMs } from '../../core/history/properties.ts';
import { listCheckers } from '../../core/run/history-evaluator.ts';
import { LONG_FAULT_MS, LONG_WAIT_MS } from '../../core/variants.ts';
import type { Target } from '../../core/target.ts';
import { formatDuration } from '../../core/util/duration.ts';
import { DEFAULT_SETTLE_LIMIT_MS } from '../../workloads/custom/clients.ts';
import { TIMEOUTS_CLAIM } from '../../workloads/effects/checkers.ts';
import { REPAIRABLE_CLAIMS, REPEATED_WRITES_CLAIM } from '../../workloads/effects/deviations.ts';
import { CheckerCategories } from '../checker-categories.ts';
import { createEmptyScenario } from '../report/failure-files.ts';
import type { CommonScenarioFields } from '../report/failure-files.ts';
import type { CleanRunProfile } from '../state.ts';

/**
 * Between two trials of one run, a short recovery is enough to go on. No trial passes, however, until the project has
 * kept serving for the final time.
 */
export const SWEEP_STABLE_TIMES = { roundMs: 200, finalMs: 5_000 } as const satisfies StableTimes;

/** The time limits by claim, unless the user has claimed others. The values are guesses. */
const DEFAULT_LIMITS_MS = { recovery: 20_000, 'calls-end': 10_000 };
/**
 * The limits after a long fault. They exceed the timeout of 60 s that nginx and many clients have, and the back-off
 * that builds up during the fault. A trial takes this long only if it fails.
 */
const LONG_FAULT_LIMITS_MS = {
  recovery: LONG_WAIT_MS,
  'calls-end': LONG_WAIT_MS,
  'all-processed': LONG_WAIT_MS,
};
/** A service that is stopped must finish the requests that are this old. A younger one may not have reached it. */
const MIN_DRAINED_REQUEST_AGE = '100ms';
/** A start that a fault has disturbed gets this multiple of the usual start, and at least the usual retry budgets. */
const DISTURBED_START = { factor: 3, minimumMs: LONG_FAULT_MS };
/** A recovery may include a restart, so its default limit is at least this multiple of the project's start. */
const STARTS_PER_RECOVERY = 2;
/** The limits are extended by this multiple of the slowest call in the fault-free run. */
const SLOWEST_CALL_FACTOR = 3;
/**
 * A fault on a message has an effect only when the project next sends that message, which may take as long as its
 * slowest call. The lab waits a few seconds for the effect anyway. If the slowest call exceeds this threshold, the
 * faults get extra time.
 */
const SLOW_CALL_THRESHOLD_MS = 2_000;
/**
 * The claims that a sweep does not check, each with the reason. `needed` is the claim that each fault hits a node that
 * the clients' calls depend on.
 */
const EXCLUDED_CLAIMS = {
  availability: 'a sweep also kills services that have no replica',
  needed: 'a sweep injects faults only into traffic that it has recorded',
};

export interface TrialFieldOptions {
  /** Whether the run has a fault after which even a sound project may need a minute. */
  readonly isLong: boolean;
  /** Whether the run stops a service that must finish its open requests. Default: false. */
  readonly checksDraining?: boolean;
  /** Extends every time limit. Default: 0. */
  readonly graceMs?: number;
}

/** Creates the scenario fields that the runs of one sweep have in common. */
export class SweepLimits {
  /** Classifies the checkers of the sweep's runs. */
  readonly categories: CheckerCategories;
  /** The names of the claims that the trials check. */
  readonly claimNames: readonly string[];
  readonly #target: Target;
  readonly #userFields: CommonScenarioFields;
  readonly #claims: Parameters<typeof findBudgetMs>[0];

  /**
   * @param userFields The user's claims and variables.
   * @throws BadFileError if they are invalid.
   */
  constructor(target: Target, nodes: number | null, userFields: CommonScenarioFields = {}) {
    this.#target = target;
    this.#userFields = userFields;
    this.#claims = createEmptyScenario(target, userFields, { file: 'sweep', nodes }).claims;

    // The checkers of a trial do not depend on the measured values.
    const trialFields = this.createTrialFields(
      { slowestCallMs: 0, failureShare: 0, startMs: 0 },
      { isLong: false, checksDraining: true },
    );
    const trialScenario = createEmptyScenario(target, trialFields, { file: 'sweep', nodes });
    this.categories = new CheckerCategories(listCheckers(target, trialScenario));
    this.claimNames = Object.keys(trialScenario.claims);
  }

  /** How long a call may take according to the claim `latency`, or 0 if there is no such claim. */
  get latencyLimitMs(): number {
    return findBudgetMs(this.#claims, 'latency') ?? 0;
  }

  /** Returns the fields of the run that measures the calls. Its recovery has the default limit of any run. */
  createRecordingFields(): CommonScenarioFields {
    const exclusions = { ...EXCLUDED_CLAIMS, 'calls-end': 'this run measures how long the calls take' };
    return {
      ...this.#userFields,
      claims: { ...this.#createEffectClaims(), ...this.#userFields.claims, recovery: false },
      except: this.#selectClaimed(exclusions),
    };
  }

  /** Returns the fields of a run with trials. */
  createTrialFields(
    profile: Pick<CleanRunProfile, 'slowestCallMs' | 'failureShare' | 'startMs'>,
    { isLong, checksDraining = false, graceMs = 0 }: TrialFieldOptions,
  ): CommonScenarioFields {
    const explicitClaims = this.#explicitClaims;
    const claims: Record<string, string | boolean> = {
      ...this.#userFields.claims,
      ...this.#createEffectClaims(graceMs),
    };
    if (checksDraining && !explicitClaims.includes('graceful-stop'))
      claims['graceful-stop'] = MIN_DRAINED_REQUEST_AGE;

    const shortLimitsMs =
      graceMs > 0 ? { ...DEFAULT_LIMITS_MS, 'all-processed': DEFAULT_SETTLE_LIMIT_MS } : DEFAULT_LIMITS_MS;
    for (const [claim, defaultMs] of Object.entries(isLong ? LONG_FAULT_LIMITS_MS : shortLimitsMs)) {
      if (claim === 'all-processed' && !(claim in this.#claims)) continue;

      // A limit that the user has stated replaces the sweep's default. The workloads' own defaults are ignored.
      const explicitMs = explicitClaims.includes(claim) ? findBudgetMs(this.#claims, claim) : null;
      const minimumMs = claim === 'recovery' ? STARTS_PER_RECOVERY * profile.startMs : 0;
      claims[claim] = formatDuration(
        (explicitMs ?? Math.max(defaultMs, minimumMs)) +
          SLOWEST_CALL_FACTOR * profile.slowestCallMs +
          graceMs,
        'limit',
      );
    }

    // A project that earlier trials have damaged must not set its own standard, so the share is always stated.
    if (!explicitClaims.includes('background-errors'))
      claims['background-errors'] = `${Number((100 * profile.failureShare).toFixed(1))}%`;
    return { ...this.#userFields, claims, except: this.#selectClaimed(EXCLUDED_CLAIMS) };
  }

  get #explicitClaims(): readonly string[] {
    return [...(this.#target.explicitClaims ?? []), ...Object.keys(this.#userFields.claims ?? {})];
  }

  /** A repair may run on a timer of one minute. A trial waits that long only if an effect is missing. */
  #createEffectClaims(graceMs = 0): Readonly<Record<string, string | boolean>> {
    const claims = [
      [REPEATED_WRITES_CLAIM, true],
      ...REPAIRABLE_CLAIMS.map((name) => [name, formatDuration(LONG_WAIT_MS + graceMs, 'limit')] as const),
      [TIMEOUTS_CLAIM, formatDuration(LONG_WAIT_MS, 'limit')],
    ] as const;
    return Object.fromEntries(claims.filter(([name]) => !this.#explicitClaims.includes(name)));
  }

  #selectClaimed(reasonByClaim: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
    return Object.fromEntries(Object.entries(reasonByClaim).filter(([claim]) => claim in this.#claims));
  }
}

/** Returns how long a project may take to work after a fault at its start has ended. */
export function computeDisturbedStartLimitMs({ startMs }: CleanRunProfile): number {
  return Math.max(DISTURBED_START.minimumMs, DISTURBED_START.factor * startMs);
}

/** Returns how much longer than usual a fault must wait for its message. */
export function getMessageIntervalMs({ slowestCallMs }: CleanRunProfile): number {
  return slowestCallMs > SLOW_CALL_THRESHOLD_MS ? slowestCallMs : 0;
}
