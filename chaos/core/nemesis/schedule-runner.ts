/**
 * Runs the steps of a schedule with the nemesis, which injects and heals the faults. The steps are grouped into rounds.
 * Each step of a round begins at its planned time, and the system must recover before the next round begins.
 */
import { LAB_EVENTS } from '../history/events.ts';
import { ScenarioUnsupportedError } from '../run-context.ts';
import type { WorkloadClients, FaultHold } from '../workload.ts';
import type { Nemesis, StepTimingPlan } from './nemesis.ts';
import { getStepEndMs, groupStepsByRound } from './schedule.ts';
import type { Chapter, Schedule, ScheduledStep } from './schedule.ts';

/** How often a waiting step checks whether the run has been aborted. */
const ABORT_CHECK_INTERVAL_MS = 250;
/**
 * How long the effects of a fault last after the fault has ended. If two faults are closer than this, their effects
 * cannot be told apart, so the nemesis does not measure them.
 */
const AFTERMATH_MS = 3_000;

interface ChapterWithSteps {
  readonly chapter: Chapter;
  readonly steps: readonly ScheduledStep[];
}

/**
 * Runs the steps, and resolves when every fault is gone and the system has recovered.
 *
 * @throws the same errors as `Nemesis.inject`
 */
export async function runScheduledSteps(nemesis: Nemesis, steps: readonly ScheduledStep[]): Promise<void> {
  nemesis.assertSupported(steps);
  for (const roundSteps of groupStepsByRound({ steps })) {
    await nemesis.waitForRecovery();
    await new RoundRunner(nemesis, roundSteps).run();
  }
  await nemesis.waitForRecovery();
}

/**
 * Runs a schedule that consists of chapters, which are scenarios that share one cluster. A chapter that the cluster
 * does not support is skipped.
 *
 * @throws ScenarioUnsupportedError if the cluster supports none of the chapters
 * @throws the same errors as `Nemesis.inject`
 */
export async function runChapters(
  nemesis: Nemesis,
  workloads: readonly WorkloadClients[],
  schedule: Schedule,
): Promise<void> {
  // `nemesis.lab` is the context of the run, with its history and its clock.
  const { history, reportProgress } = nemesis.lab;
  const chapters = planChapters(nemesis, schedule);

  // A chapter's field `skipped` holds the reason why the chapter is skipped.
  const areAllSkipped = chapters.every(({ chapter }) => chapter.skipped !== undefined);
  const firstSkipReason = chapters[0]?.chapter.skipped;
  if (areAllSkipped && firstSkipReason !== undefined) throw new ScenarioUnsupportedError(firstSkipReason);

  for (const [index, { chapter, steps }] of chapters.entries()) {
    const { settings: _settings, ...chapterWithoutSettings } = chapter;
    history.add(LAB_EVENTS.chapter.createOp(chapterWithoutSettings));
    const skipNote = chapter.skipped ? ' is skipped' : '';
    reportProgress(`chapter ${index + 1}/${chapters.length} ${chapter.name}${skipNote}`);

    if (chapter.skipped === undefined) {
      for (const workload of workloads) await workload.beginChapter?.(chapter);
      await runScheduledSteps(nemesis, steps);
      for (const workload of workloads.toReversed()) await workload.endChapter?.();
    }
    history.add(LAB_EVENTS.chapterEnd.createOp(null));
  }
}

/** Pairs each chapter with its steps, and marks the chapters that the cluster does not support as skipped. */
function planChapters(nemesis: Nemesis, schedule: Schedule): readonly ChapterWithSteps[] {
  const plannedChapters: ChapterWithSteps[] = [];
  for (const chapter of schedule.chapters ?? []) {
    const steps = schedule.steps.filter((step) => step.chapter === chapter.name);
    const skipReason = chapter.skipped ?? nemesis.findUnsupportedReason(steps) ?? undefined;
    // A chapter may have no steps left after a failed schedule has been minimised. Such a chapter is left out.
    if (steps.length === 0 && skipReason === undefined) continue;
    plannedChapters.push({ chapter: { ...chapter, skipped: skipReason }, steps });
  }
  return plannedChapters;
}

/**
 * Runs the steps of one round concurrently. On a slow machine, a step can take longer than planned, so each step waits
 * for other steps as well as for its own time. The steps then still begin and end in the planned order.
 */
