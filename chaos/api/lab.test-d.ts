/** Type tests of a lab's steps. `npm run check -- types` compiles this file, and nothing runs it. */
import { Lab } from './index.ts';
import type { CustomFault, NodeSelector } from './index.ts';

declare const maintenance: CustomFault;

const lab = await Lab.compose('compose.yml').start();
// @ts-expect-error
await lab.inject({ kil: 'db', precent: 'lots' });
// @ts-expect-error A fault that a test injects lasts until the test heals it.
await lab.inject({ kill: 'db', for: '1s' });
// @ts-expect-error
await lab.run([{ maintenance: 'db' }]);

const extended = await Lab.compose('compose.yml').fault('maintenance', maintenance).seed(1).start();
await extended.run([{ maintenance: 'db', for: '1s' }, { kill: 'db' }]);
// @ts-expect-error
await extended.inject({ maintenence: 'db' });

const declared = await Lab.target<{ maintenance: NodeSelector }>('target.yml').start();
await declared.inject({ maintenance: 'db' });
