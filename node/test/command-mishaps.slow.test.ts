/** Commands that are interrupted, or get pipes and wrong settings. None of them needs a real node. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { EXIT_CODE } from '../errors.ts';
import { testBackup } from './support/backup.ts';
import { AFTER_OUTPUT_CLOSES, closeOutput } from './support/closed-output.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { environment, freePort } from '../../test/support/node-process.ts';
import { BYTE_RANGE_LOCKS } from './support/byte-range-locks.ts';
import { needs, POSIX_SHELL, SIGNALS } from '../../chaos/test/support/requirements.ts';

const MORE_THAN_A_PIPE_HOLDS = ' '.repeat(1_000_000);

needs(SIGNALS).it.each([
  ['backup file', 'SIGINT', EXIT_CODE.interrupted],
  ['put k v', 'SIGTERM', EXIT_CODE.interrupted],
  ['watch', 'SIGINT', EXIT_CODE.ok],
] as const)('`%s` ends on %s with %i', async (line, signal, code) => {
  const silent = createServer((socket) => socket.resume().on('error', () => undefined));
  await once(silent.listen(0, '127.0.0.1'), 'listening');
  const { child, ended } = aethel(`${line} --at http://127.0.0.1:${(silent.address() as AddressInfo).port}`);
  await once(silent, 'connection');
  silent.close();
  child.kill(signal);
  expect(await ended).toMatchObject({ code });
});

it.each([
  ['verify junk', EXIT_CODE.negativeResult],
  ['audit junk', EXIT_CODE.negativeResult],
  ['config check', EXIT_CODE.config],
  ['token add lost read --file tokens', EXIT_CODE.store],
])('`%s` exits with %i if nobody reads its output', async (line, code) => {
  const directory = newDirectory();
  writeFileSync(join(directory, 'junk'), 'junk\n');
  const { child, ended } = aethel(line, AFTER_OUTPUT_CLOSES, directory);
  closeOutput(child);
  expect(await ended).toMatchObject({ code });
});

needs(POSIX_SHELL).it('restores from a named pipe', async () => {
  const directory = newDirectory();
  execFileSync('mkfifo', [join(directory, 'pipe')]);
  const { ended } = aethel('restore pipe', {}, directory);
  await writeFile(join(directory, 'pipe'), testBackup());
  expect(await ended).toEqual({ code: EXIT_CODE.ok, stderr: '' });
});

it('leaves no copy of standard input when a restore is killed', async () => {
  const directory = newDirectory();
  const { child, ended } = aethel('restore -', { AETHEL_STATE_DIR: directory });
  await new Promise((resolve) => child.stdin.write(MORE_THAN_A_PIPE_HOLDS, resolve));
  child.kill('SIGKILL');
  await ended;
  expect(readdirSync(directory)).toEqual([]);
});

needs(BYTE_RANGE_LOCKS).it.each([
  ['AETHEL_STATE_DIR', 'restoring'],
  ['AETHEL_STATE_SLOTS', 'slot-0/restoring'],
])('starts no empty node after an unfinished restore into %s, and can repeat it', async (name, draft) => {
  const directory = newDirectory();
  mkdirSync(join(directory, draft), { recursive: true });
  const env = environment(await freePort(), { [name]: directory });
  const node = aethel('start', env);
  expect(await text(node.child.stdout)).toContain('a restore has not finished');
  expect(await node.ended).toMatchObject({ code: EXIT_CODE.store });
  const again = aethel('restore -', env);
  again.child.stdin.end(testBackup());
  expect(await again.ended).toEqual({ code: EXIT_CODE.ok, stderr: '' });
});

it('verifies standard input without a place for a copy', async () => {
  const { child, ended } = aethel('verify -', { TMPDIR: '/dev/null' });
  child.stdin.end(testBackup());
  expect(await ended).toEqual({ code: EXIT_CODE.ok, stderr: '' });
});

it('waits for a value that comes slowly on standard input', async () => {
  const { child, ended } = aethel('put k --file - --as json');
  await new Promise((resolve) => child.stdin.write(MORE_THAN_A_PIPE_HOLDS, resolve));
  // The pipe runs empty while another command runs.
  await aethel('--help').ended;
  child.stdin.end('?');
  expect((await ended).stderr).toContain("not JSON: Unexpected token '?'");
});

it.each(['--at http://127.0.0.1:1', '--token-file token'])(
  'refuses `restore %s` without --cluster',
  async (option) => {
    const { child, ended } = aethel(`restore - ${option}`);
    child.stdin.end(testBackup());
    expect(await ended).toEqual({
      code: EXIT_CODE.config,
      stderr: expect.stringContaining('only with --cluster'),
    });
  },
);

it.each([
  ['status', 'AETHEL_ENV_FILE', 'missing.env'],
  ['status', 'AETHEL_HTTP_PORT', '80o1'],
  ['status', 'AETHEL_HTTP_PROT', '8001'],
  ['restore -', 'AETHEL_ENV_FILE', 'missing.env'],
  ['restore -', 'AETHEL_STATE_DIRS', 'state'],
])('`%s` does not fall back to a default with %s=%s', async (line, name, value) => {
  const { child, ended } = aethel(line, { [name]: value });
  child.stdin.end(testBackup());
  expect(await ended).toEqual({ code: EXIT_CODE.config, stderr: expect.stringContaining(name) });
});

/** Starts a command in a directory of its own. */
function aethel(line: string, env: NodeJS.ProcessEnv = {}, cwd = newDirectory()) {
  const child = spawn(process.execPath, [process.env['BUILT_NODE'] ?? '', ...line.split(' ')], {
    cwd,
    env,
    timeout: 20_000,
    killSignal: 'SIGKILL',
  });
  // A command that refuses its options may end before the test has written its input.
  child.stdin.on('error', () => undefined);
  const ended = Promise.all([text(child.stderr), once(child, 'exit')]);
  return { child, ended: ended.then(([stderr]) => ({ code: child.exitCode, stderr })) };
}
