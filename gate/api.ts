/** `aethel-chaos/lattice`: names the lattice's plug-in for a test. It loads nothing of the lab. */
import type { Plugin } from '../chaos/api/index.ts';

/** For `use`: the compose file is that of Aethel Lattice, whose clients and checkers are built in. */
export const lattice: Plugin = {
  plugin: new URL(import.meta.url.endsWith('.ts') ? './subject.ts' : './lattice-subject.mjs', import.meta.url)
    .href,
};
