/** The types of the steps that a test gives to a lab. A step has the same fields as in a scenario file. */
import type { BuiltInStep, StepTiming } from './built-in-steps.ts';

/**
 * One fault, with the nodes that it hits and its options: `{ loss: 'db', percent: 30 }`. The type `Own` adds the steps
 * of a test's own faults, or those of a plug-in.
 */
export type FaultStep<Own = never> = ExactlyOne<BuiltInStep | Own>;

/** A fault with its times: `{ isolate: 'leader', for: '5s' }`. */
export type Step<Own = never> = FaultStep<Own> & StepTiming;

/** A plain union accepts the fields of all its members at once. This one accepts only those of a single member. */
type ExactlyOne<Union, All = Union> = Union extends unknown
  ? Union & { readonly [Field in Exclude<FieldName<All>, keyof Union>]?: never }
  : never;

type FieldName<Union> = Union extends unknown ? keyof Union : never;
