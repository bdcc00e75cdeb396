/**
 * Loads the node's private key from its state directory, or creates the key at the first start. The key is the file
 * `identity.key`, which has mode 0600 and holds the 32 bytes of an Ed25519 seed.
 *
 * The file is created once, atomically, and is never replaced. The node's id derives from the key, so a node that loses
 * its key comes back as a different node.
 */
import { randomBytes } from 'node:crypto';
import { link, mkdir, open, readFile, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { ACCEPT_LOSS_FILE, type Identity } from '../ports.ts';
import { createIdentityFromSeed, SEED_BYTES } from '../protocol/state/signature.ts';
import { IdentityError, StorageFailedError, StorageLockedError } from '../errors.ts';
import { lockDirectory } from './directory-lock.ts';

/** The name of the key file in the state directory. */
export const IDENTITY_FILE = 'identity.key';
const LOST_KEY_ADVICE =
  `restore this key file from a copy, or create an empty file ${ACCEPT_LOSS_FILE} in the same directory ` +
  'to start as a new node with the data that is in the store';

export interface IdentityOptions {
  /**
   * Whether a missing key may be created. Default true. Pass false if the directory is known to have had a key, so that
   * the missing key is reported as a loss.
   */
  readonly mayCreate: boolean;
}

/**
 * Returns the identity whose key is in the directory, and creates the key if there is none.
 *
 * @throws IdentityError if the key is lost or malformed, or cannot be read or created
 * @throws StorageLockedError or StorageFailedError if locking the directory fails. The lock is needed only to create
 *   the key on a file system without hard links.
 */
export async function loadOrCreateIdentity(
  dir: string,
  { mayCreate }: IdentityOptions = { mayCreate: true },
): Promise<Identity> {
  const file = join(dir, IDENTITY_FILE);
  try {
    const existingSeed = await readSeedIfPresent(file);
    if (existingSeed === null && !mayCreate) {
      const detail = `is missing, although this directory has a store that belongs to it; ${LOST_KEY_ADVICE}`;
      throw new IdentityError({ code: 'GONE', file, detail });
    }

    const seed = existingSeed ?? (await createKeyFile(file));
    if (seed.length !== SEED_BYTES) {
      const detail =
        `holds ${seed.length} bytes, but an identity key has ${SEED_BYTES}; remove the damaged file, and then ` +
        LOST_KEY_ADVICE;
      throw new IdentityError({ code: 'SIZE', file, detail });
    }
    return createIdentityFromSeed(seed);
  } catch (error) {
    if (error instanceof IdentityError || isLockError(error)) throw error;

    const code = findErrorCode(error) ?? 'UNKNOWN';
    throw new IdentityError(
      {
        code,
        file,
        detail:
          `cannot be read or created (${code}); check the permissions of the ` +
          'file and its directory, and the free disk space',
      },
      { cause: error },
    );
  }
}

/** Returns whether the error is one that `lockDirectory` throws. */
function isLockError(error: unknown): boolean {
  return error instanceof StorageLockedError || error instanceof StorageFailedError;
}

async function readSeedIfPresent(file: string): Promise<Uint8Array | null> {
  try {
    return new Uint8Array(await readFile(file));
  } catch (error) {
    if (findErrorCode(error) === 'ENOENT') return null;
    throw error;
  }
}

/**
 * Creates the key file with a random seed, and returns the seed that the file holds. The seed is first written and
 * flushed under a temporary name, so that a crash leaves either a complete key file or none.
 */
async function createKeyFile(file: string): Promise<Uint8Array> {
  const dir = dirname(file);
  await mkdir(dir, { recursive: true, mode: 0o700 });

  const seed = new Uint8Array(randomBytes(SEED_BYTES));
  const temporaryFile = `${file}.${randomBytes(8).toString('hex')}.tmp`;
  try {
    await writeAndFlush(temporaryFile, seed);
    const wasInstalled = await installUnlessPresent(temporaryFile, file);
    if (wasInstalled) return seed;

    const seedFromOtherProcess = await readSeedIfPresent(file);
    return seedFromOtherProcess ?? seed;
  } finally {
    await rm(temporaryFile, { force: true });
    await flushDirectory(dir);
  }
}

/**
 * Gives the temporary file its final name, without replacing the key of another process that starts at the same time.
 *
 * @returns false if another process has created the file first
 */
async function installUnlessPresent(temporaryFile: string, file: string): Promise<boolean> {
  // Unlike a rename, a hard link fails if the file already exists.
  try {
    await link(temporaryFile, file);
    return true;
  } catch (error) {
    if (findErrorCode(error) === 'EEXIST') return false;
  }

  // Any other error is taken to mean that the file system has no hard links. The fallback is a rename, which is safe
  // while the directory is locked.
  const unlock = lockDirectory(dirname(file));
  try {
    const existingSeed = await readSeedIfPresent(file);
    if (existingSeed !== null) return false;

    await rename(temporaryFile, file);
    return true;
  } finally {
    unlock();
  }
}

async function writeAndFlush(file: string, bytes: Uint8Array): Promise<void> {
  const handle = await open(file, 'wx', 0o600);
  try {
    await handle.writeFile(bytes);
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/** Makes the directory's entries durable. Does nothing on Windows, which cannot open a directory. */
async function flushDirectory(dir: string): Promise<void> {
  if (process.platform === 'win32') return;

  const handle = await open(dir, 'r');
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/**
 * Returns the error's `code`, or null if it has none. This function avoids `instanceof Error`, which is false for
 * Node's own errors if this code runs in another JavaScript realm, such as a test sandbox.
 */
function findErrorCode(error: unknown): string | null {
  if (typeof error !== 'object' || error === null || !('code' in error)) return null;
  return typeof error.code === 'string' ? error.code : null;
}
