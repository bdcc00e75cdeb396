/** Plays the steps of a schedule with the nemesis: each at its time, round after round. */
import { LAB_EVENTS } from '../history/events.ts';
import { ScenarioUnsupportedError } from '../lab.ts';
import type { WorkloadClients, FaultHold } from '../workload.ts';
import type { Nemesis, StepTimingPlan } from './nemesis.ts';
import { endOf, roundsOf } from './schedule.ts';
import type { Schedule, ScheduledStep } from './schedule.ts';

const LOOK_MS = 250;
/** The effects of a fault last this much longer. Within this time of another fault, nothing is probed or measured. */
const AFTERMATH_MS = 3_000;

/** Resolves when every fault is gone and the system has recovered. @throws as `Nemesis.inject` */
export async function play(nemesis: Nemesis, steps: readonly ScheduledStep[]): Promise<void> {
  nemesis.require(steps);
  for (const round of roundsOf({ steps })) {
    await nemesis.recover();
    await playRound(nemesis, round);
  }
  await nemesis.recover();
}

/** Plays each chapter that the cluster supports. @throws as `play`; ScenarioUnsupportedError if it supports none */
export async function playChapters(
  nemesis: Nemesis,
  clients: readonly WorkloadClients[],
  { chapters = [], steps }: Schedule,
): Promise<void> {
  const { history, progress } = nemesis.lab;
  const planned = chapters.flatMap((chapter) => {
    const own = steps.filter((step) => step.chapter === chapter.name);
    const skipped = chapter.skipped ?? nemesis.findUnsupportedReason(own) ?? undefined;
    // Shrinking may have left a chapter without steps.
    return own.length === 0 && skipped === undefined ? [] : { chapter: { ...chapter, skipped }, own };
  });
  const [why] = planned.map(({ chapter }) => chapter.skipped);
  if (why !== undefined && planned.every(({ chapter }) => chapter.skipped !== undefined))
    throw new ScenarioUnsupportedError(why);
  for (const [i, { chapter, own }] of planned.entries()) {
    const { settings: _, ...told } = chapter;
    history.add(LAB_EVENTS.chapter.op(told));
    progress(`chapter ${i + 1}/${planned.length} ${told.name}${told.skipped ? ' is skipped' : ''}`);
    if (told.skipped === undefined) {
      for (const one of clients) await one.beginChapter?.(chapter);
      await play(nemesis, own);
      for (const one of clients.toReversed()) await one.endChapter?.();
    }
    history.add(LAB_EVENTS.chapterEnd.op(null));
  }
}

async function playRound(nemesis: Nemesis, steps: readonly ScheduledStep[]): Promise<void> {
  const { history, time } = nemesis.lab;
  const startedAt = history.now();
  const performed = new Map<ScheduledStep, Promise<unknown>>();
  const inForce = new Map(steps.map((step) => [step, Promise.withResolvers<void>()]));
  const until = async (at: number): Promise<void> => {
    for (nemesis.signal.throwIfAborted(); history.now() < at; nemesis.signal.throwIfAborted())
      await time.wait(Math.min(at - history.now(), LOOK_MS));
  };
  const ended = async (isMeant: (other: ScheduledStep) => boolean): Promise<void> =>
    void (await Promise.all(steps.filter(isMeant).map(async (other) => performed.get(other))));
  const planOf = (step: ScheduledStep): StepTimingPlan => ({
    isAlone: !steps.some((other) => other !== step && isNear(other, step)),
    waitForStart: async () => {
      await until(startedAt + step.at);
      // On a slow machine a fault takes longer than planned. Steps that come after it in the schedule wait for it.
      await ended((other) => other.at < step.at && endOf(other) <= step.at);
      const earlierSteps = steps.filter((other) => other.at < step.at);
      await Promise.all(earlierSteps.map(async (other) => inForce.get(other)?.promise));
    },
    hold: (begunAt): FaultHold => {
      inForce.get(step)?.resolve();
      return async (share = 1) => {
        await until(begunAt + share * step.holdMs);
        await ended((other) => other.at >= step.at && endOf(other) < endOf(step));
      };
    },
  });
  for (const step of steps) {
    const performing =
      step.do === 'fault'
        ? nemesis.inject(step, planOf(step)).then((fault) => fault.heal())
        : nemesis.perform(step, planOf(step));
    performed.set(step, performing);
    // A step that has failed is never in force, and must not hold up the later ones.
    const release = (): void => inForce.get(step)?.resolve();
    performing.then(release, release);
  }
  await Promise.allSettled(performed.values());
  nemesis.signal.throwIfAborted();
}

function isNear(other: ScheduledStep, step: ScheduledStep): boolean {
  return (
    other.do === 'fault' && other.at <= endOf(step) + AFTERMATH_MS && endOf(other) + AFTERMATH_MS >= step.at
  );
}
