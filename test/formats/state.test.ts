/**
 * A real node starts on the state directory of 1.0, and on its backup. Both come from test identity 1, which was killed
 * after it had merged the writes of identity 2. The store also has a collected tombstone and two pages of the commit
 * log. The backup begins with a record that an `anew` part withdraws.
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
const ENTRIES = {
  'plain/ação': { value: { cents: 1250, tags: ['a', null] } },
  counter: { value: 70 },
  conflict: { value: 'of bob', siblings: [{ value: 'of ada' }] },
  expiring: { value: 'until 2030', expires_at: Date.UTC(2030, 0) },
  large: { value: 'large '.repeat(2_000) },
  'batch/19': { value: 19 },
  deleted: { status: 404 },
  collected: { status: 404 },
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
    const parts = [writer.begin()];
    for (const part of new BackupReader().push(bytes)) {
      if (part.type === 'anew') parts.push(writer.encodeSupersededKeys(part.paths));
      if (part.type === 'records') parts.push(writer.encodeRecords(part.records));
      if (part.type === 'end') parts.push(writer.end(part.text));
    }
    expect(hex(Buffer.concat(parts))).toBe(hex(bytes));
  });
});

/** A copy. The archive has no key, and git would not keep a key's mode. */
function stateDirectory(): string {
  const cwd = newDirectory();
  extractSync({ file: fixture('state.tar.gz'), cwd });
  writeFileSync(join(cwd, 'identity.key'), Buffer.alloc(32, 1), { mode: 0o600 });
  return cwd;
}

/** The node's clock stands at the time of the fixture, so nothing expires or is collected. @returns its URL */
async function serve(directory: string): Promise<string> {
  const NODE_OPTIONS = `--import=data:text/javascript,Date.now=()=>${STATE.madeAtMs}`;
  return (await startedNode(nodes, { AETHEL_STATE_DIR: directory, NODE_OPTIONS })).url;
}

async function expectState(url: string, root: string): Promise<void> {
  expect((await talk(`${url}/api/lattice/state`)).body).toMatchObject({ merkle_root: root, state_size: 25 });
  for (const [key, entry] of Object.entries(ENTRIES))
    expect((await talk(keyUrl(url, key))).body).toMatchObject(entry);
}
