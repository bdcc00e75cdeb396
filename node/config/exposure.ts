/**
 * Gives the configuration code access to files, and determines a file's *exposure*: who besides its owner can read or
 * change it. These rules apply to every file that holds a secret:
 *
 * - A file that others can write is refused, because whoever writes the file chooses the secret. If its file system has
 *   no permissions, as on a USB stick, there is only a warning.
 * - A file that everybody can read causes a warning. On tmpfs it is accepted, because Docker and Kubernetes keep their
 *   secrets there, readable for all users.
 * - A file that its group can read is accepted, because somebody chose that group on purpose.
 *
 * On Windows, Node does not show who may read a file, so nothing is checked.
 */
import { readFileSync, statfsSync, statSync, type Stats } from 'node:fs';

/** Reads the files that the settings name. Tests replace it with a fake. */
export interface ConfigFileSystem {
  /** Returns the content of a file, or throws the error of the file system. */
  readonly read: (path: string) => Uint8Array;
  readonly getExposure: (path: string) => FileExposure;
}

/** What users other than the owner can do with a file. */
export interface FileExposure {
  /**
   * - `closed`: The file is sufficiently protected.
   * - `readable`: Every user can read the file.
   * - `writable`: Other users can change the file.
   * - `unprotected`: The file system has no permissions.
   */
  readonly level: 'closed' | 'readable' | 'writable' | 'unprotected';
  /** The permissions in octal, as `chmod` takes them. */
  readonly mode: string;
}

export const OWNER_ONLY_EXPOSURE: FileExposure = { level: 'closed', mode: '600' };

/**
 * Without this limit, a setting that names a huge file by mistake could use up the node's memory. Even the largest file
 * of API tokens is smaller.
 */
const MAX_FILE_BYTES = 16 * 1_048_576;

const PERMISSION_BITS = 0o777;
const WRITABLE_BY_OTHERS = 0o002;
const WRITABLE_BY_GROUP_OR_OTHERS = 0o022;
const READABLE_BY_OTHERS = 0o004;

/** The type numbers of tmpfs and ramfs, as statfs(2) reports them. */
const IN_MEMORY_FILE_SYSTEMS = new Set([0x01021994, 0x858458f6]);

/** The type numbers of 9p, FUSE, FAT, exFAT, NTFS (two drivers), SMB (three versions) and VirtualBox shared folders. */
const FILE_SYSTEMS_WITHOUT_PERMISSIONS = new Set([
  0x01021997, 0x65735546, 0x4d44, 0x2011bab0, 0x5346544e, 0x7366746e, 0x517b, 0xff534d42, 0xfe534d42,
  0x786f4256,
]);

/** The real file system. `read` refuses a file of more than 16 MiB with the error code EFBIG. */
export const realFileSystem: ConfigFileSystem = {
  read: (path) => {
    if (statSync(path).size > MAX_FILE_BYTES) throw Object.assign(new Error('too large'), { code: 'EFBIG' });
    return readFileSync(path);
  },
  getExposure: (path) => {
    if (process.platform === 'win32') return OWNER_ONLY_EXPOSURE;
    return computeExposure(statSync(path), statfsSync(path).type);
  },
};

/**
 * Determines the exposure of a file from its permissions and its file system.
 *
 * @param fileSystemType The type number of the file system, as statfs(2) reports it.
 */
export function computeExposure(
  stats: Pick<Stats, 'mode' | 'uid' | 'gid'>,
  fileSystemType: number,
): FileExposure {
  const mode = (stats.mode & PERMISSION_BITS).toString(8).padStart(3, '0');

  // Many systems give each user a private group with the user's own number. Such a group may write the file.
  const hasPrivateGroup = stats.uid === stats.gid;
  const unsafeWriteBits = hasPrivateGroup ? WRITABLE_BY_OTHERS : WRITABLE_BY_GROUP_OR_OTHERS;
  const isWritable = (stats.mode & unsafeWriteBits) !== 0;
  if (isWritable)
    return { mode, level: FILE_SYSTEMS_WITHOUT_PERMISSIONS.has(fileSystemType) ? 'unprotected' : 'writable' };

  const isReadable = (stats.mode & READABLE_BY_OTHERS) !== 0;
  const needsWarning = isReadable && !IN_MEMORY_FILE_SYSTEMS.has(fileSystemType);
  return { mode, level: needsWarning ? 'readable' : 'closed' };
}
