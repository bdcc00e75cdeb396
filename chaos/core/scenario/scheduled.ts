/** Defines a scenario by its steps: which fault hits which nodes, and when. The rest is the same for all scenarios. */
import type { Properties } from '../history/properties.ts';
import { seeded, shuffled } from '../util/seeded.ts';
import { roundsOf } from '../nemesis/schedule.ts';
import type { ScheduledAction, ScheduledFault, Schedule, ScheduledStep } from '../nemesis/schedule.ts';
import type { Scenario, ScheduleOptions } from './scenario.ts';

export interface ScenarioDefinition extends Partial<Properties>, Pick<Scenario, 'isRandom'> {
  readonly name: string;
  readonly says: string;
  /** see `TargetSchema` */
  readonly settings?: Schedule['settings'];
  /** in any order */
  readonly steps: (context: PlanContext) => readonly PlannedStep[];
}

/** The options of one repetition. */
export interface PlanContext extends ScheduleOptions {
  /** the nodes that clients use, shuffled by the seed */
  readonly nodes: readonly string[];
  /** 0 ≤ x < 1 */
  readonly random: () => number;
}

export type PlannedStep = Pick<ScheduledStep, 'round' | 'at' | 'holdMs' | 'leader'> & StepBody;
export type StepBody = Pick<ScheduledFault, 'spec'> | Pick<ScheduledAction, 'action' | 'nodes' | 'fields'>;

export function defineScenario(plan: ScenarioDefinition): Scenario {
  const { name, says, settings = {}, claims = {}, exceptions = {} } = plan;
  return {
    name,
    says,
    claims,
    exceptions,
    ...(plan.isRandom === true && { isRandom: true }),
    schedule: (options) => ({
      version: 1,
      seed: options.seed,
      nodes: options.layout.nodes,
      settings,
      claims,
      exceptions,
      steps: stepsOf(plan, options),
    }),
  };
}

function stepsOf(plan: ScenarioDefinition, options: ScheduleOptions): readonly ScheduledStep[] {
  const random = seeded(options.seed);
  const rounds = Array.from({ length: options.rounds }, () => {
    const planned = plan.steps({ ...options, nodes: shuffled(options.layout.servers, random), random });
    const steps = planned.map((step): ScheduledStep =>
      'spec' in step ? { id: 0, do: 'fault', ...step } : { id: 0, do: 'action', ...step },
    );
    return roundsOf({ steps });
  }).flat();
  return rounds
    .flatMap((steps, i) => steps.toSorted((a, b) => a.at - b.at).map((step) => ({ ...step, round: i + 1 })))
    .map((step, id) => ({ ...step, id }));
}
