/**
 * A sabotaged node: the product's own program with one canary's edits, started by the process cluster in its place.
 *
 *     AETHEL_CANARY=<name> node chaos/canaries/node.ts
 */
import { canaryNamed, CANARY_VARIABLE } from './canaries.ts';
import { runEdited } from './run-edited.ts';

await runEdited(CANARY_VARIABLE, (name) => canaryNamed(name)?.edits);
