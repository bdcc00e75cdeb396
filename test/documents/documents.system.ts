/** The commands of the README and the tutorials work on a new machine. `-t first-fault` selects one page. */
import { globSync, readFileSync } from 'node:fs';
import { openNewMachine } from '../support/new-machine.ts';
import { COMMAND_MS_MAX } from '../support/terminal.ts';
import { follow, stepsOf } from './steps.ts';

it.each(['README.md', ...globSync('docs/tutorials/*.md')])(
  'a reader can follow %s',
  async (page) => {
    const steps = stepsOf(readFileSync(page, 'utf8'));
    expect(steps).not.toEqual([]);
    const terminal = openNewMachine('installed');
    try {
      for (const step of steps) {
        process.stderr.write(`${page}: ${step.script.split('\n')[0]}\n`);
        await follow(step, terminal);
      }
      expect(await terminal.run('docker ps --quiet')).toBe('');
    } finally {
      await terminal.close();
    }
  },
  2 * COMMAND_MS_MAX,
);
