/** The lattice with a gate of two short chapters, for the tests that start the lab's command line. */
import type { Target } from 'aethel-chaos/plugin';
import { LATTICE } from '../../plugin/target.ts';

export default {
  ...LATTICE,
  gate: LATTICE.gate.filter(({ scenario }) => ['p2p-cut', 'node-kill'].includes(scenario.name)),
} satisfies Target;
