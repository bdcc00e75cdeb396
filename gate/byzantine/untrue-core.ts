/** Gives the node's core to `globalThis.lieWith` before anything uses it. */
import type { Edit } from './edits.ts';

export const untrueCore: Edit = {
  point: 'new-core',
  code: (it) => `const core = ${it.replace('return ', '')} globalThis.lieWith(core, identity); return core;`,
};
