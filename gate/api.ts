/** `aethel-gate`: names the lattice's plug-in for a test. It loads nothing of the lab. */
import type { Plugin } from 'aethel-chaos';

/** For `use`: the compose file is that of Aethel Lattice, and this plug-in supplies its clients and checkers. */
export const lattice: Plugin = { plugin: new URL('./subject.ts', import.meta.url).href };
