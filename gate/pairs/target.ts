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
  // If this were true, the command `verify` would expect the results of the scenarios in `LATTICE.scenarios`. Those
  // scenarios belong to the ordinary gate, and do not run here.
  hasFixedGate: false,
  // Unlike the ordinary gate, this gate searches the nodes' logs for the cause of a failure.
  omitsDiagnosis: false,
  gate: ALL_PAIR_SCENARIOS.map((scenario) => ({ scenario })),
  // Several faults need each node to have its own clock and disk, which only containers provide.
  backends: ['containers'],
} satisfies Target;
