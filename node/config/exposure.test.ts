import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { realFileSystem, computeExposure } from './exposure.ts';
import { FILE_MODES, needs } from '../../chaos/test/support/requirements.ts';

const EXT4 = 0xef53;
const TMPFS = 0x01021994;
const WINDOWS = 0x01021997;

it.each([
  ['a key of keygen', 0o400, 1000, 1000, EXT4, 'closed'],
  ['a file for a group', 0o640, 0, 1000, EXT4, 'closed'],
  ['a new file of a user with an own group', 0o660, 1000, 1000, EXT4, 'closed'],
  ['a new file with the usual permissions', 0o644, 1000, 1000, EXT4, 'readable'],
  ["Docker's secrets", 0o444, 0, 0, TMPFS, 'closed'],
  ["Kubernetes' secrets", 0o644, 0, 0, TMPFS, 'closed'],
  ['a file that its group can write', 0o660, 1000, 100, EXT4, 'writable'],
  ['a file that everybody can write', 0o666, 1000, 1000, EXT4, 'writable'],
  ['the same, in memory', 0o666, 0, 0, TMPFS, 'writable'],
  ['a directory of Windows in WSL or Docker Desktop', 0o777, 0, 0, WINDOWS, 'unprotected'],
])('judges %s (%i, user %i, group %i)', (_what, mode, uid, gid, fileSystem, is) => {
  expect(computeExposure({ mode: 0o100_000 + mode, uid, gid }, fileSystem).level).toBe(is);
});

needs(FILE_MODES).it('reads the permissions of a file', () => {
  const file = join(newDirectory(), 'key');
  writeFileSync(file, 'x');
  chmodSync(file, 0o606);
  expect(realFileSystem.getExposure(file)).toEqual({ level: 'writable', mode: '606' });
  chmodSync(file, 0o600);
  expect(realFileSystem.getExposure(file)).toEqual({ level: 'closed', mode: '600' });
});
