/**
 * The Ed25519 key that signs evidence packs. It is created on first use, readable by its owner only. Verifiers need its
 * fingerprint from a source other than the pack.
 */
import { createHash, createPrivateKey, createPublicKey, generateKeyPairSync } from 'node:crypto';
import type { KeyObject } from 'node:crypto';
import { appendFileSync, existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';

export const SIGNING_KEY_FILE = path.join('.aethel', 'evidence-key.pem');

/** The message says why the key cannot be used, and what to do. */
export class KeyUnusableError extends Error {
  readonly code = 'key_unusable';
}

export interface SigningKey {
  readonly privateKey: KeyObject;
  readonly publicKey: KeyObject;
  readonly fingerprint: string;
  /** it was created just now */
  readonly isNew: boolean;
}

/** Throws KeyUnusableError. */
export function loadKey(file: string): SigningKey {
  const isNew = !existsSync(file);
  if (isNew) make(file);
  if (process.platform !== 'win32' && (statSync(file).mode & 0o077) !== 0)
    throw new KeyUnusableError(`${file} can be read by others: chmod 600 ${file}`);
  const privateKey = read(file);
  const publicKey = createPublicKey(privateKey);
  return { privateKey, publicKey, fingerprint: fingerprintOf(publicKey), isNew };
}

/**
 * SHA-256 of the key as SubjectPublicKeyInfo (`openssl pkey -pubin -in signer.pem -outform DER | sha256sum`),
 * hexadecimal.
 */
export function fingerprintOf(publicKey: KeyObject): string {
  return createHash('sha256')
    .update(publicKey.export({ type: 'spki', format: 'der' }))
    .digest('hex');
}

function make(file: string): void {
  const { privateKey } = generateKeyPairSync('ed25519');
  mkdirSync(path.dirname(file), { recursive: true, mode: 0o700 });
  // Only the key is ignored: its directory may be the user's project, with an ignore file of its own.
  const pattern = path.basename(file).replaceAll(/[\\*?[ ]/g, '\\$&');
  appendFileSync(path.join(path.dirname(file), '.gitignore'), `\n/${pattern}\n`);
  writeFileSync(file, privateKey.export({ type: 'pkcs8', format: 'pem' }), { mode: 0o600, flag: 'wx' });
}

function read(file: string): KeyObject {
  let key: KeyObject;
  try {
    key = createPrivateKey(readFileSync(file));
  } catch (error) {
    throw new KeyUnusableError(`${file} holds no private key`, { cause: error });
  }
  if (key.asymmetricKeyType !== 'ed25519')
    throw new KeyUnusableError(`${file} holds a key of type ${key.asymmetricKeyType}, not ed25519`);
  return key;
}
