/** `aethel-gate`: names the lattice's plug-in for a test. It loads nothing of the lab. */
import type { Plugin } from 'aethel-chaos';
import type { LatticeStep } from './lattice-steps.ts';

export type { LatticeStep };

/** For `use`: the compose file is that of Aethel Lattice, and this plug-in supplies its clients and checkers. */
export const lattice: Plugin<LatticeStep> = { plugin: new URL('./subject.ts', import.meta.url).href };
