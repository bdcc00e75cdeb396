/** The commands of `aethel` with a real node: values come back byte for byte, and exit codes tell what went wrong. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { poll } from '../../chaos/core/util/poll.ts';
import { CLUSTER_KEY } from '../../test/support/cluster-keys.ts';
import {
  freePort,
  startedNode,
  type NodeProcess,
  type StartedNode,
} from '../../test/support/node-process.ts';
import { needs, POSIX_SHELL, SIGNALS } from '../../chaos/test/support/requirements.ts';

const MAIN = process.env['BUILT_NODE'] ?? '';
const TOKEN = 'a3f09c1d7e5b4486';
const nodes: NodeProcess[] = [];
let started: StartedNode;
let url = '';
let directory = '';

beforeAll(async () => {
  started = await startedNode(nodes, { AETHEL_API_TOKEN: TOKEN });
  url = started.url;
  directory = started.node.directory;
});

afterAll(async () => {
  for (const node of nodes) await node.close();
});

it.each<[name: string, form: string, bytes: Buffer]>([
  ['text with everything', 'text', Buffer.from('\ufeff"a\\u0041"\n\t\u0000\u2028 ação \u{1f600}\n')],
  ['JSON that parsing would change', 'json', Buffer.from('{"b":-0,"a":[1e+300,"\\u0000"],"__proto__":{}}')],
  ['bytes that are no text', 'base64', Buffer.from([0, 255, 254, 128, 10, 13, 0])],
  ['40,000 bytes', 'base64', Buffer.alloc(40_000, Buffer.from([7, 200, 13]))],
])(
  'returns %s exactly',
  (_, form, bytes) => {
    const key = `a key/with?odd#parts%2F"${form}"\n`;
    expect(aethel(['put', key, '--file', '-', '--as', form], { input: bytes })).toMatchObject({ status: 0 });
    expect(aethel(['get', key, '--as', form])).toMatchObject({ status: 0, stdout: bytes });
  },
  120_000,
);

it('lists keys on one line each, and deletes them', () => {
  expect(aethel(['put', 'list/\u001b[2J', 'x\ty'])).toMatchObject({ status: 0 });
  const lines = textOf(['list', '--after', 'list', '--limit', '1']);
  expect(lines).toBe('"list/\\u001b[2J"\t"x\\ty"\n');
  expect(JSON.parse(textOf(['list', '--after', 'list', '--json']))).toMatchObject({ value: 'x\ty' });
  expect(aethel(['del', 'list/\u001b[2J']).status).toBe(0);
  expect(textOf(['list', '--after', 'list', '--keys'])).toBe('');
}, 120_000);

it('writes a value that expires after the time that it is given', () => {
  expect(aethel(['put', 'brief', 'x', '--ttl', '2h']).status).toBe(0);
  const entry = JSON.parse(textOf(['get', 'brief', '--json'])) as { timestamp: number; expires_at: number };
  expect(Math.round((entry.expires_at - entry.timestamp) / 60_000)).toBe(120);
  expect(textOf(['get', 'brief', '--as', 'json'])).toBe('"x"');
  expect(aethel(['put', 'brief', 'x', '--ttl', '2']).status).toBe(2);
}, 120_000);

needs(SIGNALS).it(
  'watches keys, also over a restart of the node, until it is told to stop',
  async () => {
    aethel(['put', 'seen/before', '1']);
    const env = { AETHEL_API_TOKEN: TOKEN };
    const watch = spawn(process.execPath, [MAIN, 'watch', '--prefix', 'seen/', '--all', '--at', url], {
      env,
    });
    let text = '';
    watch.stdout.on('data', (chunk: Buffer) => {
      text += chunk.toString();
    });
    const reads = (expected: string): Promise<true | null> =>
      poll(async () => (text === expected ? true : null), { everyMs: 20, budgetMs: 60_000 });
    const before = 'snapshot\nput\tseen/before\t"1"\n';
    expect(await reads(before)).toBe(true);
    aethel(['put', 'unseen', '1']);
    aethel(['put', 'seen/later', '{"a":-0}', '--as', 'json']);
    aethel(['del', 'seen/before']);
    aethel(['put', 'seen/brief', '1', '--ttl', '2s']);
    const later = 'put\tseen/later\t{"a":-0}\n';
    const changes = `${later}delete\tseen/before\nput\tseen/brief\t"1"\ndelete\tseen/brief\texpired\n`;
    expect(await reads(before + changes)).toBe(true);
    await started.node.halt();
    started.node.start(started.env);
    expect(await reads(`${before}${changes}snapshot\n${later}`)).toBe(true);
    watch.kill('SIGINT');
    await once(watch, 'exit');
  },
  200_000,
);

it('says why the node refuses a watch', () => {
  const { status, stderr } = aethel(['watch', '--prefix', 'x'.repeat(600)]);
  expect([status, String(stderr)]).toEqual([6, expect.stringMatching(/refused \(400\): .*prefix/)]);
});

it('shows what a node says about itself', () => {
  expect(textOf(['status'])).toMatch(/^peer id +12D3KooW\w+$/m);
  expect(JSON.parse(textOf(['status', '--json']))).toMatchObject({ success: true, sync_mode: 'NONE' });
  expect(textOf(['members'])).toMatch(/^12D3KooW\w+ +\(this node\)/m);
  expect(textOf(['health'])).toBe('ready\n');
  const { findings } = JSON.parse(aethel(['doctor', '--json']).stdout.toString()) as {
    readonly findings: readonly { readonly about: string; readonly isFine: boolean }[];
  };
  const fine = findings.filter(({ isFine }) => isFine).map(({ about }) => about);
  expect(fine).toEqual(expect.arrayContaining(['settings', 'node', 'members', 'clocks', 'versions']));
}, 120_000);

it('tells by its exit code why a command did not do its work', async () => {
  expect(aethel(['get', 'nothing'])).toMatchObject({ status: 7, stdout: Buffer.from('') });
  expect(aethel(['put', 'x', 'y'], { token: 'another-b7c2e9d4' })).toMatchObject({ status: 6 });
  expect(aethel(['health', '--at', `http://127.0.0.1:${await freePort()}`])).toMatchObject({ status: 5 });
  expect(aethel(['put', 'x', '--file', 'gone'])).toMatchObject({ status: 3 });
  expect(aethel(['put', 'x'])).toMatchObject({ status: 2 });
}, 120_000);

it('asks the node that the settings describe, with the token of a file', () => {
  const file = join(directory, 'token');
  writeFileSync(file, `${TOKEN}\n`, { mode: 0o600 });
  const env = { AETHEL_HTTP_PORT: new URL(url).port, AETHEL_API_TOKEN_FILE: file };
  expect(spawnSync(process.execPath, [MAIN, 'put', 'here', 'x'], { env, cwd: directory }).status).toBe(0);
}, 120_000);

it('shows the token that commands here use, and none where there is none', () => {
  const show = (env: NodeJS.ProcessEnv) =>
    spawnSync(process.execPath, [MAIN, 'token', 'show'], { env, cwd: directory, encoding: 'utf8' });
  expect(show({ AETHEL_API_TOKEN: TOKEN })).toMatchObject({ status: 0, stdout: `${TOKEN}\n` });
  expect(show({})).toMatchObject({ status: 2, stdout: '' });
}, 120_000);

needs(POSIX_SHELL).it(
  'completes commands and options in bash',
  () => {
    const script = textOf(['completion', 'bash']);
    const complete = (...words: readonly string[]): readonly string[] => {
      const asked = `COMP_WORDS=(${words.map((word) => `'${word}'`).join(' ')}); COMP_CWORD=${words.length - 1}`;
      const shell = `${script}\n${asked}\n_aethel\nprintf '%s ' "\${COMPREPLY[@]}"`;
      return spawnSync('bash', ['-c', shell], { encoding: 'utf8' }).stdout.trim().split(' ');
    };
    expect(complete('aethel', 'st')).toEqual(['start', 'status']);
    expect(complete('aethel', 'key', '')).toEqual(['list', 'add', 'use', 'remove']);
    expect(complete('aethel', 'get', 'some-key', '--a')).toEqual(['--as', '--at']);
  },
  120_000,
);

function textOf(args: readonly string[]): string {
  const { status, stdout, stderr } = aethel(args);
  if (status !== 0) throw new Error(`aethel ${args.join(' ')} ended with ${status}: ${stderr.toString()}`);
  return stdout.toString();
}

function aethel(
  args: readonly string[],
  { input = '', token = TOKEN }: { readonly input?: Buffer | string; readonly token?: string } = {},
): { readonly status: number | null; readonly stdout: Buffer; readonly stderr: Buffer } {
  const env = { AETHEL_API_TOKEN: token, AETHEL_CLUSTER_KEY: CLUSTER_KEY, PATH: process.env['PATH'] };
  const at = args.includes('--at') || args[0] === 'completion' ? [] : ['--at', url];
  return spawnSync(process.execPath, [MAIN, ...args, ...at], { input, env, cwd: directory });
}
