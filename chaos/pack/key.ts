/**
 * Loads the Ed25519 key that signs evidence packs (archives of test results that a third party can verify).
 *
 * The key is created on first use, in a file that only its owner can read. To trust a pack, a verifier must obtain the
 * key's fingerprint from a source other than the pack.
 */
import { createHash, createPrivateKey, createPublicKey, generateKeyPairSync } from 'node:crypto';
import type { KeyObject } from 'node:crypto';
import { appendFileSync, existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';

/** The default path of the private key. */
export const SIGNING_KEY_FILE = path.join('.aethel', 'evidence-key.pem');

/** Thrown if the key file cannot be used. The message gives the reason, and what to do about it. */
export class KeyUnusableError extends Error {
  readonly code = 'key_unusable';
}

export interface SigningKey {
  readonly privateKey: KeyObject;
  readonly publicKey: KeyObject;
  readonly fingerprint: string;
  /** Whether the key has just been created, because its file did not exist. */
  readonly isNew: boolean;
}

/** The permission bits of a file's mode that give access to the group and to other users. */
const GROUP_AND_OTHER_PERMISSIONS = 0o077;

/**
 * Reads the signing key from a file. If the file does not exist, a new key is created first.
 *
 * @throws KeyUnusableError if other users can access the file, or if it does not hold an Ed25519 private key.
 */
export function loadOrCreateSigningKey(file: string): SigningKey {
  const isNew = !existsSync(file);
  if (isNew) createKeyFile(file);

  // Windows has no POSIX permissions to check.
  if (process.platform !== 'win32') {
    const isAccessibleToOthers = (statSync(file).mode & GROUP_AND_OTHER_PERMISSIONS) !== 0;
    if (isAccessibleToOthers)
      throw new KeyUnusableError(`the signing key ${file} can be read by other users; run chmod 600 ${file}`);
  }

  const privateKey = readPrivateKey(file);
  const publicKey = createPublicKey(privateKey);
  return { privateKey, publicKey, fingerprint: computeKeyFingerprint(publicKey), isNew };
}

/**
 * Returns the SHA-256 hash of the public key in SubjectPublicKeyInfo format, as a hexadecimal string. The command
 * `openssl pkey -pubin -in signer.pem -outform DER | sha256sum` prints the same value.
 */
export function computeKeyFingerprint(publicKey: KeyObject): string {
  const encodedKey = publicKey.export({ type: 'spki', format: 'der' });
  return createHash('sha256').update(encodedKey).digest('hex');
}

/** Generates a private key, writes it to a new file, and adds that file to the `.gitignore` in its directory. */
function createKeyFile(file: string): void {
  const { privateKey } = generateKeyPairSync('ed25519');
  const directory = path.dirname(file);
  mkdirSync(directory, { recursive: true, mode: 0o700 });

  // The directory may be the user's project, which has its own `.gitignore`. So the rule is appended to that file, and
  // it matches only the key.
  const escapedFileName = path.basename(file).replaceAll(/[\\*?[ ]/g, '\\$&');
  appendFileSync(path.join(directory, '.gitignore'), `\n/${escapedFileName}\n`);

  writeFileSync(file, privateKey.export({ type: 'pkcs8', format: 'pem' }), { mode: 0o600, flag: 'wx' });
}

function readPrivateKey(file: string): KeyObject {
  let key: KeyObject;
  try {
    key = createPrivateKey(readFileSync(file));
  } catch (error) {
    throw new KeyUnusableError(
      `${file} contains no readable private key; set --key to an Ed25519 key in PEM format, or to a new path ` +
        'to create a key',
      { cause: error },
    );
  }

  if (key.asymmetricKeyType !== 'ed25519')
    throw new KeyUnusableError(
      `${file} contains a key of type ${key.asymmetricKeyType}, not ed25519; set --key to an Ed25519 key, or ` +
        'to a new path to create a key',
    );
  return key;
}
