/** Node compiles its own modules from source once a flag of V8 has changed, so the flags must come after them. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { useClosables } from '../../test/support/closables.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { startedNode, type NodeProcess } from '../../test/support/node-process.ts';

const BUDGET_MS = 20_000;
/** Loaded into the node: for each flag, it names the large modules that are not loaded yet. */
const PROBE = `
const v8 = require('node:v8');
const { setFlagsFromString } = v8;
v8.setFlagsFromString = (flag) => {
  const late = ['http', 'https', 'crypto', 'zlib', 'worker_threads'].filter(
    (name) => !process.moduleLoadList.includes('NativeModule ' + name),
  );
  console.error(flag + ' before [' + late + ']');
  setFlagsFromString(flag);
};
require('node:module').syncBuiltinESMExports();
`;

const nodes = useClosables<NodeProcess>();

it(
  'sets the flags of V8 after it has loaded the modules of Node',
  async () => {
    const probe = join(newDirectory(), 'probe.cjs');
    writeFileSync(probe, PROBE);
    const { node } = await startedNode(nodes, { NODE_OPTIONS: `--require ${JSON.stringify(probe)}` });
    await node.says('--invocation-count-for-turbofan=30000 before', BUDGET_MS);
    expect(node.output.match(/ before \[.*\]/g)).toEqual(Array.from({ length: 4 }, () => ' before []'));
  },
  2 * BUDGET_MS,
);
