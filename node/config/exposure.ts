/**
 * Tells who besides its owner can read or change a file with a secret.
 *
 *   others can write     refused: whoever writes the file chooses the key. Many systems give each user a group of its
 *                        own with the same number, and new files are writable for it. That group counts as the owner
 *   everybody can read   a warning. Volumes with secrets are often readable for all in the container, where only the
 *                        node runs. Docker and Kubernetes put theirs on tmpfs (modes 0444 and 0644): no warning there
 *   the group can read   fine: somebody chose that group on purpose
 *
 * On some file systems every file looks writable (directories of Windows in WSL or Docker Desktop, USB sticks). Nobody
 * can change that, so it is only a warning there. On Windows itself, Node does not show who may read a file.
 */
import { readFileSync, statfsSync, statSync, type Stats } from 'node:fs';

/** Reads the files that settings name. */
export interface Files {
  /** @throws the system's error */
  readonly read: (path: string) => Uint8Array;
  readonly exposure: (path: string) => Exposure;
}

/** What users other than the owner can do with a file. */
export interface Exposure {
  readonly is: 'closed' | 'readable' | 'writable' | 'unprotected';
  /** permissions, as `chmod` takes them */
  readonly mode: string;
}

export const CLOSED: Exposure = { is: 'closed', mode: '600' };

/** Above the largest list of tokens. A wrong file must not use up the memory of a running node. */
const FILE_BYTES_MAX = 16 * 1_048_576;

/** The real file system. `read` refuses files above 16 MiB with EFBIG. */
export const disk: Files = {
  read: (path) => {
    if (statSync(path).size > FILE_BYTES_MAX) throw Object.assign(new Error('too large'), { code: 'EFBIG' });
    return readFileSync(path);
  },
  exposure: (path) =>
    process.platform === 'win32' ? CLOSED : exposureOf(statSync(path), statfsSync(path).type),
};

/** @param fileSystem its magic number, see statfs(2) */
export function exposureOf(
  { mode, uid, gid }: Pick<Stats, 'mode' | 'uid' | 'gid'>,
  fileSystem: number,
): Exposure {
  const permissions = { mode: (mode & 0o777).toString(8).padStart(3, '0') };
  if ((mode & (uid === gid ? 0o002 : 0o022)) !== 0)
    return { ...permissions, is: WITHOUT_OWNERS.has(fileSystem) ? 'unprotected' : 'writable' };
  const isOpen = (mode & 0o004) !== 0 && !IN_MEMORY.has(fileSystem);
  return { ...permissions, is: isOpen ? 'readable' : 'closed' };
}

/** tmpfs, ramfs */
const IN_MEMORY = new Set([0x01021994, 0x858458f6]);

/** 9p, FUSE, FAT, exFAT, NTFS (two drivers), SMB (three versions), VirtualBox */
const WITHOUT_OWNERS = new Set([
  0x01021997, 0x65735546, 0x4d44, 0x2011bab0, 0x5346544e, 0x7366746e, 0x517b, 0xff534d42, 0xfe534d42,
  0x786f4256,
]);
