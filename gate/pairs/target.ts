/**
 * Defines the target (the system under test) of `npm run chaos:pairs`. It is our key-value cluster, the "lattice", but
 * its gate (the list of scenarios that must pass) consists of all pairs of faults. The option `--shard` runs only a
 * part of that list.
 */
import type { Target } from 'aethel-chaos/plugin';
import { LATTICE } from '../target.ts';
import { ALL_PAIR_SCENARIOS } from './scenarios.ts';

export default {
  ...LATTICE,
  name: 'all-pairs',
  // With a fixed gate, the command `verify` would compare the results with `LATTICE.scenarios`, which belong to the
  // ordinary gate.
  hasFixedGate: false,
  omitsDiagnosis: false,
  gate: ALL_PAIR_SCENARIOS.map((scenario) => ({ scenario })),
  // Several faults need each node to have its own clock and disk, which only containers provide.
  backends: ['containers'],
} satisfies Target;
