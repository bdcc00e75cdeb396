/** The commands on Windows, as far as Wine can show them. */
import { globSync } from 'node:fs';
import { ROOT } from '../support/new-machine.ts';
import { checkProgram, LINUX, needs, ROOT_USER } from '../../chaos/test/support/requirements.ts';
import { WindowsMachine } from './windows-machine.ts';

const X64 = { description: 'an x86-64 processor', isMet: process.arch === 'x64' };
const SET_UP_MS = 1_800_000;

/** Unit tests of the code that differs on Windows. Wine is too slow for all tests. */
const WINDOWS_TESTS = [
  'chaos/compose/shell-command.test.ts',
  'gate/cluster/processes/platforms.test.ts',
  'node/cli/key-rotation.test.ts',
  'node/cli/token-command.test.ts',
  'scripts/launch.test.ts',
];

needs(LINUX, X64, ROOT_USER, checkProgram('debootstrap')).describe('on Windows', () => {
  let windows: WindowsMachine;

  beforeAll(async () => {
    windows = await WindowsMachine.create();
  }, SET_UP_MS);

  it('the launcher starts two nodes that meet', async () => {
    const result = await windows.run('launch_lattice_v2.bat --once');
    expect(result).toEqual({
      exitCode: 0,
      output: expect.stringContaining('The check passed: both nodes use P2P, and have equal roots'),
    });
  });

  it('jest finds the same tests as on Linux', async () => {
    const { output } = await windows.run('npm test "--" --listTests');
    const found = output.replaceAll('\\', '/').match(/(?<=aethel lattice\/).*\.test\.ts/g) ?? [];

    const allTests = globSync('{node,client,ledger,sim,chaos,gate,demo,bench,scripts,test}/**/*.test.ts', {
      cwd: ROOT,
    });
    expect(found.toSorted()).toEqual(allTests.filter((file) => !file.endsWith('.slow.test.ts')).toSorted());
  });

  it('the lab lists its scenarios', async () => {
    const result = await windows.run('npm run chaos "--" list');
    expect(result).toEqual({ exitCode: 0, output: expect.stringContaining('p2p-cut') });
  });

  it('a cluster key can be changed, although its file is read-only', async () => {
    const aethel = 'node scripts/bin/aethel.mjs';
    expect(await windows.run(`${aethel} keygen --out cluster.key`)).toMatchObject({ exitCode: 0 });
    const result = await windows.run(`${aethel} key add --file cluster.key`);
    expect(result).toEqual({ exitCode: 0, output: expect.stringContaining('accepted') });
  });

  it('the tests of the code for Windows pass, or are skipped with a reason', async () => {
    const result = await windows.run(`npm test "--" --runInBand ${WINDOWS_TESTS.join(' ')}`);
    expect(result).toEqual({
      exitCode: 0,
      output: expect.stringContaining('Skipped for lack of POSIX signals'),
    });
  });
});
