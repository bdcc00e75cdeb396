/** `npm run chaos:pairs`: the lattice, with all pairs of faults as its gate. `--shard` divides that gate. */
import type { Target } from 'aethel-chaos/plugin';
import { LATTICE } from '../target.ts';
import { ALL_PAIRS } from './scenarios.ts';

export default {
  ...LATTICE,
  name: 'all-pairs',
  // `verify` would compare with `scenarios`, which are those of the ordinary gate.
  hasFixedGate: false,
  omitsDiagnosis: false,
  gate: ALL_PAIRS.map((scenario) => ({ scenario })),
  // Only containers have clocks and disks of their own.
  backends: ['containers'],
} satisfies Target;
