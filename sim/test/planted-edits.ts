/** Every edit that some test plants in the node or the ledger, with the name of its bug. */
import type { Edit } from '../../gate/byzantine/edits.ts';
import { untrueCore } from '../../gate/byzantine/untrue-core.ts';
import { ADVERSARIES } from '../../gate/test/adversaries/table.ts';
import { MUTANTS as LAB_MUTANTS } from '../../gate/test/mutants.ts';
import { withoutAssertions } from './bugs.ts';
import { MUTANTS } from './mutants.ts';

export interface NamedEdit extends Edit {
  readonly name: string;
}

export const PLANTED_EDITS: readonly NamedEdit[] = [
  ...MUTANTS,
  { name: 'no assertions', ...withoutAssertions },
  { name: 'a lying member', ...untrueCore },
  ...LAB_MUTANTS.flatMap(({ name, edits = [] }) => edits.map((edit) => ({ ...edit, name }))),
  ...ADVERSARIES.flatMap(({ name, weakness }) => weakness.map((edit) => ({ ...edit, name }))),
];
