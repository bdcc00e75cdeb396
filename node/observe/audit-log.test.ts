import { appendFileSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { testIdentity } from '../../test/support/records.ts';
import { checkAuditLog } from './audit-check.ts';
import { AuditLog } from './audit-log.ts';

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
  expect(report).toMatchObject({
    lineCount: 3,
    problems: [],
    acknowledged: [],
    lastLineHash: ends.at(-1),
    signers: [identity.id],
  });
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
  expect(problemsFound()).toEqual(problems.map((one) => expect.stringContaining(one)));
});

it('closes only after a line that is noted while it closes', async () => {
  const log = new AuditLog(file, {
    identity,
    logger: console,
    publishedHash: null,
    publishLastHash: () => undefined,
  });
  const action = { action: 'reload', by: 'the settings', from: null, detail: {} } as const;
  log.append(action);
  const closed = log.close();
  log.append(action);
  await closed;
  expect(checkAuditLog(file).lineCount).toBe(2);
});

it('may continue the previous file', async () => {
  await noted('p2p', 'http');
  const [first, second] = readFileSync(file, 'utf8').split('\n');
  writeFileSync(`${file}.1`, `${first}\n`);
  writeFileSync(file, `${second}\n`);
  expect(problemsFound()).toEqual([]);
});

it('without its last line, has another end than members remember', async () => {
  await noted('p2p', 'http');
  writeFileSync(file, `${readFileSync(file, 'utf8').split('\n')[0]}\n`);
  const { problems, lastLineHash } = checkAuditLog(file);
  expect([problems, lastLineHash === ends[0], lastLineHash === ends[1]]).toEqual([[], true, false]);
});

describe('after a restart and another action', () => {
  it.each<[string, () => unknown, string]>([
    ['the last line was removed', () => writeFileSync(file, `${linesIn(file)[0]}\n`), 'before line 2'],
    ['the file was removed', () => rmSync(file), 'before line 1'],
    ['a stranger added a line', () => forged(), 'before line 4'],
  ])('still shows that %s', async (_what, change, problem) => {
    await noted('p2p', 'http');
    await change();
    await noted('auto');
    expect(problemsFound()).toEqual([expect.stringContaining(problem)]);
  });

  it('continues after lines whose hashes did not reach the members', async () => {
    await noted('p2p', 'http');
    ends.pop();
    await noted('auto');
    expect(checkAuditLog(file)).toMatchObject({ lineCount: 3, problems: [] });
  });

  it('has the new line apart from one that a power loss cut off', async () => {
    await noted('p2p');
    appendFileSync(file, '{"at":"20');
    await noted('auto');
    expect(checkAuditLog(file)).toMatchObject({
      problems: [{ text: 'line 2 was changed, or is not complete' }],
      lastLineHash: ends.at(-1),
    });
  });

  it('continues the previous file if the node stopped just after renaming it', async () => {
    await noted('p2p');
    renameSync(file, `${file}.1`);
    await noted('auto');
    expect(readFileSync(file, 'utf8')).toContain(`"previous":"${ends[0]}"`);
  });
});

it.each<[string, (lines: readonly string[]) => readonly string[]]>([
  ['its first line', (lines) => lines.slice(1)],
  ['a line in the middle', (lines) => lines.toSpliced(1, 1)],
])('finds that the previous file lacks %s', async (_what, change) => {
  await noted('p2p', 'http', 'auto', 'p2p');
  const lines = linesIn(file);
  writeFileSync(`${file}.1`, `${change(lines.slice(0, 3)).join('\n')}\n`);
  writeFileSync(file, `${lines[3]}\n`);
  expect(problemsFound()).toEqual([expect.stringContaining('the previous file')]);
});

it('is complete after the second rotation, which removes the oldest lines', async () => {
  const large = 'x'.repeat(16_777_216);
  await noted(large, large, 'auto');
  expect(checkAuditLog(file)).toMatchObject({ lineCount: 1, problems: [] });
});

