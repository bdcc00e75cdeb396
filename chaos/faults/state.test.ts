import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { newDirectory } from '../test/support/directory.ts';
import { changeFiles } from '../backends/state.ts';
import { NodeStartError } from '../core/cluster.ts';
import type { Cluster, StateChange } from '../core/cluster.ts';
import { createInjector } from '../core/fault-kind.ts';
import type { FaultSpec } from '../core/fault-spec.ts';
import type { Fault } from '../core/fault.ts';
import { BUILT_IN_FAULTS } from './index.ts';
import { needs, POSIX_SHELL } from '../test/support/requirements.ts';

let file = '';

beforeEach(() => {
  file = path.join(newDirectory(), 'store', 'data');
  mkdirSync(path.dirname(file));
  writeFileSync(file, 'old');
});

needs(POSIX_SHELL).it('restores the state that the backup saw', async () => {
  expect(await isProven('backup')).toBe(true);
  writeFileSync(file, 'new');
  writeFileSync(`${file}.later`, 'new');
  expect(await isProven('restore')).toBe(true);
  expect(readFileSync(file, 'utf8')).toBe('old');
  expect(() => readFileSync(`${file}.later`)).toThrow('ENOENT');
});

needs(POSIX_SHELL).it('does not prove a restore without a backup, or one that loses nothing', async () => {
  expect(await isProven('restore')).toBe(false);
  expect(readFileSync(file, 'utf8')).toBe('old');
  await isProven('backup');
  expect(await isProven('restore')).toBe(false);
});

needs(POSIX_SHELL).it('proves a wipe only if there was state', async () => {
  expect(await isProven('wipe')).toBe(true);
  expect(() => readFileSync(file)).toThrow('ENOENT');
  expect(await isProven('wipe')).toBe(false);
});

needs(POSIX_SHELL).it.each(['torn', 'flipped'] as const)(
  'gives a %s file back only to a node that refuses it',
  async (how) => {
    const spec = { kind: 'corrupt', nodes: ['a'], how, seed: 1 } as const;
    const picky = faultOf(spec, () => {
      if (readFileSync(file, 'utf8') !== 'old') throw new NodeStartError('a', 'damaged', '');
    });
    await picky.inject();
    expect(await picky.collectEvidence()).toMatchObject({ ok: true });
    expect(await picky.heal()).toMatchObject({
      checks: [{ claim: 'a is running again' }, { claim: expect.stringContaining('refused to start') }],
    });
    const careless = faultOf(spec);
    await careless.inject();
    expect(await careless.heal()).toMatchObject({ checks: [{ claim: 'a is running again' }] });
    expect(readFileSync(file, 'utf8')).not.toBe('old');
  },
);

needs(POSIX_SHELL).it('shows no mail address in the name of the damaged file', async () => {
  writeFileSync(path.join(path.dirname(file), 'ana@example.com'), 'the largest file');
  const fault = faultOf({ kind: 'corrupt', nodes: ['a'], how: 'torn', seed: 1 });
  await fault.inject();

  expect(JSON.stringify(await fault.collectEvidence())).toContain('./store/* was truncated');
});

async function isProven(kind: 'wipe' | 'backup' | 'restore'): Promise<boolean> {
  const fault = faultOf({ kind, nodes: ['a'] });
  await fault.inject();
  return (await fault.collectEvidence()).ok;
}

/** @param start what the node does when it is started again */
function faultOf(spec: FaultSpec, start = (): void => undefined): Fault {
  const cwd = path.dirname(path.dirname(file));
  const runInStateDirectory = async (script: string) =>
    String(execFileSync('bash', ['-ec', script], { cwd })).trim();
  let state = 'running';
  const become = (next: string) => async () => {
    state = next;
  };
  const node = {
    name: 'a',
    freezeMethods: ['sigstop'],
    runInStateDirectory,
    changeState: (change: StateChange) => changeFiles({ runInStateDirectory }, change),
    readStatus: async () => ({ state }),
    kill: become('stopped'),
    freeze: become('frozen'),
    start: async () => {
      start();
      state = 'running';
      return { launchedAt: 0 };
    },
  };
  return createInjector(BUILT_IN_FAULTS, { nodes: [node] } as unknown as Cluster).createFault(spec);
}
