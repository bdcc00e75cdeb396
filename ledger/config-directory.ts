/**
 * Reads and writes the configuration directory of one ledger site, or of the ledger's operator. The directory contains:
 *
 * - `genesis.json`, the signed definition of the ledger, with its sites and its opening balances.
 * - `token`, the bearer token of the ledger's HTTP API.
 * - Private keys, in files named `*.key`.
 * - `archive`, the default directory for the site's older entries.
 */
import { createPrivateKey, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { z } from 'zod';
import { Genesis } from './core/schema.ts';
import { tryParseJson, LedgerSigner, derivePublicKey } from './signer.ts';

const MIN_TOKEN_LENGTH = 16;
/** The key that `take-over` has created. Its fixed name lets a repetition of the command find it. */
const SUCCESSOR_KEY_FILE = 'successor.key';
/** This empty file records that `take-over` has finished, so that the successor's key must never be assigned again. */
const TAKEOVER_DONE_FILE = 'taken-over';

export class ConfigDirectory {
  readonly path: string;
  readonly #privateKeysByPublicKey = new Map<string, KeyObject>();

  constructor(path: string) {
    this.path = path;
  }

  get archivePath(): string {
    return join(this.path, 'archive');
  }

  /**
   * Reads the genesis, and returns the object that signs and verifies the data of that ledger.
   *
   * @throws If the genesis is invalid or lacks the operator's signature. An edited genesis would silently start a new
   *   ledger with the old opening balances.
   */
  loadSigner(): LedgerSigner {
    const file = join(this.path, 'genesis.json');
    if (!existsSync(file)) {
      throw new Error(
        `The ledger's configuration file ${resolve(file)} does not exist. If you have a ledger, set --dir to one of ` +
          'its directories that contains genesis.json, such as DIR/operator after `init --dir DIR`. ' +
          'To create a ledger, see `init --help`.',
      );
    }

    // `Object(...)` makes the destructuring safe even if the file holds no JSON object.
    const content = Object(tryParseJson(readFileSync(file, 'utf8'))) as Record<string, unknown>;
    const { signature, ...genesisFields } = content;
    const { data: genesis, error } = Genesis.safeParse(genesisFields);
    if (error !== undefined)
      throw new Error(`${file} is not a valid ledger configuration: ${z.prettifyError(error)}`);

    const signer = new LedgerSigner(genesis);
    // The signer adds the hash of the genesis to every text that it signs. So a signature of the empty text covers the
    // whole genesis.
    const signedText = '';
    if (!signer.isSignatureValid('genesis', signedText, String(signature), genesis.operator_key)) {
      throw new Error(
        `${file} has been edited, so its signature is invalid. Restore the original file. ` +
          'To change the ledger, use the commands `open-accounts` and `add-site`.',
      );
    }
    return signer;
  }

  readToken(): string {
    const token = readFileSync(join(this.path, 'token'), 'utf8').trim();
    if (token.length < MIN_TOKEN_LENGTH)
      throw new Error(
        `The API token in ${join(this.path, 'token')} must have at least ${MIN_TOKEN_LENGTH} characters.`,
      );
    return token;
  }

  /** Finds the private key for a public key. It also finds a key whose file was added after the process started. */
  findPrivateKey(publicKey: string): KeyObject | undefined {
    if (!this.#privateKeysByPublicKey.has(publicKey)) this.#loadPrivateKeys();
    return this.#privateKeysByPublicKey.get(publicKey);
  }

  /** Saves a private key, by default a new key, and returns its public key. */
  writeKey(privateKey = generatePrivateKey(), fileName?: string): string {
    const publicKey = derivePublicKey(privateKey);
    // By default, the file is named after the first four bytes of the public key.
    const baseName = Buffer.from(publicKey, 'base64url').toString('hex', 0, 4);
    this.write(fileName ?? `${baseName}.key`, privateKey.export({ type: 'pkcs8', format: 'pem' }), 0o600);
    return publicKey;
  }

  /** Returns the public key of the key that `prepareSuccessor` has created, or null if there is none. */
  findSuccessorKey(): string | null {
    const privateKey = tryReadPrivateKey(join(this.path, SUCCESSOR_KEY_FILE));
    return privateKey === null ? null : derivePublicKey(privateKey);
  }

  /** Makes this the directory of a process that takes over a lost site. Returns the public key of that process. */
  prepareSuccessor({ genesisJson, token }: { readonly genesisJson: string; readonly token: string }): string {
    this.write('genesis.json', genesisJson, 0o644);
    this.write('token', `${token}\n`, 0o600);
    return this.findSuccessorKey() ?? this.writeKey(generatePrivateKey(), SUCCESSOR_KEY_FILE);
  }

  /** Returns whether no site has signed with a key of this directory. */
  isUnusedBySite(): boolean {
    const isSignOfUse = (fileName: string): boolean =>
      fileName === TAKEOVER_DONE_FILE || (fileName.endsWith('.key') && fileName !== SUCCESSOR_KEY_FILE);
    return !this.#listFiles().some(isSignOfUse);
  }

  markUsedBySite(): void {
    this.write(TAKEOVER_DONE_FILE, '', 0o644);
  }

  /** Creates or replaces a file. After an interruption, the file is either complete or unchanged. */
  write(fileName: string, content: string | Buffer, mode: number): void {
    mkdirSync(this.path, { recursive: true });
    const path = join(this.path, fileName);
    const temporaryPath = `${path}.${process.pid}.part`;
    writeFileSync(temporaryPath, content, { mode, flush: true });
    renameSync(temporaryPath, path);
  }

  #listFiles(): readonly string[] {
    return existsSync(this.path) ? readdirSync(this.path) : [];
  }

  #loadPrivateKeys(): void {
    const keyFileNames = this.#listFiles().filter((fileName) => fileName.endsWith('.key'));
    for (const fileName of keyFileNames) {
      const privateKey = tryReadPrivateKey(join(this.path, fileName));
      if (privateKey !== null) this.#privateKeysByPublicKey.set(derivePublicKey(privateKey), privateKey);
    }
  }
}

export function generatePrivateKey(): KeyObject {
  return generateKeyPairSync('ed25519').privateKey;
}

/** Returns null if the file holds no valid private key, for example because it is still being copied. */
function tryReadPrivateKey(file: string): KeyObject | null {
  try {
    return createPrivateKey(readFileSync(file));
  } catch {
    return null;
  }
}
