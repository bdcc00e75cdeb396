/** The copy of the member list beside the store. */
import { chmodSync, mkdirSync, renameSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { testIdentity } from '../../test/support/records.ts';
import { needs, SYMBOLIC_LINKS } from '../../chaos/test/support/requirements.ts';
import type { NodeId } from '../protocol/ids.ts';
import { IDENTITY_FILE } from './identity.ts';
import { MemberFile, readSavedMembers } from './member-file.ts';

const ADA = testIdentity(1).id;
const BOB = testIdentity(2).id;

it('keeps a current file when nothing can be written, and removes an outdated one', async () => {
  const stateDir = await createStateDirectory();
  writeFileSync(join(stateDir, IDENTITY_FILE), '');
  await startAndSave(stateDir, [ADA, BOB]);
  // Every write fails from now on, as on a full disk.
  mkdirSync(join(stateDir, 'members.json.draft'));

  await startAndSave(stateDir, [BOB, ADA]);
  expect(readSavedMembers(stateDir)?.counting).toHaveLength(2);

  await startAndSave(stateDir, [ADA]);
  expect(readSavedMembers(stateDir)).toBeNull();
});

needs(SYMBOLIC_LINKS).it(
  'does not take a directory for a copy when the target of a linked key is created again',
  async () => {
    const stateDir = await createStateDirectory();
    const secret = join(newDirectory(), 'secret');
    writeFileSync(secret, '');
    symlinkSync(secret, join(stateDir, IDENTITY_FILE));
    await startAndSave(stateDir, [ADA]);

    writeFileSync(`${secret}.new`, '');
    renameSync(`${secret}.new`, secret);
    expect(readSavedMembers(stateDir)?.isCopy).toBe(false);
  },
);

/** A directory shows that its file system keeps creation times only after a change in a later tick of the clock. */
async function createStateDirectory(): Promise<string> {
  const stateDir = newDirectory();
  for (let attempt = 0; attempt < 50; attempt += 1) {
    chmodSync(stateDir, 0o700);
    const { birthtimeNs, ctimeNs } = statSync(stateDir, { bigint: true });
    if (birthtimeNs !== ctimeNs) break;
    await pause(1);
  }
  return stateDir;
}

function startAndSave(stateDir: string, members: readonly NodeId[]): Promise<void> {
  const getMemberSnapshot = () => ({ counting: members, heard: members, certificates: [] });
  return new MemberFile({ hasMemberList: true, memberListVersion: 1, getMemberSnapshot }, stateDir).save();
}
