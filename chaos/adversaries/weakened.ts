/**
 * A node without its defence against one adversary.
 *
 *     AETHEL_WEAKNESS=<name> node chaos/adversaries/weakened.ts
 */
import { runEdited } from '../mutants/run-edited.ts';
import { ADVERSARIES, WEAKNESS_VARIABLE } from './table.ts';

await runEdited(WEAKNESS_VARIABLE, (name) => ADVERSARIES.find((one) => one.name === name)?.weakness);
