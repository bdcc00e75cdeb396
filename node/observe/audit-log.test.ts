import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { newDirectory } from '../../test/support/directory.ts';
import { testIdentity } from '../../test/support/records.ts';
import { AuditLog, checkAuditLog } from './audit-log.ts';

const identity = testIdentity(1);
let file: string;
let ends: string[];
beforeEach(() => {
  file = join(newDirectory(), 'audit.jsonl');
  ends = [];
});

it('is one chain over restarts, and members know where it ends', async () => {
  await noted('p2p', 'http');
  await noted('auto');
  const report = checkAuditLog(file);
  expect(report).toEqual({ lines: 3, problems: [], last: ends.at(-1), signers: [identity.id] });
  expect(readFileSync(file, 'utf8')).toMatch(/"action":"switch","by":"anna","from":"192\.0\.2\.7"/);
});

it.each<[string, (lines: readonly string[]) => readonly string[], readonly string[]]>([
  [
    'a changed line',
    ([a = '', b = '', c = '']) => [a, b.replace('http', 'p2p'), c],
    ['line 2', 'before line 3'],
  ],
  ['a missing line', ([a = '', , c = '']) => [a, c], ['lines are missing before line 2']],
  ['missing first lines', (lines) => lines.slice(1), ['lines are missing before line 1']],
  [
    'lines in another order',
    ([a = '', b = '', c = '']) => [b, a, c],
    ['before line 1', 'before line 2', 'before line 3'],
  ],
  ['a line that was cut off', ([a = '', b = '', c = '']) => [a, b, c.slice(0, 99)], ['line 3 was changed']],
])('finds %s', async (_what, change, problems) => {
  await noted('p2p', 'http', 'auto');
  writeFileSync(file, `${change(readFileSync(file, 'utf8').trimEnd().split('\n')).join('\n')}\n`);
  expect(checkAuditLog(file).problems).toEqual(problems.map((one) => expect.stringContaining(one)));
});

it('may continue the previous file', async () => {
  await noted('p2p', 'http');
  const [first, second] = readFileSync(file, 'utf8').split('\n');
  writeFileSync(`${file}.1`, `${first}\n`);
  writeFileSync(file, `${second}\n`);
  expect(checkAuditLog(file).problems).toEqual([]);
});

it('without its last line, has another end than members remember', async () => {
  await noted('p2p', 'http');
  writeFileSync(file, `${readFileSync(file, 'utf8').split('\n')[0]}\n`);
  const { problems, last } = checkAuditLog(file);
  expect([problems, last === ends[0], last === ends[1]]).toEqual([[], true, false]);
});

async function noted(...modes: readonly string[]): Promise<void> {
  const log = new AuditLog(file, {
    identity: { id: identity.id, sign: (bytes) => identity.sign(bytes) },
    logger: { error: () => undefined },
    ends: (last) => ends.push(last),
  });
  for (const mode of modes) log.note({ action: 'switch', by: 'anna', from: '192.0.2.7', detail: { mode } });
  await log.close();
}
