/**
 * Tests the types of the steps (descriptions of faults) that the methods of `Lab` accept. `npm run check -- types`
 * compiles this file, and nothing executes it.
 */
import { Lab } from './index.ts';
import type { CustomFault, NodeSelector } from './index.ts';

declare const maintenanceFault: CustomFault;

// By default, a lab accepts only the built-in faults.
const lab = await Lab.compose('compose.yml').start();
// @ts-expect-error The field names are misspelled.
await lab.inject({ kil: 'db', precent: 'lots' });
// @ts-expect-error `inject` takes no duration, because the fault lasts until the test heals it.
await lab.inject({ kill: 'db', for: '1s' });
// @ts-expect-error This lab has no fault named `maintenance`.
await lab.run([{ maintenance: 'db' }]);

// The builder's method `fault` adds a custom fault to the accepted steps.
const labWithAddedFault = await Lab.compose('compose.yml')
  .fault('maintenance', maintenanceFault)
  .seed(1)
  .start();
await labWithAddedFault.run([{ maintenance: 'db', for: '1s' }, { kill: 'db' }]);
// @ts-expect-error The name of the custom fault is misspelled.
await labWithAddedFault.inject({ maintenence: 'db' });

// A type argument declares the custom faults that a target file defines.
const labWithDeclaredFault = await Lab.target<{ maintenance: NodeSelector }>('target.yml').start();
await labWithDeclaredFault.inject({ maintenance: 'db' });
