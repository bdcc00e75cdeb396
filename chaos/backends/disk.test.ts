import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { newDirectory } from '../test/support/directory.ts';
import { Disk } from './disk.ts';
import { needs, POSIX_SHELL } from '../test/support/requirements.ts';

needs(POSIX_SHELL).it.each(['fill', 'writeUnflushed', 'losePower'] as const)(
  'refuses to %s when its mount is gone',
  async (action) => {
    const directory = newDirectory();
    let isFormatted = false;
    const disk = await Disk.mount(async (script, ...args) => {
      // Should the check be missing, the limit on file sizes protects this machine's disk.
      return isFormatted
        ? String(execFileSync('bash', ['-ec', `ulimit -f 1; ${script}`, 'test', ...args], { stdio: 'pipe' }))
        : '';
    }, directory);
    isFormatted = true;
    await expect(disk[action]()).rejects.toThrow(`no disk is mounted at ${directory}`);
    expect(readdirSync(directory)).toEqual([]);
  },
);

it('runs one script at a time', async () => {
  const events: string[] = [];
  const disk = await Disk.mount(async () => {
    events.push('begin');
    await setImmediate();
    return String(events.push('end'));
  }, 'disk');
  await Promise.all([disk.losePower(), disk.fill()]);
  expect(events.join()).toBe('begin,end,begin,end,begin,end');
});
