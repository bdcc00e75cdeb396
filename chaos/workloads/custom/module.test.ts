/** The instances of a user's module. Jest has its own module loader, so these tests use a child process. */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { newDirectory } from '../../test/support/directory.ts';

const EXPORTS = `{
  setup: () => count(),
  workloads: { counter: { calls: { count: () => count() } } },
  adapter: { read: async () => count(), write: async () => true },
}`;
const COUNTER = 'let calls = 0; const count = () => (calls += 1);';

/** Calls the set-up, the workload and the adapter for three projects at once, and prints the results. */
const PROGRAM = `
  import { importUserModule } from '${new URL('./module.ts', import.meta.url).href}';
  const { extensions } = await importUserModule(process.argv[1]);
  const secondReading = await importUserModule(process.argv[1]);
  const call = async (cluster, ...path) => (await extensions.createInvoker(cluster)({ path, context: {} })).value;
  const useProject = async (cluster) => [
    await call(cluster, 'setup'),
    await call(cluster, 'workloads', 'counter', 'calls', 'count'),
    await secondReading.createAdapter(cluster).read(),
  ];
  console.log(JSON.stringify(await Promise.all([{}, {}, {}].map(useProject))));
`;

it.each([
  ['an ES module', { 'lab.mjs': `${COUNTER} export default ${EXPORTS};` }],
  ['a CommonJS module', { 'lab.cjs': `${COUNTER} module.exports = ${EXPORTS};` }],
  [
    'a file that a TypeScript module imports',
    {
      'lab.mts': `import { count } from './counter.mts'; export default ${EXPORTS};`,
      'counter.mts': `${COUNTER} export { count };`,
    },
  ],
  [
    'a file that a CommonJS module requires',
    {
      'lab.cjs': `const count = require('./counter.cjs'); module.exports = ${EXPORTS};`,
      'counter.cjs': `${COUNTER} module.exports = count;`,
    },
  ],
  [
    'a CommonJS file that an ES module imports',
    {
      'lab.mjs': `import count from './counter.cjs'; export default ${EXPORTS};`,
      'counter.cjs': `${COUNTER} module.exports = count;`,
    },
  ],
])('gives each project its own variables of %s', async (_kind, files) => {
  const directory = newDirectory();
  for (const [name, text] of Object.entries(files)) writeFileSync(path.join(directory, name), text);
  const moduleFile = path.join(directory, Object.keys(files)[0] ?? '');

  const { stdout } = await promisify(execFile)(process.execPath, [
    '--input-type=module',
    '-e',
    PROGRAM,
    moduleFile,
  ]);
  const counts = [1, 2, 3];
  expect(JSON.parse(stdout)).toEqual([counts, counts, counts]);
});
