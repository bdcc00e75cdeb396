/** The check of a store on Windows, where a crash is an exit code. The child process and the platform are simulated. */
import { jest } from '@jest/globals';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { useSimulatedPlatform } from '../../test/support/simulated-platform.ts';
import { StorageFailedError } from '../errors.ts';
import { openDatabase } from './lmdb-environment.ts';

let childExitCode = 0;

jest.unstable_mockModule('node:child_process', () => ({
  execFile: (_program: string, _args: unknown, _options: unknown, done: (...result: unknown[]) => void) =>
    done({ code: childExitCode, signal: null }, 'opened', ''),
}));
const { checkStore, listSetAsideFiles } = await import('./store-check.ts');

const simulatePlatform = useSimulatedPlatform();
let directory: string;

beforeEach(async () => {
  directory = newDirectory();
  await openDatabase(directory).close();
  simulatePlatform('win32');
});

it.each([
  ['access violation', 0xc000_0005],
  ['in-page error', 0xc000_0006],
  ['division by zero', 0xc000_0094],
  ['abort', 0xc000_0409],
  ['abort', 3],
])('sets a store aside that ends LMDB with %s (%d)', async (crash, exitCode) => {
  childExitCode = exitCode;
  const [fault] = await checkStore(directory, { maySetAside: true, isStoreExpected: true });
  expect(fault).toBe(`LMDB cannot read the file (${crash})`);
  expect(listSetAsideFiles(directory)).toHaveLength(1);
});

it.each([
  ['a kill', 1],
  ['Ctrl-C', 0xc000_013a],
  ['a lack of memory', 0xc000_0017],
])('leaves the store alone if %s ends the check', async (_cause, exitCode) => {
  childExitCode = exitCode;
  await expect(checkStore(directory, { maySetAside: true, isStoreExpected: true })).rejects.toThrow(
    StorageFailedError,
  );
  expect(listSetAsideFiles(directory)).toEqual([]);
});
