/** All signatures of a ledger: Ed25519 over `aethel/ledger/v2/<kind>\n<hash of the genesis>\n<JSON text>`. */
import { createPublicKey, hash, sign, verify, type KeyObject } from 'node:crypto';
import { z } from 'zod';
import type { Snapshot } from './core/book.ts';
import { Decision, Genesis, Header, homeOf, Operation, Order, Sealed, SignedOrder } from './core/schema.ts';
import type { Entry, EntryBody } from './core/schema.ts';
import type { State } from './core/state.ts';
import { rootAlong, rootOf, treeOf } from './merkle.ts';

/** What a site states about final entries. `authority`: the order that named its key, unless the genesis did. */
const Statement = z.object({ payload: z.string(), signature: z.string(), authority: SignedOrder.optional() });
export type Statement = z.infer<typeof Statement>;

/** Its payload is the header of an entry. An entry's own signature would not do: a mere proposal has that too. */
const Receipt = Statement.extend({
  operation: z.string(),
  index: z.int().min(0),
  path: z.array(z.hex().length(64)).max(32).readonly(),
});
export type Receipt = z.infer<typeof Receipt>;

/** At this time, the chain of the site ended with this entry. */
const Head = z.strictObject({ site: z.string(), sequence: z.int(), hash: z.string(), time: z.int() });
export type Head = z.infer<typeof Head>;

/** An operation, and the final entry that has it. */
export interface Proven extends Header {
  readonly hash: string;
  readonly decision: Decision;
}

type Kind = 'genesis' | 'order' | 'entry' | 'receipt' | 'head' | 'checkpoint';

export class Keys {
  readonly genesis: Genesis;
  /** SHA-256 of the genesis, in hex. It names the ledger. */
  readonly genesisHash: string;

  constructor(genesis: Genesis) {
    this.genesis = Genesis.parse(genesis);
    this.genesisHash = hash('sha256', JSON.stringify(this.genesis));
  }

  /** @returns base64 */
  sign(kind: Kind, text: string, privateKey: KeyObject): string {
    return sign(null, this.#bytesOf(kind, text), privateKey).toString('base64');
  }

  isSigned(kind: Kind, text: string, signature: string, x: string): boolean {
    const key = { key: { kty: 'OKP', crv: 'Ed25519', x }, format: 'jwk' } as const;
    return verify(null, this.#bytesOf(kind, text), key, Buffer.from(signature, 'base64'));
  }

  /** @throws ZodError */
  signOrder(given: unknown, operatorKey: KeyObject): SignedOrder {
    const order = Order.parse(given);
    return { order, signature: this.sign('order', JSON.stringify(order), operatorKey) };
  }

  /** @param order as its schema returns it, which fixes the order of the fields */
  isOfOperator({ order, signature }: SignedOrder): boolean {
    return this.isSigned('order', JSON.stringify(order), signature, this.genesis.operator_key);
  }

  seal({ site, sequence, previous, time, key, operations }: EntryBody, privateKey: KeyObject): Entry {
    const leaves = operations.map((one) => JSON.stringify(one));
    const fields = {
      site,
      sequence,
      previous,
      time,
      root: rootOf(treeOf(leaves)),
      count: leaves.length,
      key,
    };
    const header = JSON.stringify(fields);
    const sealed = { header, signature: this.sign('entry', header, privateKey), operations: leaves };
    return { ...fields, hash: hash('sha256', header), operations, sealed };
  }

  /** @returns null unless the value is an entry of this site, and its root and all its signatures hold */
  openEntry(value: unknown, site: string): Entry | null {
    const sealed = Sealed.safeParse(value).data;
    const header = Header.safeParse(jsonIn(sealed?.header ?? '')).data;
    if (sealed === undefined || header?.site !== site || header.count !== sealed.operations.length)
      return null;
    const operations = z.array(Operation).safeParse(sealed.operations.map(jsonIn)).data;
    const isSound =
      this.isSigned('entry', sealed.header, sealed.signature, header.key) &&
      rootOf(treeOf(sealed.operations)) === header.root &&
      operations?.every((one) => one.type !== 'order' || this.isOfOperator(one)) === true;
    return isSound ? { ...header, hash: hash('sha256', sealed.header), operations, sealed } : null;
  }

  /** @returns null unless the value is a receipt from the site that decides its id */
  openReceipt(value: unknown): Proven | null {
    const receipt = Receipt.safeParse(value).data;
    const header = Header.safeParse(jsonIn(receipt?.payload ?? '')).data;
    const decision = Decision.safeParse(jsonIn(receipt?.operation ?? '')).data;
    if (receipt === undefined || header === undefined || decision === undefined) return null;
    const isSound =
      homeOf(decision.id) === header.site &&
      this.#isStated('receipt', receipt, header.site) &&
      rootAlong(receipt.operation, receipt.index, header.count, receipt.path) === header.root;
    return isSound ? { ...header, hash: hash('sha256', receipt.payload), decision } : null;
  }

  /** @returns null unless the value is a head that its site has signed */
  openHead(value: unknown): Head | null {
    const statement = Statement.safeParse(value).data;
    const head = Head.safeParse(jsonIn(statement?.payload ?? '')).data;
    return statement && head && this.#isStated('head', statement, head.site) ? head : null;
  }

  /** @returns the last value that the site's newest key has signed; never one from a key that is older than `known` */
  openCheckpoint(values: readonly unknown[], known: Pick<State, 'site' | 'authority'>): Snapshot | null {
    const signed = values
      .flatMap((value) => Statement.safeParse(value).data ?? [])
      .filter((one) => this.#isStated('checkpoint', one, known.site));
    const newest = Math.max(...[known, ...signed].map(({ authority }) => generationOf(authority)));
    const last = signed.findLast(({ authority }) => generationOf(authority) === newest);
    return last === undefined ? null : (JSON.parse(last.payload) as Snapshot);
  }

  #isStated(kind: Kind, { payload, signature, authority }: Statement, site: string): boolean {
    const named =
      authority === undefined ? this.genesis.sites : this.isOfOperator(authority) ? [authority.order] : [];
    return named.some(
      (one) =>
        'public_key' in one &&
        ('name' in one ? one.name : one.site) === site &&
        this.isSigned(kind, payload, signature, one.public_key),
    );
  }

  #bytesOf(kind: Kind, text: string): Buffer {
    return Buffer.from(`aethel/ledger/v2/${kind}\n${this.genesisHash}\n${text}`);
  }
}

/** Grows with each order that names a key of the site. The number of `add-site` is that of another site. */
function generationOf(authority?: SignedOrder | null): number {
  return authority && authority.order.type !== 'add-site' ? authority.order.number : 0;
}

export function publicKeyOf(privateKey: KeyObject): string {
  return createPublicKey(privateKey).export({ format: 'jwk' }).x ?? '';
}

/** @returns undefined if the text is not JSON */
export function jsonIn(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
