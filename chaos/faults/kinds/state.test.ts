import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { newDirectory } from '../../../test/support/directory.ts';
import type { ProcessSite } from '../../backends/processes/cluster.ts';
import type { Fault } from '../../kernel/fault.ts';
import { StepFault } from '../means/steps.ts';
import { kindOf } from '../registry.ts';

let file = '';

beforeEach(() => {
  file = path.join(newDirectory(), 'store', 'data');
  mkdirSync(path.dirname(file));
  writeFileSync(file, 'old');
});

it('restores the state that the backup saw', async () => {
  expect(await isProven('backup')).toBe(true);
  writeFileSync(file, 'new');
  writeFileSync(`${file}.later`, 'new');
  expect(await isProven('restore')).toBe(true);
  expect(readFileSync(file, 'utf8')).toBe('old');
  expect(() => readFileSync(`${file}.later`)).toThrow('ENOENT');
});

it('does not prove a restore without a backup, or one that loses nothing', async () => {
  expect(await isProven('restore')).toBe(false);
  expect(readFileSync(file, 'utf8')).toBe('old');
  await isProven('backup');
  expect(await isProven('restore')).toBe(false);
});

it('proves a wipe only if there was state', async () => {
  expect(await isProven('wipe')).toBe(true);
  expect(() => readFileSync(file)).toThrow('ENOENT');
  expect(await isProven('wipe')).toBe(false);
});

async function isProven(kind: 'wipe' | 'backup' | 'restore'): Promise<boolean> {
  const cwd = path.dirname(path.dirname(file));
  const onState = async (script: string) => String(execFileSync('bash', ['-ec', script], { cwd })).trim();
  const site = { nodes: [{ name: 'a', onState }] } as unknown as ProcessSite;
  const way = kindOf({ kind }).backends.processes;
  if ('code' in way) throw new Error('unsupported');
  const fault = way.make({ kind, nodes: ['a'] }, site, noFault);
  await fault.inject();
  return (await fault.evidence()).ok;
}

function noFault(): Fault {
  const [nothing, none] = [async () => undefined, async () => []];
  return new StepFault({
    name: '',
    means: '',
    back: '',
    inject: nothing,
    lift: nothing,
    bites: none,
    healed: none,
  });
}
