/**
 * Finds a smaller schedule that still fails: it leaves out steps in ever smaller groups, and shortens the rest.
 *
 * @see Zeller, Hildebrandt: Simplifying and Isolating Failure-Inducing Input, IEEE TSE 2002
 */
import { ddmin } from '../util/ddmin.ts';

/** What shrinking needs to know of a schedule. */
interface Steps {
  readonly steps: readonly Step[];
}

interface Step {
  readonly holdMs: number;
}

export interface ShrinkOptions<Schedule> {
  /** A run takes half a minute on containers, and a millisecond in a test. */
  readonly runsMax: number;
  readonly onProgress?: (smallest: Schedule, runs: number) => void;
}

export interface Shrunk<Schedule> {
  readonly schedule: Schedule;
  readonly runs: number;
}

/** Shorter faults go unnoticed, so nothing is shortened below this. */
const SHORT_MS = 500;

/**
 * @param fails whether a candidate fails like the original schedule; never called for the original
 * @returns the schedule itself where nothing can be left out
 */
export async function shrinkSchedule<Schedule extends Steps>(
  schedule: Schedule,
  fails: (candidate: Schedule) => Promise<boolean>,
  { runsMax, onProgress = () => {} }: ShrinkOptions<Schedule>,
): Promise<Shrunk<Schedule>> {
  let best = schedule;
  let runs = 0;
  const accept = async (steps: readonly Step[]): Promise<boolean> => {
    if (runs >= runsMax) return false;
    runs += 1;
    const candidate: Schedule = { ...best, steps };
    if (!(await fails(candidate))) return false;
    best = candidate;
    onProgress(best, runs);
    return true;
  };
  for (let before = ''; before !== JSON.stringify(best) && runs < runsMax;) {
    before = JSON.stringify(best);
    await dropSteps(() => best.steps, accept);
    await shorten(() => best.steps, accept);
  }
  return { schedule: best, runs };
}

type Accept = (steps: readonly Step[]) => Promise<boolean>;

async function dropSteps(steps: () => readonly Step[], accept: Accept): Promise<void> {
  const candidates = ddmin(steps);
  let next = candidates.next();
  while (next.done !== true) next = candidates.next(await accept(next.value));
}

async function shorten(steps: () => readonly Step[], accept: Accept): Promise<void> {
  for (let at = 0; at < steps().length; at += 1) {
    for (let step = steps()[at]; step !== undefined && step.holdMs >= 2 * SHORT_MS; step = steps()[at]) {
      const shorter = { ...step, holdMs: Math.round(step.holdMs / 2) };
      if (!(await accept(steps().with(at, shorter)))) break;
    }
  }
}
