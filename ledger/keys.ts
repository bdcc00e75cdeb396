/** Signatures of entries and receipts: Ed25519 over `aethel/ledger/v1/<kind>\n<hash of the genesis>\n<payload>`. */
import { createPublicKey, hash, sign, verify, type KeyObject } from 'node:crypto';
import { z } from 'zod';
import { EntryBody, ReceiptBody } from './core/schema.ts';
import type { Entry, Genesis } from './core/schema.ts';

/** `payload`: JSON text. `signature`: base64 */
const Signed = z.object({ payload: z.string(), signature: z.string() });
export type Signed = z.infer<typeof Signed>;

type Kind = 'entry' | 'receipt';

/** The public keys of one ledger. */
export class Keys {
  /** SHA-256 of the genesis, in hex. It names the ledger. */
  readonly genesisHash: string;
  readonly #keys: ReadonlyMap<string, KeyObject>;

  constructor(genesis: Genesis) {
    this.genesisHash = hash('sha256', JSON.stringify(genesis));
    this.#keys = new Map(
      genesis.sites.map(({ name, public_key: x }) => [
        name,
        createPublicKey({ key: { kty: 'OKP', crv: 'Ed25519', x }, format: 'jwk' }),
      ]),
    );
  }

  isKeyOf(site: string, privateKey: KeyObject): boolean {
    return this.#keys.get(site)?.equals(createPublicKey(privateKey)) === true;
  }

  sign(kind: Kind, body: EntryBody | ReceiptBody, privateKey: KeyObject): Signed {
    const payload = JSON.stringify(body);
    return { payload, signature: sign(null, this.#bytesOf(kind, payload), privateKey).toString('base64') };
  }

  /** @returns null unless the value is an entry that this site has signed for this slot */
  openEntry(value: unknown, site: string, sequence: number): Entry | null {
    const opened = this.#open('entry', value, EntryBody, () => site);
    if (opened?.body.site !== site || opened.body.sequence !== sequence) return null;
    return { ...opened.body, hash: hash('sha256', opened.payload) };
  }

  /** Whether the value is a first entry that one of our sites' keys has signed, under whatever genesis it names. */
  beginsChain(value: unknown): boolean {
    const { payload = '', signature = '' } = Signed.safeParse(value).data ?? {};
    const body = EntryBody.safeParse(jsonIn(payload)).data;
    if (body === undefined) return false;
    const bytes = this.#bytesOf('entry', payload, body.previous);
    return [...this.#keys.values()].some((key) => verify(null, bytes, key, Buffer.from(signature, 'base64')));
  }

  /** @returns null unless the value is a receipt that a site of this ledger has signed */
  openReceipt(value: unknown): ReceiptBody | null {
    return this.#open('receipt', value, ReceiptBody, ({ signer }) => signer)?.body ?? null;
  }

  #open<T>(kind: Kind, value: unknown, schema: z.ZodType<T>, signerOf: (body: T) => string) {
    const { payload = '', signature = '' } = Signed.safeParse(value).data ?? {};
    const body = schema.safeParse(jsonIn(payload)).data;
    const key = body === undefined ? undefined : this.#keys.get(signerOf(body));
    if (body === undefined || key === undefined) return null;
    return verify(null, this.#bytesOf(kind, payload), key, Buffer.from(signature, 'base64'))
      ? { body, payload }
      : null;
  }

  #bytesOf(kind: Kind, payload: string, genesisHash = this.genesisHash): Buffer {
    return Buffer.from(`aethel/ledger/v1/${kind}\n${genesisHash}\n${payload}`);
  }
}

/** @returns undefined if the text is not JSON */
export function jsonIn(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
