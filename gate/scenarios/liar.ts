/** An extra member joins and lies in every way that the simulator knows, while clients write on the honest nodes. */
import { defineScenario } from 'aethel-chaos/plugin';
import { LIE_NAMES } from '../../sim/lies/table.ts';
import { shuffle } from '../util/random.ts';

/** Long enough for a session with each honest node. */
const EACH_MS = 3_000;

export const liar = defineScenario({
  name: 'liar',
  says: 'one more member joins and lies in many ways: nothing is lost, and the others agree and serve',
  claims: { 'no-forgery': true },
  steps: ({ random }) => [
    {
      at: 500,
      holdMs: EACH_MS * (LIE_NAMES.length + 1),
      spec: { kind: 'liar', lies: shuffle(LIE_NAMES, random), eachMs: EACH_MS },
    },
  ],
});