class RoundRunner {
  readonly #nemesis: Nemesis;
  readonly #steps: readonly ScheduledStep[];
  readonly #startedAt: number;
  /** For each step, a promise that resolves when the step has begun or has failed. */
  readonly #stepStarts: ReadonlyMap<ScheduledStep, PromiseWithResolvers<void>>;
  /** For each step, a promise that settles when the step has ended. */
  readonly #stepEnds = new Map<ScheduledStep, Promise<unknown>>();

  constructor(nemesis: Nemesis, steps: readonly ScheduledStep[]) {
    this.#nemesis = nemesis;
    this.#steps = steps;
    this.#startedAt = nemesis.lab.history.now();
    this.#stepStarts = new Map(steps.map((step) => [step, Promise.withResolvers<void>()]));
  }

  async run(): Promise<void> {
    for (const step of this.#steps) {
      const stepEnd = this.#runStep(step);
      this.#stepEnds.set(step, stepEnd);

      // A step that fails may never begin, and must not block the steps that wait for its start.
      const unblockLaterSteps = (): void => this.#stepStarts.get(step)?.resolve();
      stepEnd.then(unblockLaterSteps, unblockLaterSteps);
    }

    // The steps' errors are ignored here, because a step that fails also aborts the run, and the next line then throws.
    await Promise.allSettled(this.#stepEnds.values());
    this.#nemesis.signal.throwIfAborted();
  }

  #runStep(step: ScheduledStep): Promise<unknown> {
    const plan: StepTimingPlan = {
      isAlone: !this.#steps.some((other) => other !== step && isNearbyFault(other, step)),
      waitForStart: () => this.#waitForStart(step),
      startHold: (begunAt) => this.#startHold(step, begunAt),
    };
    if (step.do !== 'fault') return this.#nemesis.perform(step, plan);

    // `heal` can be called at once, because the nemesis lifts the fault only after the wait that `#startHold` defines.
    return this.#nemesis.inject(step, plan).then((fault) => fault.heal());
  }

  /**
   * Waits until the step may begin. Its planned time must have come, all steps that should be over must have ended, and
   * all earlier steps must have begun. `step.at` is the planned time in ms since the start of the round.
   */
  async #waitForStart(step: ScheduledStep): Promise<void> {
    await this.#waitUntil(this.#startedAt + step.at);

    const earlierSteps = this.#steps.filter((other) => other.at < step.at);
    const stepsThatShouldBeOver = earlierSteps.filter((other) => getStepEndMs(other) <= step.at);
    await this.#waitForEnds(stepsThatShouldBeOver);
    await Promise.all(earlierSteps.map(async (other) => this.#stepStarts.get(other)?.promise));
  }

  /**
   * Marks the step as begun, and returns a function `hold` that the nemesis awaits while it keeps the fault in effect.
   * `hold()` waits for two things:
   *
   * - The step's planned duration (`holdMs`) has passed.
   * - The steps that are nested within this step have ended.
   *
   * To act partway through a fault, the nemesis passes a fraction: `hold(0.5)` waits for half of the duration.
   */
  #startHold(step: ScheduledStep, begunAt: number): FaultHold {
    this.#stepStarts.get(step)?.resolve();
    return async (fraction = 1) => {
      await this.#waitUntil(begunAt + fraction * step.holdMs);
      const nestedSteps = this.#steps.filter(
        (other) => other.at >= step.at && getStepEndMs(other) < getStepEndMs(step),
      );
      await this.#waitForEnds(nestedSteps);
    };
  }

  /** Waits until the history's clock reaches this time. Throws if the run is aborted in the meantime. */
  async #waitUntil(deadline: number): Promise<void> {
    const { signal, lab } = this.#nemesis;
    signal.throwIfAborted();
    while (lab.history.now() < deadline) {
      const remainingMs = deadline - lab.history.now();
      await lab.time.wait(Math.min(remainingMs, ABORT_CHECK_INTERVAL_MS));
      signal.throwIfAborted();
    }
  }

  async #waitForEnds(steps: readonly ScheduledStep[]): Promise<void> {
    await Promise.all(steps.map(async (step) => this.#stepEnds.get(step)));
  }
}

/** Returns whether `other` is a fault that overlaps with the step, counting the aftermath of both. */
function isNearbyFault(other: ScheduledStep, step: ScheduledStep): boolean {
  const beginsLongAfter = other.at > getStepEndMs(step) + AFTERMATH_MS;
  const endsLongBefore = getStepEndMs(other) + AFTERMATH_MS < step.at;
  return other.do === 'fault' && !beginsLongAfter && !endsLongBefore;
}
