/**
 * Provides `defineScenario`, which builds a scenario from a function that plans its steps: which fault affects which
 * nodes, and when. This file does the work that all scenarios share. It repeats the steps, sorts them and numbers them.
 */
import type { RunProperties } from '../history/properties.ts';
import { createSeededRandom, toShuffled } from '../util/random.ts';
import { groupStepsByRound } from '../nemesis/schedule.ts';
import type { ScheduledAction, ScheduledFault, Schedule, ScheduledStep } from '../nemesis/schedule.ts';
import type { Scenario, ScheduleOptions } from './scenario.ts';

/**
 * The input of `defineScenario`. It inherits three optional fields:
 *
 * - `claims`: What the system must satisfy.
 * - `exceptions`: The checks that are switched off.
 * - `isRandom`: Marks a scenario of random faults.
 */
export interface ScenarioDefinition extends Partial<RunProperties>, Pick<Scenario, 'isRandom'> {
  readonly name: string;
  /** Describes what the scenario does and what result is expected. */
  readonly description: string;
  /** The values of the settings that are specific to the system under test. */
  readonly settings?: Schedule['settings'];
  /** Returns the steps for one repetition of the scenario, in any order. */
  readonly planSteps: (context: PlanContext) => readonly PlannedStep[];
}

/** The input for planning one repetition of a scenario's steps. */
export interface PlanContext extends ScheduleOptions {
  /** The nodes that clients connect to, in a random order that depends on the seed. */
  readonly nodes: readonly string[];
  /** Returns a random number in [0, 1) that depends on the seed. */
  readonly random: () => number;
}

/**
 * A step as a scenario plans it, before the step gets its id. `at` is when the step begins within its round, and
 * `holdMs` is how long it lasts.
 */
export type PlannedStep = Pick<ScheduledStep, 'round' | 'at' | 'holdMs' | 'leader'> & StepBody;
/** What a step does: it either injects a fault or performs an action. */
export type StepBody = Pick<ScheduledFault, 'spec'> | Pick<ScheduledAction, 'action' | 'nodes' | 'fields'>;

export function defineScenario(definition: ScenarioDefinition): Scenario {
  const { name, description, settings = {}, claims = {}, exceptions = {} } = definition;
  return {
    name,
    says: description,
    claims,
    exceptions,
    ...(definition.isRandom === true ? { isRandom: true } : {}),
    createSchedule: (options) => ({
      version: 1,
      seed: options.seed,
      nodes: options.layout.nodes,
      settings,
      claims,
      exceptions,
      steps: createScheduledSteps(definition, options),
    }),
  };
}

/**
 * Plans every repetition, and numbers the rounds and the steps consecutively. A round is a group of steps after which
 * the system must recover, so one repetition may consist of several rounds.
 */
function createScheduledSteps(
  definition: ScenarioDefinition,
  options: ScheduleOptions,
): readonly ScheduledStep[] {
  const random = createSeededRandom(options.seed);
  // Despite its name, the option `rounds` counts repetitions.
  const repetitionCount = options.rounds;
  const repetitions = Array.from({ length: repetitionCount }, () => {
    const nodes = toShuffled(options.layout.servers, random);
    const plannedSteps = definition.planSteps({ ...options, nodes, random });
    return plannedSteps.map(toScheduledStep);
  });

  const rounds = repetitions.flatMap((steps) => groupStepsByRound({ steps }));
  const orderedSteps = rounds.flatMap((roundSteps, index) => {
    const stepsInTimeOrder = roundSteps.toSorted((a, b) => a.at - b.at);
    return stepsInTimeOrder.map((step) => ({ ...step, round: index + 1 }));
  });
  return orderedSteps.map((step, id) => ({ ...step, id }));
}

/** Marks the step as a fault or an action. The id 0 is a placeholder until all steps have been sorted. */
function toScheduledStep(step: PlannedStep): ScheduledStep {
  return 'spec' in step ? { id: 0, do: 'fault', ...step } : { id: 0, do: 'action', ...step };
}
