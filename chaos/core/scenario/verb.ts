/**
 * Defines a verb, which is the key that names what a step of a scenario file does, such as `freeze` in
 * `{ freeze: leader, for: 6s }`. A verb declares the options that its step accepts, and converts the step to a fault or
 * an action.
 */
import { z } from 'zod';
import type { FaultSpec } from '../fault-spec.ts';
import type { Layout } from './scenario.ts';
import type { PlanContext, StepBody } from './definition.ts';

export interface Verb {
  /** The schema of each option, by the option's name. */
  readonly fields: z.ZodRawShape;
  /** Whether the verb affects the whole cluster, so that `all` is the only valid selection of nodes. */
  readonly isClusterWide?: boolean;
  /** Whether the step ends at once, so that its duration (`for`) is ignored. */
  readonly isInstant?: boolean;
  /**
   * Checks the parsed options in combination. Returns what is wrong with them, or null if they are valid.
   *
   * @param layout the names of the cluster's nodes, services and ports
   */
  findProblem?(fields: Readonly<Record<string, unknown>>, layout: Layout): string | null;
  /**
   * Returns the fault or the action for the selected nodes.
   *
   * @param fields the parsed options of the step
   * @throws ScenarioUnsupportedError if the step does not fit the cluster
   */
  plan(nodes: readonly string[], fields: Readonly<Record<string, unknown>>, context: PlanContext): StepBody;
}

/**
 * Creates a verb that injects a fault.
 *
 * @param fields the schemas of the verb's options
 * @param createSpec returns the description of the fault for the selected nodes and the parsed options
 */
export function createFaultVerb<Shape extends z.ZodRawShape>(
  fields: Shape,
  createSpec: (
    nodes: readonly string[],
    fields: z.output<z.ZodObject<Shape>>,
    context: PlanContext,
  ) => FaultSpec,
): Verb {
  return {
    fields,
    plan: (nodes, parsedFields, context) => {
      // The cast is safe, because the options of the step were parsed with the schemas in `fields`.
      const typedFields = parsedFields as z.output<z.ZodObject<Shape>>;
      return { spec: createSpec(nodes, typedFields, context) };
    },
  };
}
