/** Commands that could not do their work must say so in their exit code. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { useClosables } from '../../test/support/closables.ts';
import { AFTER_OUTPUT_CLOSES, closeOutput } from './support/closed-output.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { startedNode, type NodeProcess } from '../../test/support/node-process.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';
import { EXIT_CODE } from '../errors.ts';

const BUDGET_MS = 60_000;
const nodes = useClosables<NodeProcess>();

it(
  'a closed pipe fails a backup, but not a list',
  async () => {
    const { url } = await startedNode(nodes, {});
    await talk(keyUrl(url, 'k'), 'PUT', { value: 1 });
    expect(await exitCodeOf('backup', '-', '--at', url)).toBe(EXIT_CODE.store);
    expect(await exitCodeOf('list', '--at', url)).toBe(EXIT_CODE.ok);
  },
  BUDGET_MS,
);

it(
  'a wrong path in --at does not mean that a key has no value',
  async () => {
    const { url } = await startedNode(nodes, {});
    for (const verb of ['get', 'del']) {
      expect(await exitCodeOf(verb, 'k', '--at', `${url}/api`)).toBe(EXIT_CODE.refused);
      expect(await exitCodeOf(verb, 'k', '--at', url)).toBe(EXIT_CODE.negativeResult);
    }
  },
  BUDGET_MS,
);

/** Runs a command whose standard output has no reader. */
async function exitCodeOf(...words: readonly string[]): Promise<number | null> {
  const child = spawn(process.execPath, [resolve('node/main.ts'), ...words], {
    cwd: newDirectory(),
    env: AFTER_OUTPUT_CLOSES,
  });
  closeOutput(child);
  await once(child, 'exit');
  return child.exitCode;
}
