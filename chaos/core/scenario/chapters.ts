/**
 * Combines several scenarios into one scenario, in which they run one after another as "chapters". The chapters share a
 * cluster and a history. The cluster is therefore started only once, and later chapters run on state that earlier
 * chapters have left.
 *
 * A scenario's claims are the extra properties that it wants checked. They are checked only during its own chapter. All
 * other checks cover the whole history.
 */
import { crc32 } from 'node:zlib';
import type { Exceptions } from '../history/properties.ts';
import { ScenarioUnsupportedError } from '../run-context.ts';
import { groupStepsByRound } from '../nemesis/schedule.ts';
import type { Chapter, Schedule, ScheduledStep } from '../nemesis/schedule.ts';
import type { Scenario, ScheduleOptions } from './scenario.ts';

interface PlannedChapter {
  readonly chapter: Chapter;
  readonly steps: readonly ScheduledStep[];
}

/**
 * Returns a scenario that runs the given scenarios as its chapters. A checker that one chapter switches off is switched
 * off for the whole run.
 *
 * @param scenarios at least one scenario. The cluster starts with the settings of the first one that is not skipped.
 */
export function combineAsChapters(name: string, scenarios: readonly Scenario[]): Scenario {
  // A scenario's exceptions are the checkers that it switches off, each with a reason.
  const exceptions = Object.fromEntries(scenarios.flatMap((scenario) => Object.entries(scenario.exceptions)));
  const chapterNames = scenarios.map((scenario) => scenario.name);
  return {
    name,
    // `says` is the description of the scenario.
    says: `runs these scenarios in sequence on one cluster: ${chapterNames.join(', ')}`,
    claims: {},
    exceptions,
    createSchedule: (options) => createCombinedSchedule(scenarios, exceptions, options),
  };
}

function createCombinedSchedule(
  scenarios: readonly Scenario[],
  exceptions: Exceptions,
  options: ScheduleOptions,
): Schedule {
  const plannedChapters = scenarios.map((scenario) => planChapter(scenario, options));
  const chapters = plannedChapters.map(({ chapter }) => chapter);
  const firstSupportedChapter = chapters.find((chapter) => chapter.skipped === undefined);

  // Each chapter numbers its rounds and steps from the start, so they are renumbered across all chapters.
  const rounds = plannedChapters.flatMap(({ steps }) => groupStepsByRound({ steps }));
  const allSteps = rounds.flatMap((roundSteps, index) =>
    roundSteps.map((step) => ({ ...step, round: index + 1 })),
  );

  return {
    version: 1,
    seed: options.seed,
    nodes: options.layout.nodes,
    settings: firstSupportedChapter?.settings ?? {},
    claims: {},
    exceptions,
    chapters,
    steps: allSteps.map((step, id) => ({ ...step, id })),
  };
}

/** Creates the steps of one chapter. If the scenario does not fit the cluster, the chapter is marked as skipped. */
function planChapter(scenario: Scenario, options: ScheduleOptions): PlannedChapter {
  const { name, claims } = scenario;
  // The seed depends on the chapter's name, so different chapters affect different nodes. It does not depend on the
  // chapter's position, so a chapter affects the same nodes again when it is replayed alone.
  const seed = crc32(name, options.seed);

  try {
    const { settings, steps } = scenario.createSchedule({ ...options, seed });
    return {
      chapter: { name, says: scenario.says, claims, settings },
      steps: steps.map((step) => ({ ...step, chapter: name })),
    };
  } catch (error) {
    if (!(error instanceof ScenarioUnsupportedError)) throw error;
    return { chapter: { name, says: scenario.says, claims, settings: {}, skipped: error.reason }, steps: [] };
  }
}
