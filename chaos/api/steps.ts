/**
 * Defines the types of steps. A step is an object that describes a fault, which a test passes to `lab.inject` or
 * `lab.run`. It has the same fields as a step in a scenario file.
 */
import type { BuiltInStep, StepTiming } from './built-in-steps.ts';

/**
 * One fault, with the nodes that it affects and its options, such as `{ loss: 'db', percent: 30 }`. The type parameter
 * `CustomStep` adds the steps for the faults that a test or a plug-in defines.
 */
export type FaultStep<CustomStep = never> = ExactlyOne<BuiltInStep | CustomStep>;

/** A fault together with its timing, such as `{ isolate: 'leader', for: '5s' }`. */
export type Step<CustomStep = never> = FaultStep<CustomStep> & StepTiming;

/**
 * Accepts an object only if all its fields belong to a single member of a union. A plain union would also accept an
 * object that mixes the fields of several members.
 *
 * The condition is always true. It makes TypeScript process each `Member` separately, while `WholeUnion` keeps the
 * complete union.
 */
type ExactlyOne<Member, WholeUnion = Member> = Member extends unknown
  ? Member & ForbiddenFields<Exclude<FieldName<WholeUnion>, keyof Member>>
  : never;

/** An object that must not have any of the named fields. */
type ForbiddenFields<Name extends PropertyKey> = { readonly [Field in Name]?: never };

/** The names of all fields that occur in any member of a union. */
type FieldName<Union> = Union extends unknown ? keyof Union : never;
