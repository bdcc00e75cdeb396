import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { lockFile, tryLock } from './file-lock.ts';
import { runTokenCommand } from '../cli/token-command.ts';
import { needs, OPEN_FILE_REMOVAL, SYMBOLIC_LINKS } from '../../chaos/test/support/requirements.ts';

let directory: string;
let file: string;
const children: ChildProcess[] = [];

beforeEach(() => {
  directory = newDirectory();
  file = join(directory, 'file');
});
afterEach(() => children.splice(0).forEach((child) => child.kill('SIGKILL')));

needs(SYMBOLIC_LINKS).it('admits one holder, also through a link, and leaves no file', () => {
  writeFileSync(file, '');
  symlinkSync(file, join(directory, 'link'));
  const release = lockFile(file, 0);
  expect(() => lockFile(join(directory, 'link'), 20)).toThrow('another command');
  release();
  lockFile(file, 0)();
  expect(readdirSync(directory).toSorted()).toEqual(['file', 'link']);
});

needs(OPEN_FILE_REMOVAL).it(
  'leaves the lock of another holder alone, after its own file was replaced',
  () => {
    const unlock = tryLock(file);
    rmSync(file);
    const unlockOther = tryLock(file);
    unlock?.();
    expect(tryLock(file)).toBeNull();
    unlockOther?.();
  },
);

it('is free when its holder was killed', async () => {
  const child = await ready('file-lock.ts', 'lockFile', 'lockFile(file, 0);', '');
  expect(() => lockFile(file, 0)).toThrow('another command');
  child.kill('SIGKILL');
  await once(child, 'exit');
  lockFile(file, 0)();
  expect(readdirSync(directory)).toEqual([]);
}, 30_000);

it('lets token commands run at once without losing a change', async () => {
  const numbers = Array.from({ length: 15 }, (_, n) => n);
  for (const n of numbers) runTokenCommand(['add', `old${n}`, 'read'], file);
  const both = await Promise.all(
    ["['revoke', 'old' + n]", "['add', 'new' + n, 'read']"].map(async (words) =>
      ready(
        '../cli/token-command.ts',
        'runTokenCommand',
        '',
        `for (const n of [${numbers.join()}]) runTokenCommand(${words}, file);`,
      ),
    ),
  );
  for (const child of both) child.stdin?.end();
  expect(await Promise.all(both.map(async (child) => (await once(child, 'exit'))[0]))).toEqual([0, 0]);
  expect(runTokenCommand(['list'], file).match(/^\w+/gm)).toEqual(numbers.map((n) => `new${n}`));
}, 30_000);

/** Starts a process that has run `first`, and runs `later` when its input ends. */
async function ready(module: string, name: string, first: string, later: string): Promise<ChildProcess> {
  const code = `
    import { ${name} } from '${new URL(module, import.meta.url).href}';
    const file = process.argv[1];
    ${first}
    process.stdin.resume().on('end', () => { ${later} });
    console.log('ready');`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', code, file], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  children.push(child);
  await once(child.stdout, 'data');
  return child;
}
