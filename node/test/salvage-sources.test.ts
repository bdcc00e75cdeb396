/** What `aethel salvage` takes from damaged backups, what it reports about its sources, and which ones it refuses. */
import { execFile } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { Salvage } from '../backup/salvage.ts';
import { StoreFile } from '../backup/store-file.ts';
import { signCertificate } from '../protocol/members/certificate.ts';
import { toStoredForm } from '../protocol/state/stored-form.ts';
import type { SignedRecord } from '../protocol/state/record.ts';
import { LmdbStorage } from '../storage/lmdb-storage.ts';
import { fixture } from '../../test/formats/fixtures.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { testCommits, testIdentity, testRecord } from '../../test/support/records.ts';

const MAIN = process.env['BUILT_NODE'] ?? '';
const BUDGET_MS = 120_000;
const ada = testIdentity(1);
const bob = testIdentity(2);
const operator = testIdentity(3);

const other = createWrite('other', '1', 1);
const oldBalance = createWrite('balance', '"old balance"', 2);
const newBalance = createWrite('balance', '"new balance"', 3, oldBalance);

describe('the report', () => {
  it(
    'names a value that only a backup has',
    async () => {
      const backup = await createBackup([other, oldBalance]);
      const store = erase(await createStore([other, newBalance]), 'new balance');

      expect((await salvage(store, backup, '--json')).json).toMatchObject({ from_backup: ['balance'] });
      expect((await salvage(store, backup)).stdout).toMatch(/1 values come only from a backup.*: balance/);
    },
    BUDGET_MS,
  );

  it(
    'names a value of an older store, also if the newest record was the damaged one',
    async () => {
      const older = await createStore([other, oldBalance]);
      const newer = erase(await createStore([other, newBalance]), 'new balance');

      expect((await salvage(newer, older, '--json')).json).toMatchObject({ from_older_source: ['balance'] });
    },
    BUDGET_MS,
  );

  it(
    'names a deleted key whose tombstone was purged, but no key that is merely new',
    async () => {
      const older = await createStore([other, oldBalance]);
      const later = [other, createWrite('later', '1', 9)];

      for (const newer of [await createStore(later), await createBackup(later)])
        expect((await salvage(older, newer, '--json')).json).toMatchObject({
          from_older_source: ['balance'],
        });
    },
    BUDGET_MS,
  );

  it(
    'names nothing if the store has replaced all that the backup has',
    async () => {
      const sources = [await createBackup([other, oldBalance]), await createStore([other, newBalance])];

      const nothing = { doubtful: [], from_backup: [], from_older_source: [], uncertain_members: [] };
      expect((await salvage(...sources, '--json')).json).toMatchObject({ keys: 2, ...nothing });
    },
    BUDGET_MS,
  );

  it(
    'names a member whose revocation was lost',
    async () => {
      const backup = await createBackup([other, signCertificate(operator, bob.id, 'admit', 2_000)]);
      const store = erase(
        await createStore([other, signCertificate(operator, bob.id, 'revoke', 3_000)]),
        '"roles"',
      );

      expect((await salvage(store, backup, '--json')).json).toMatchObject({ uncertain_members: [bob.id] });
    },
    BUDGET_MS,
  );
});

describe('a source of another cluster', () => {
  const own = [other, signCertificate(operator, ada.id, 'admit', 2_000)];
  const foreign = [testRecord({ author: bob }), signCertificate(operator, bob.id, 'admit', 3_000)];

  it.each([
    ['store', createStore],
    ['backup', createBackup],
  ])(
    'is refused if it is a %s, although both clusters have one operator',
    async (_kind, create) => {
      const sources = [await createStore(own), await create(foreign)];

      const refused = await salvage(...sources);
      expect(refused).toMatchObject({ code: 3, stderr: expect.stringContaining('different clusters') });
      expect(existsSync(refused.out)).toBe(false);
      expect((await salvage(...sources, '--merge-unrelated', '--json')).json).toMatchObject({ keys: 2 });
    },
    BUDGET_MS,
  );

  it(
    'is not suspected if a third source links the two',
    async () => {
      const sources = await Promise.all([own, foreign, [...own, ...foreign]].map(createStore));

      expect((await salvage(...sources)).code).toBe(0);
    },
    BUDGET_MS,
  );
});

