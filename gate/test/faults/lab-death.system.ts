/** Part of `npm run test:system -- gate/test/faults`. */
import { expectCleanAfterDeath } from '../support/lab-death.ts';

it.each([
  ['containers', 'reaper'],
  ['containers', 'lease'],
  ['processes', 'reaper'],
  ['processes', 'lease'],
] as const)(
  'a lab on %s that is killed leaves no fault in force (%s), and clean removes the rest',
  expectCleanAfterDeath,
);
