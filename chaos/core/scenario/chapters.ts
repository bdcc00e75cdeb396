/**
 * Several scenarios as chapters of one history. They share a cluster, so its state ages, and it is started only once.
 * A chapter's own claims hold only while it lasts. All other checkers judge the whole history.
 */
import { crc32 } from 'node:zlib';
import { ScenarioUnsupportedError } from '../lab.ts';
import { roundsOf } from '../nemesis/schedule.ts';
import type { Chapter, ScheduledStep } from '../nemesis/schedule.ts';
import type { Scenario, ScheduleOptions } from './scenario.ts';

/** @param chapters at least one. The cluster is opened with the settings of the first */
export function inChapters(name: string, chapters: readonly Scenario[]): Scenario {
  const exceptions = Object.fromEntries(chapters.flatMap((one) => Object.entries(one.exceptions)));
  return {
    name,
    says: `one cluster, in the chapters ${chapters.map((one) => one.name).join(', ')}`,
    claims: {},
    exceptions,
    schedule: (options) => {
      const planned = chapters.map((one) => planOf(one, options));
      return {
        version: 1,
        seed: options.seed,
        nodes: options.layout.nodes,
        settings: planned.find(({ chapter }) => chapter.skipped === undefined)?.chapter.settings ?? {},
        claims: {},
        exceptions,
        chapters: planned.map(({ chapter }) => chapter),
        steps: planned
          .flatMap(roundsOf)
          .flatMap((steps, i) => steps.map((step) => ({ ...step, round: i + 1 })))
          .map((step, id) => ({ ...step, id })),
      };
    },
  };
}

/** The seed depends on the name: chapters hit different nodes, and a chapter hits the same ones when it is alone. */
function planOf(
  scenario: Scenario,
  options: ScheduleOptions,
): { chapter: Chapter; steps: readonly ScheduledStep[] } {
  const { name, says, claims } = scenario;
  try {
    const { settings, steps } = scenario.schedule({ ...options, seed: crc32(name, options.seed) });
    return {
      chapter: { name, says, claims, settings },
      steps: steps.map((step) => ({ ...step, chapter: name })),
    };
  } catch (error) {
    if (!(error instanceof ScenarioUnsupportedError)) throw error;
    return { chapter: { name, says, claims, settings: {}, skipped: error.why }, steps: [] };
  }
}