describe('a damaged backup', () => {
  let whole: Buffer;
  beforeAll(async () => {
    whole = readFileSync(await createBackup(testCommits(ada, Array<number>(10).fill(500)).flat()));
  }, BUDGET_MS);

  it.each<[string, (bytes: Buffer) => Buffer, number]>([
    ['without its last byte', (bytes) => bytes.subarray(0, -1), 0],
    ['with a changed first byte', (bytes) => bytes.fill('X', 0, 1), 0],
    [
      'with a changed value',
      (bytes) => bytes.fill('X', bytes.indexOf('k2500'), bytes.indexOf('k2500') + 1),
      64,
    ],
    ['with a zeroed first page', (bytes) => bytes.fill(0, 0, 4_096), 192],
  ])(
    '%s gives all records that still verify',
    async (_damage, damage, lostMax) => {
      const { json, out } = await salvage(save(damage(Buffer.from(whole))), '--json');

      expect(json.keys).toBeGreaterThanOrEqual(5_000 - lostMax);
      expect(json.backups).toMatchObject([{ damage: { is_complete: lostMax === 0, signed_keys: 5_000 } }]);
      expect(await runCommand('verify', out)).toMatchObject({ code: 0 });
    },
    BUDGET_MS,
  );

  it(
    'of 1.0 gives its values, and not the record that it withdraws',
    async () => {
      const { json } = await salvage(save(readFileSync(fixture('backup.bin')).subarray(0, -1)), '--json');

      expect(json).toMatchObject({ keys: 25, backups: [{ damage: { is_complete: true } }] });
      expect(json.from_backup).not.toContain('withdrawn');
    },
    BUDGET_MS,
  );
});

/** A write of Ada, whose clock advances by a second with each sequence. */
function createWrite(key: string, value: string, sequence: number, replaced?: SignedRecord): SignedRecord {
  const context = replaced === undefined ? [] : [replaced.dot];
  return testRecord({
    author: ada,
    key,
    value,
    sequence,
    context,
    stamp: { wallMs: 1_000 * sequence, counter: 0 },
  });
}

async function createStore(records: readonly SignedRecord[]): Promise<string> {
  const storage = await LmdbStorage.open(newDirectory());
  const put = records.map((record, index) => ({ serial: index + 1, bytes: toStoredForm(record) }));
  const wallMs = Math.max(...records.map(({ stamp }) => stamp.wallMs));
  await storage.write({ put, remove: [], meta: { sequence: 1, wallMs, counter: 0, metadata: null } });
  await storage.close();
  return storage.file;
}

/** The backup is signed with the time of its newest record. */
async function createBackup(records: readonly SignedRecord[]): Promise<string> {
  const state = new Salvage();
  await state.addStore(new StoreFile(await createStore(records)));
  const now = Date.now;
  const newestMs = Math.max(...records.map(({ stamp }) => stamp.wallMs));
  Date.now = () => newestMs;
  try {
    return save(await buffer(state.createBackup()));
  } finally {
    Date.now = now;
  }
}

function save(bytes: Buffer): string {
  const path = join(newDirectory(), 'source');
  writeFileSync(path, bytes);
  return path;
}

/** Returns a copy of the file in which this text is overwritten with zeros. */
function erase(path: string, text: string): string {
  const bytes = readFileSync(path);
  return save(bytes.fill(0, bytes.indexOf(text), bytes.indexOf(text) + text.length));
}

async function salvage(...args: readonly string[]) {
  const out = join(newDirectory(), 'salvaged');
  const result = await runCommand('salvage', ...args, '--out', out);
  const isJson = args.includes('--json') && result.code === 0;
  const json = (isJson ? JSON.parse(result.stdout) : result) as Record<
    'keys' | 'backups' | 'from_backup',
    unknown
  >;
  return { ...result, out, json };
}

function runCommand(...args: readonly string[]): Promise<{ code: unknown; stdout: string; stderr: string }> {
  return new Promise((resolve) => {
    execFile(process.execPath, [MAIN, ...args], { env: {}, cwd: newDirectory() }, (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, stdout, stderr }),
    );
  });
}
