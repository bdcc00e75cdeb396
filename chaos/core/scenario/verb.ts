/** A verb of a scenario file: its fields, and the step that it stands for. */
import { z } from 'zod';
import type { FaultSpec } from '../fault-spec.ts';
import type { Layout } from './scenario.ts';
import type { PlanContext, StepBody } from './scheduled.ts';

export interface Verb {
  readonly fields: z.ZodRawShape;
  /** it concerns the whole cluster, and takes only `all` */
  readonly isForAll?: boolean;
  /** it is over at once, so `for` does not apply */
  readonly isInstant?: boolean;
  /** @returns what is wrong with these parsed fields together; null: nothing */
  findProblem?(fields: Readonly<Record<string, unknown>>, layout: Layout): string | null;
  /** @param fields as parsed. @throws ScenarioUnsupportedError */
  plan(nodes: readonly string[], fields: Readonly<Record<string, unknown>>, context: PlanContext): StepBody;
}

/** A verb that stands for a fault. */
export function faultVerb<Shape extends z.ZodRawShape>(
  fields: Shape,
  specOf: (nodes: readonly string[], fields: z.output<z.ZodObject<Shape>>, context: PlanContext) => FaultSpec,
): Verb {
  return { fields, plan: (nodes, given, context) => ({ spec: specOf(nodes, given as never, context) }) };
}
