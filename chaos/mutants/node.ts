/**
 * A sabotaged node: the product's own program with one mutant's edits, started by the process cluster in its place.
 *
 *     AETHEL_MUTANT=<name> node chaos/mutants/node.ts
 */
import { mutantNamed, MUTANT_VARIABLE } from './mutants.ts';
import { runEdited } from './run-edited.ts';

await runEdited(MUTANT_VARIABLE, (name) => mutantNamed(name)?.edits);
