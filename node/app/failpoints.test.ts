import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { ConfigError } from '../errors.ts';
import { FAILPOINT_LOG_MESSAGES, FAILPOINTS_FILE } from '../protocol/failpoints.ts';
import { armFailpoints } from './failpoints.ts';

it('performs one action each time that the armed point is reached, and logs it first', async () => {
  const { reach, happened } = start(stateWith('after-flush sleep:0 crash:0\n'));
  await reach('before-flush');
  for (let times = 0; times < 3; times += 1) await reach('after-flush');
  expect(happened).toEqual([
    FAILPOINT_LOG_MESSAGES.enabled,
    FAILPOINT_LOG_MESSAGES.triggered,
    FAILPOINT_LOG_MESSAGES.triggered,
    'killed',
  ]);
});

it('arms one line at each start, and nothing after the last', async () => {
  const directory = stateWith('before-purge crash:0\nafter-purge crash:0\n');
  const crashed = [];
  for (const point of ['before-purge', 'after-purge', 'after-purge'] as const) {
    const { reach, happened } = start(directory);
    await reach(point);
    crashed.push(happened.includes('killed'));
  }
  expect(crashed).toEqual([true, true, false]);
  expect(existsSync(join(directory, FAILPOINTS_FILE))).toBe(false);
});

it('ignores a file that is written after the start', async () => {
  const directory = newDirectory();
  const { reach, happened } = start(directory);
  writeFileSync(join(directory, FAILPOINTS_FILE), 'before-flush crash:0');
  await reach('before-flush');
  expect(happened).toEqual([FAILPOINT_LOG_MESSAGES.enabled]);
});

it.each(['nowhere crash:0', 'before-flush', 'before-flush crash', 'before-flush panic:1'])(
  'refuses the line %j',
  (line) => expect(() => start(stateWith(line))).toThrow(ConfigError),
);

function stateWith(lines: string): string {
  const directory = newDirectory();
  writeFileSync(join(directory, FAILPOINTS_FILE), lines);
  return directory;
}

function start(directory: string) {
  const happened: string[] = [];
  const note = (what: string): void => {
    happened.push(what);
  };
  return { happened, reach: armFailpoints(directory, { warn: note }, () => note('killed')) };
}
