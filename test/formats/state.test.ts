/**
 * A real node starts on the state directory of 1.0, and on its backup. Both come from test identity 1, which was killed
 * after it had merged the writes of identity 2. The store also has a collected tombstone and two pages of the commit
 * log. The backup begins with a record that an `anew` part withdraws.
 *
 * The fixtures of the later releases come from a sole node that was killed. Each has a live and a collected tombstone.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { extractSync } from 'tar';
import { verifyBackup } from '../../node/backup/backup-file.ts';
import { restoreDirectory } from '../../node/backup/directory-restore.ts';
import { AUDIT_FILE } from '../../node/observe/audit-log.ts';
import { checkAuditLog } from '../../node/observe/audit-check.ts';
import { BackupReader, BackupWriter } from '../../node/protocol/backup/format.ts';
import { decodeMetadata } from '../../node/protocol/state/metadata.ts';
import { StoredFormReader } from '../../node/protocol/state/stored-form.ts';
import { LmdbStorage } from '../../node/storage/lmdb-storage.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { startedNode, type NodeProcess } from '../support/node-process.ts';
import { testIdentity } from '../support/records.ts';
import { keyUrl, talk } from '../support/talk.ts';
import { fixture, frozen, hex } from './fixtures.ts';

/** The roots differ because the node published the end of its audit log after the backup. */
const STATE = frozen<{ madeAtMs: number; root: string; backupRoot: string; log: object }>('state.json');
const ada = testIdentity(1);
const bob = testIdentity(2);
const COMMON_ENTRIES = {
  'plain/ação': { value: { cents: 1250, tags: ['a', null] } },
  counter: { value: 70 },
  expiring: { value: 'until 2030', expires_at: Date.UTC(2030, 0) },
  large: { value: 'large '.repeat(2_000) },
  deleted: { status: 404 },
  collected: { status: 404 },
};
const ENTRIES = {
  ...COMMON_ENTRIES,
  conflict: { value: 'of bob', siblings: [{ value: 'of ada' }] },
  'batch/19': { value: 19 },
  withdrawn: { status: 404 },
};

const nodes: NodeProcess[] = [];
afterEach(() => Promise.all(nodes.splice(0).map((node) => node.close())));

describe('the state directory of 1.0', () => {
  it('gives its root and values, and its commit log continues', async () => {
    const url = await serve(stateDirectory());
    await expectState(url, STATE.root);
    // The other members of the fixture's cluster do not run.
    expect((await talk(keyUrl(url, 'counter'), 'PUT', { value: 71 })).status).toBe(202);
    expect((await talk(`${url}/api/lattice/log?from=3&size=70`)).body).toMatchObject(STATE.log);
  });

  it('has a valid audit log', () => {
    const report = checkAuditLog(join(stateDirectory(), AUDIT_FILE));
    expect(report).toMatchObject({ lineCount: 1, problems: [], signers: [ada.id] });
  });

  it('has no damaged record, and keeps its members and version vector', async () => {
    const storage = await LmdbStorage.open(join(stateDirectory(), 'store'));
    try {
      const { meta, records } = storage.load();
      expect([...records]).toHaveLength(32);
      const { members, vector } = decodeMetadata(meta?.metadata ?? new Uint8Array());
      expect(members.map(({ id }) => id)).toEqual([bob.id]);
      expect(vector.listAuthors()).toEqual([bob.id, ada.id]);
    } finally {
      await storage.close();
    }
  });
});

describe('the backup of 1.0', () => {
  const file = fixture('backup.bin');

  it('verifies, and restores to its root and values', async () => {
    expect((await verifyBackup(file)).note).toMatchObject({ root: STATE.backupRoot, peerId: ada.id });
    const directory = newDirectory();
    await restoreDirectory(directory, file);
    await expectState(await serve(directory), STATE.backupRoot);
  });

  it('is written again byte for byte', () => {
    const bytes = readFileSync(file);
    const writer = new BackupWriter();
    const parts = [...new BackupReader().push(bytes)].map((part) => writer.copy(part));
    expect(hex(Buffer.concat(parts))).toBe(hex(bytes));
  });
});

describe.each([
  ['2.0', false],
  ['3.0', false],
  ['4.0', true],
])('release %s', (release, hasProofOfDeletes) => {
  const { madeAtMs, root, backupRoot } = frozen<typeof STATE>('state.json', release);

  it('has a state directory that gives its root and values, and keeps its collected tombstone', async () => {
    const directory = newDirectory();
    extractSync({ file: fixture('state.tar.gz', release), cwd: directory });
    expect(await listCollectedKeys(directory)).toEqual(['collected']);

    await expectState(await serve(directory, madeAtMs), root, COMMON_ENTRIES, 4);
  });

  it('has a backup that restores to its root and values', async () => {
    const directory = newDirectory();
    const result = await restoreDirectory(directory, fixture('backup.bin', release));
    expect(result).toMatchObject({ hasProofOfDeletes });
    expect(await listCollectedKeys(directory)).toEqual(hasProofOfDeletes ? ['collected'] : []);

    await expectState(await serve(directory, madeAtMs), backupRoot, COMMON_ENTRIES, 4);
  });
});

async function listCollectedKeys(directory: string): Promise<readonly string[]> {
  const storage = await LmdbStorage.open(join(directory, 'store'));
  try {
    const keys = Array.from(
      storage.load().records,
      ({ bytes }) => new StoredFormReader(bytes).collectedTombstone?.key,
    );
    return keys.filter((key) => key !== undefined);
  } finally {
    await storage.close();
  }
}

/** A copy. The archive has no key, and git would not keep a key's mode. */
function stateDirectory(): string {
  const cwd = newDirectory();
  extractSync({ file: fixture('state.tar.gz'), cwd });
  writeFileSync(join(cwd, 'identity.key'), Buffer.alloc(32, 1), { mode: 0o600 });
  return cwd;
}

/** The node's clock stands at the time of the fixture, so nothing expires or is collected. @returns its URL */
async function serve(directory: string, madeAtMs = STATE.madeAtMs): Promise<string> {
  const NODE_OPTIONS = `--import=data:text/javascript,Date.now=()=>${madeAtMs}`;
  return (await startedNode(nodes, { AETHEL_STATE_DIR: directory, NODE_OPTIONS })).url;
}

async function expectState(
  url: string,
  root: string,
  entries: Record<string, object> = ENTRIES,
  size = 25,
): Promise<void> {
  expect((await talk(`${url}/api/lattice/state`)).body).toMatchObject({
    merkle_root: root,
    state_size: size,
  });
  for (const [key, entry] of Object.entries(entries))
    expect((await talk(keyUrl(url, key))).body).toMatchObject(entry);
}
