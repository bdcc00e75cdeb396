/** A store or backup of another version is refused untouched, and the way that the refusal names carries data over. */
import { spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { EXIT_CODE } from '../errors.ts';
import { FORMAT_KEY, openDatabase } from '../storage/lmdb-environment.ts';
import { useClosables } from '../../test/support/closables.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { environment, freePort, NodeProcess, startedNode } from '../../test/support/node-process.ts';
import { BYTE_RANGE_LOCKS } from './support/byte-range-locks.ts';
import { needs } from '../../chaos/test/support/requirements.ts';

const BUDGET_MS = 60_000;
const WAY = /aethel list --json.*aethel import/;
const nodes = useClosables<NodeProcess>();

needs(BYTE_RANGE_LOCKS).it.each([
  ['its state directory', 'AETHEL_STATE_DIR', '.'],
  ['the slot that it would take', 'AETHEL_STATE_SLOTS', 'slot-0'],
  ['a slot other than the first', 'AETHEL_STATE_SLOTS', 'slot-1'],
])(
  'a node changes nothing and does not start if an old store is in %s',
  async (_where, setting, place) => {
    const volume = newDirectory();
    await (await startedNode(nodes, { AETHEL_STATE_DIR: join(volume, place) })).node.halt();
    const db = openDatabase(join(volume, place, 'store'));
    await db.put(FORMAT_KEY, Buffer.from('aethel-store/9'));
    await db.close();
    // With this file, a node may replace whatever it finds damaged or missing.
    writeFileSync(join(volume, place, 'accept-loss'), '');
    const before = filesIn(volume);
    const node = new NodeProcess();
    nodes.push(node);
    node.start(environment(await freePort(), { [setting]: volume }));
    expect(await node.ended(BUDGET_MS / 3)).toBe(EXIT_CODE.store);
    expect(filesIn(volume)).toEqual(before);
    expect(node.output).toMatch(/aethel-store\/9.*aethel-store\/10/);
    expect(node.output).toMatch(WAY);
  },
  BUDGET_MS,
);

it.each([
  ['verify', EXIT_CODE.negativeResult],
  ['restore', EXIT_CODE.store],
])(
  '%s names the format of an old backup, and does not call it damaged',
  (command, code) => {
    const directory = newDirectory();
    writeFileSync(join(directory, 'backup'), 'aethel/backup/v1\n\u0002\0\0\0\u0001\0');
    const before = filesIn(directory);
    const { status, text } = aethel([command, 'backup'], '', directory);
    expect([status, filesIn(directory)]).toEqual([code, before]);
    expect(text).toMatch(/backup\/v1.*backup\/v2/);
    expect(text).toMatch(WAY);
    expect(text).not.toContain('damaged');
  },
  BUDGET_MS,
);

it(
  'import carries over what list prints: keys, exact values and expiry times',
  async () => {
    const from = await startedNode(nodes);
    const to = await startedNode(nodes);
    const entries = [
      String.raw`"key":"a/../%2F \"\n\u0000${'\u2028'}😀","value":"\\ ${'\u2029'} \ud800"`,
      '"key":"big","value":[9007199254740991,1e+300,-0,{"b":1,"__proto__":{}}]',
      `"key":"long","value":"${'é'.repeat(32_767)}","expires_at":${Date.now() + 3_600_000}`,
      '"key":"null","value":null',
      ...Array.from({ length: 1_200 }, (_, n) => `"key":"z${1_000 + n}","value":${n}`),
    ];
    const lines = [...entries, ' "key": "over", "value": 1, "expires_at": 1 ']
      .map((entry) => `{${entry}}`)
      .join('\r\n');
    expect(aethel(['import', '-', '--at', from.url], lines)).toEqual({
      status: 0,
      text: '1204 keys written, 1 expired\n',
    });
    const listed = aethel(['list', '--json', '--at', from.url]).text;
    expect(aethel(['import', '-', '--at', to.url], listed).status).toBe(0);
    const arrived = aethel(['list', '--json', '--at', to.url]).text.trim().split('\n');
    const ofWrite = /,"(version|author|timestamp|conflict|siblings)":[^,}]+/g;
    expect(arrived.map((line) => line.replaceAll(ofWrite, ''))).toEqual(entries.map((entry) => `{${entry}}`));
  },
  BUDGET_MS,
);

it(
  'import writes nothing from a file with a bad line, and names keys that the node refuses',
  async () => {
    const { url } = await startedNode(nodes);
    const good = Array.from({ length: 600 }, (_, n) => `{"key":"k${n}","value":1}\n`).join('');
    for (const bad of ['{"key":"cut","val', '{"key":"alone"}', '{"key":"\xff","value":1}'])
      expect(aethel(['import', '-', '--at', url], Buffer.from(good + bad, 'latin1'))).toEqual({
        status: EXIT_CODE.store,
        text: expect.stringContaining('line 601'),
      });
    expect(aethel(['list', '--at', url]).text).toBe('');
    expect(aethel(['import', '-', '--at', url], '{"key":"..","value":1}')).toEqual({
      status: EXIT_CODE.refused,
      text: expect.stringContaining('for example ..'),
    });
  },
  BUDGET_MS,
);

function aethel(args: readonly string[], input: string | Buffer = '', cwd = newDirectory()) {
  const words = [process.env['BUILT_NODE'] ?? '', ...args];
  const { status, stdout, stderr } = spawnSync(process.execPath, words, {
    input,
    cwd,
    env: {},
    encoding: 'utf8',
  });
  return { status, text: stdout + stderr };
}

/** Every name below a directory except locks, with the hashes of the files. */
function filesIn(directory: string): readonly string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter(({ name }) => !name.includes('lock'))
    .map((entry) => {
      const path = join(entry.parentPath, entry.name);
      return entry.isFile() ? `${path} ${hash('sha256', readFileSync(path))}` : path;
    });
}
