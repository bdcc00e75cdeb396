/** The files of one site, or of the operator: genesis.json, the API's token, and private keys named `*.key`. */
import { createPrivateKey, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { Genesis } from './core/schema.ts';
import { jsonIn, Keys, publicKeyOf } from './keys.ts';

const TOKEN_LENGTH_MIN = 16;

export class Directory {
  readonly path: string;
  readonly #privateKeys = new Map<string, KeyObject>();

  constructor(path: string) {
    this.path = path;
  }

  /** An edited genesis would be a new ledger with the old opening balances. @throws unless the operator signed it */
  readKeys(): Keys {
    const file = join(this.path, 'genesis.json');
    const { signature, ...rest } = Object(jsonIn(readFileSync(file, 'utf8'))) as Record<string, unknown>;
    const { data, error } = Genesis.safeParse(rest);
    if (error !== undefined) throw new Error(`${file} is no genesis: ${z.prettifyError(error)}`);
    const keys = new Keys(data);
    if (keys.isSigned('genesis', '', String(signature), data.operator_key)) return keys;
    throw new Error(`${file} has been edited. Put the original back; orders open accounts and add sites.`);
  }

  readToken(): string {
    const token = readFileSync(join(this.path, 'token'), 'utf8').trim();
    if (token.length >= TOKEN_LENGTH_MIN) return token;
    throw new Error(`the token must have at least ${TOKEN_LENGTH_MIN} characters`);
  }

  /** It also finds a key that was added since the start. */
  privateKeyOf(publicKey: string): KeyObject | undefined {
    if (!this.#privateKeys.has(publicKey))
      for (const name of readdirSync(this.path).filter((one) => one.endsWith('.key'))) {
        const key = keyIn(join(this.path, name));
        if (key !== null) this.#privateKeys.set(publicKeyOf(key), key);
      }
    return this.#privateKeys.get(publicKey);
  }

  /** @returns the public key */
  writeKey(privateKey = newKey()): string {
    const publicKey = publicKeyOf(privateKey);
    const name = Buffer.from(publicKey, 'base64url').toString('hex', 0, 4);
    this.write(`${name}.key`, privateKey.export({ type: 'pkcs8', format: 'pem' }), 0o600);
    return publicKey;
  }

  write(name: string, content: string | Buffer, mode: number): void {
    mkdirSync(this.path, { recursive: true });
    writeFileSync(join(this.path, name), content, { mode, flush: true });
  }
}

export function newKey(): KeyObject {
  return generateKeyPairSync('ed25519').privateKey;
}

/** @returns null for another file, or one that is still being copied */
function keyIn(file: string): KeyObject | null {
  try {
    return createPrivateKey(readFileSync(file));
  } catch {
    return null;
  }
}
