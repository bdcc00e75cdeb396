/** A small gate whose data counts as private, as that of a user's project does. */
import type { Target } from 'aethel-chaos/plugin';
import target from './small-gate-target.ts';

export default { ...target, hasOnlyGeneratedData: false } satisfies Target;
