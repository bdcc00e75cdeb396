/**
 * A source edit (see ./edits.ts) that lets a test program patch the node's protocol core before anything uses the core.
 * The program must set `globalThis.lieWith` to a function that takes the new core and the node's identity.
 */
import type { SourceEdit } from './edits.ts';

export const coreHookEdit: SourceEdit = {
  point: 'new-core',
  // `point` names a marker comment in the node's source, and `code` rewrites the statement below that marker. The
  // statement is `return new Core(…);`, and `identity` is a variable in its scope.
  code: (statement) => {
    const constructorCall = statement.replace('return ', '');
    return `const core = ${constructorCall} globalThis.lieWith(core, identity); return core;`;
  },
};