describe('an acknowledged gap', () => {
  /** Leaves lines 1, 2, 4 and 5, and the acknowledgement. */
  beforeEach(async () => {
    await noted('1', '2', '3', '4', '5');
    rewrite((lines) => lines.toSpliced(2, 1));
    await acknowledged();
  });

  it('is still reported after more actions and a rotation, but is no problem', async () => {
    renameSync(file, `${file}.1`);
    await noted('6');
    expect(checkAuditLog(file)).toMatchObject({
      problems: [],
      acknowledged: [expect.stringMatching(/before line 3 of the previous file .* by "anna" .*"new disk"/)],
    });
  });

  it.each<[string, (lines: readonly string[]) => readonly string[], string]>([
    ['the line before it', (lines) => lines.toSpliced(1, 1), 'before line 2'],
    ['the line after it', (lines) => lines.toSpliced(2, 1), 'before line 3'],
    ['an earlier line', (lines) => lines.slice(1), 'before line 1'],
    ['a later line', (lines) => lines.toSpliced(3, 1), 'before line 4'],
    ['the acknowledgement', (lines) => lines.slice(0, -1), 'before line 3'],
  ])('does not cover the removal of %s', (_what, change, problem) => {
    rewrite(change);
    expect(problemsFound()).toEqual([expect.stringContaining(problem)]);
  });

  it('is open again if a stranger signed the acknowledgement', async () => {
    rewrite((lines) => lines.slice(0, -1));
    ends.pop();
    await acknowledged(testIdentity(2));
    ends.pop();
    await noted('6');
    expect(checkAuditLog(file).acknowledged).toEqual([]);
  });

  it('does not cover another text in a line that was cut off', async () => {
    appendFileSync(file, '{"at":"20');
    await acknowledged();
    expect(problemsFound()).toEqual([]);
    rewrite((lines) => lines.with(5, '{"action":"leave","by":"bob"}'));
    expect(problemsFound()).toEqual(['line 6 was changed, or is not complete']);
  });

  it('before the first line does not hide a gap in the previous file', async () => {
    await noted('6', '7');
    const lines = linesIn(file);
    writeFileSync(`${file}.1`, `${lines.slice(0, 5).join('\n')}\n`);
    writeFileSync(file, `${lines[6]}\n`);
    await acknowledged();
    expect(problemsFound()).toEqual([]);
    writeFileSync(`${file}.1`, `${lines.slice(1, 5).join('\n')}\n`);
    expect(problemsFound()).toEqual(['lines are missing before line 1 of the previous file']);
  });
});

it('offers no acknowledgement for a gap behind forged lines', async () => {
  await noted('p2p', 'http');
  rewrite((lines) => lines.slice(0, 1));
  await forged();
  await noted('auto');
  expect(checkAuditLog(file).problems).toEqual([
    { text: expect.stringContaining('another node'), gap: null },
  ]);
});

function problemsFound(): readonly string[] {
  return checkAuditLog(file).problems.map(({ text }) => text);
}

function rewrite(change: (lines: readonly string[]) => readonly string[]): void {
  writeFileSync(file, `${change(linesIn(file)).join('\n')}\n`);
}

/** Acknowledges the first open gap. */
async function acknowledged(signer = identity): Promise<void> {
  const detail = { gap: checkAuditLog(file).problems[0]?.gap, reason: 'new disk' };
  const publishedHash = ends.at(-1) ?? null;
  const log = new AuditLog(file, {
    identity: signer,
    logger: console,
    publishedHash,
    publishLastHash: (last) => ends.push(last),
  });
  log.append({ action: 'acknowledge', by: 'anna', from: null, detail });
  await log.close();
}

function linesIn(path: string): readonly string[] {
  return readFileSync(path, 'utf8').trimEnd().split('\n');
}

async function forged(): Promise<void> {
  const modules = {
    identity: testIdentity(2),
    logger: console,
    publishedHash: null,
    publishLastHash: () => undefined,
  };
  const log = new AuditLog(file, modules);
  log.append({ action: 'leave', by: 'anna', from: null, detail: {} });
  await log.close();
}

async function noted(...modes: readonly string[]): Promise<void> {
  const log = new AuditLog(file, {
    identity: { id: identity.id, sign: (bytes) => identity.sign(bytes) },
    logger: { error: () => undefined },
    publishedHash: ends.at(-1) ?? null,
    publishLastHash: (last) => ends.push(last),
  });
  for (const mode of modes) log.append({ action: 'switch', by: 'anna', from: '192.0.2.7', detail: { mode } });
  await log.close();
}
