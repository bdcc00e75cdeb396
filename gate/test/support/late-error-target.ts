/** A small gate whose process throws an uncaught error after the verdict has been computed. */
import type { Target } from 'aethel-chaos/plugin';
import target from './small-gate-target.ts';

export default {
  ...target,
  describeEnvironment(backend, images) {
    // A run passes its images, whereas the gate passes none.
    if (arguments.length === 1)
      setImmediate(() => {
        throw new Error('a planted late error');
      });
    return target.describeEnvironment(backend, images);
  },
} satisfies Target;
