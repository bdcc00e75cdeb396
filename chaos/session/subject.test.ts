import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { newDirectory } from '../test/support/directory.ts';
import type { UserFunctions } from '../workloads/custom/module.ts';
import { createSubject } from './subject.ts';

const OPTIONS = { signal: new AbortController().signal, reportProgress: () => undefined };
const NO_FUNCTIONS: UserFunctions = {
  source: 'the test',
  outline: { workloads: {}, checks: {}, faults: {} },
  createInvoker: () => () => Promise.reject(new Error('the test has no functions')),
};

function writeProcessPlugin(): string {
  const file = path.join(newDirectory(), 'plugin.mjs');
  const lists = `backends: ['processes'], properties: [], gate: [], workloads: [], faults: []`;
  const methods = 'createLayout() {}, parse() {}, open() {}, describeEnvironment() {}';
  writeFileSync(file, `export default { name: 'counter', ${lists}, ${methods} };`);
  return file;
}

it('refuses a backend that the plug-in does not offer, and names the one that it does', async () => {
  const subject = { target: writeProcessPlugin() };

  await expect(createSubject({ subject }, NO_FUNCTIONS, OPTIONS)).rejects.toThrow(
    'counter does not run on containers; choose processes with on()',
  );
  await expect(
    createSubject({ subject, backend: 'processes' }, NO_FUNCTIONS, OPTIONS),
  ).resolves.toMatchObject({
    target: { name: 'counter' },
  });
});

it('names a module that does not exist', async () => {
  const subject = { target: 'missing.mjs' };

  await expect(createSubject({ subject }, NO_FUNCTIONS, OPTIONS)).rejects.toThrow(
    'missing.mjs: there is no such module',
  );
});
