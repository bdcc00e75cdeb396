/**
 * Creates and verifies all signatures of a ledger. Each signature is Ed25519 over the text
 * `aethel/ledger/v2/<kind>\n<hash of the genesis>\n<JSON text>`, so it is valid only for one kind of data in one
 * ledger.
 *
 * A ledger consists of *sites*. Each site records its operations, such as transfers, in a hash chain of *entries*. An
 * entry is first proposed, and is *decided* once it has been accepted into the chain.
 *
 * The *genesis* is the document that defines a ledger. It names the operator's public key and the first public key of
 * each site. The operator can later add sites or replace their keys with a signed command, which is called an *order*.
 */
import { createPublicKey, hash, sign, verify, type KeyObject } from 'node:crypto';
import { z } from 'zod';
import type { BookSnapshot } from './core/book.ts';
import {
  Decision,
  Genesis,
  getNamedEpoch,
  EntryHeader,
  parseDecidingSite,
  Operation,
  Order,
  SealedEntry,
  SignedOrder,
} from './core/schema.ts';
import type { Entry, EntryBody } from './core/schema.ts';
import type { SiteState } from './core/state.ts';
import { computeRootFromPath, getMerkleRoot, buildMerkleTree } from './merkle.ts';

/** A statement that a site has signed about its decided entries, such as a receipt or a checkpoint. */
const SignedStatement = z.object({
  payload: z.string(),
  signature: z.string(),
  /** The operator's order that gave the site its signing key. It is absent if the genesis names that key. */
  authority: SignedOrder.optional(),
});
export type SignedStatement = z.infer<typeof SignedStatement>;

/**
 * Proves the outcome of one transfer. The payload is the header of the entry that contains the transfer. The entry's
 * own signature would not be enough, because an entry is already signed when it is only proposed.
 */
const Receipt = SignedStatement.extend({
  /** The JSON text of the transfer and its outcome. */
  operation: z.string(),
  /** The position of the transfer among the entry's operations. */
  index: z.int().min(0),
  /** The Merkle path from the operation to the root in the entry's header. */
  path: z.array(z.hex().length(64)).max(32).readonly(),
  /**
   * Present if no node outside the site was known to have the entry. Such a receipt has its own kind of signature, so
   * that nobody can remove the field.
   */
  site_only: z.literal(true).optional(),
});
export type Receipt = z.infer<typeof Receipt>;

/** States that at `time`, the site's chain ended with the entry that has this sequence number and hash. */
const ChainHead = z.strictObject({ site: z.string(), sequence: z.int(), hash: z.string(), time: z.int() });
export type ChainHead = z.infer<typeof ChainHead>;

/**
 * What a valid receipt proves: the outcome of a transfer, with the header and the hash of the entry that contains it.
 */
export interface ProvenDecision extends EntryHeader {
  readonly hash: string;
  readonly decision: Decision;
  /** Whether the receipt says that the outcome was on its own site only. */
  readonly isSiteOnly: boolean;
}

/** What a site can state about its decided entries. */
export type StatementKind = 'receipt' | 'site-only-receipt' | 'head' | 'checkpoint';
type SignatureKind = 'genesis' | 'order' | 'entry' | StatementKind;

/** This class holds no private keys. The methods that sign take the key as a parameter. */
export class LedgerSigner {
  readonly genesis: Genesis;
  /** The SHA-256 of the genesis, in hexadecimal. It identifies the ledger. */
  readonly genesisHash: string;

  constructor(genesis: Genesis) {
    // Parsing also puts the fields into a fixed order, on which the hash depends.
    this.genesis = Genesis.parse(genesis);
    this.genesisHash = hash('sha256', JSON.stringify(this.genesis));
  }

  /** Returns the signature in base64. */
  sign(kind: SignatureKind, text: string, privateKey: KeyObject): string {
    // Ed25519 has no choice of hash algorithm, so the first argument is null.
    return sign(null, this.#toSignedBytes(kind, text), privateKey).toString('base64');
  }

  /**
   * @param signature The signature in base64.
   * @param publicKey The public key in base64url.
   */
  isSignatureValid(kind: SignatureKind, text: string, signature: string, publicKey: string): boolean {
    const jsonWebKey = { kty: 'OKP', crv: 'Ed25519', x: publicKey };
    const signatureBytes = Buffer.from(signature, 'base64');
    return verify(null, this.#toSignedBytes(kind, text), { key: jsonWebKey, format: 'jwk' }, signatureBytes);
  }

  /** @throws ZodError if the input is not a valid order. */
  signOrder(input: unknown, operatorKey: KeyObject): SignedOrder {
    const order = Order.parse(input);
    return { order, signature: this.sign('order', JSON.stringify(order), operatorKey) };
  }

  /**
   * The order must have been parsed with its schema. Parsing sorts the fields, and the signature depends on their
   * sequence.
   */
  isSignedByOperator({ order, signature }: SignedOrder): boolean {
    return this.isSignatureValid('order', JSON.stringify(order), signature, this.genesis.operator_key);
  }

  /**
   * Signs an entry. The signature covers the header, which covers the operations through their Merkle root. The
   * result's field `sealed` is the signed form in which the entry is stored.
   */
  sealEntry({ site, sequence, previous, time, key, operations }: EntryBody, privateKey: KeyObject): Entry {
    const operationTexts = operations.map((operation) => JSON.stringify(operation));
    const root = getMerkleRoot(buildMerkleTree(operationTexts));
    const header = { site, sequence, previous, time, root, count: operationTexts.length, key };
    const headerText = JSON.stringify(header);

    const signature = this.sign('entry', headerText, privateKey);
    const sealed = { header: headerText, signature, operations: operationTexts };
    return { ...header, hash: computeEntryHash(headerText), operations, sealed };
  }

  /**
   * Parses and verifies a stored entry. The signature is checked against the key in the entry's own header. The caller
   * must check that this key belongs to the site.
   *
   * @returns Null unless the value is an entry of this site with a correct Merkle root and only valid signatures.
   */
  verifyEntry(value: unknown, site: string): Entry | null {
    const sealed = SealedEntry.safeParse(value).data;
    if (sealed === undefined) return null;

    const header = EntryHeader.safeParse(tryParseJson(sealed.header)).data;
    if (header === undefined || header.site !== site || header.count !== sealed.operations.length)
      return null;
    if (!this.isSignatureValid('entry', sealed.header, sealed.signature, header.key)) return null;
    if (getMerkleRoot(buildMerkleTree(sealed.operations)) !== header.root) return null;

    const operations = z.array(Operation).safeParse(sealed.operations.map(tryParseJson)).data;
    if (operations === undefined) return null;

    const hasForgedOrder = operations.some(
      (operation) => operation.type === 'order' && !this.isSignedByOperator(operation),
    );
    if (hasForgedOrder) return null;

    return { ...header, hash: computeEntryHash(sealed.header), operations, sealed };
  }

  /** Returns null unless the value is a valid receipt from the site that is responsible for its transfer. */
  verifyReceipt(value: unknown): ProvenDecision | null {
    const receipt = Receipt.safeParse(value).data;
    if (receipt === undefined) return null;

    const header = EntryHeader.safeParse(tryParseJson(receipt.payload)).data;
    const decision = Decision.safeParse(tryParseJson(receipt.operation)).data;
    if (header === undefined || decision === undefined) return null;

    const isFromResponsibleSite = parseDecidingSite(decision.id) === header.site;
    const isSiteOnly = receipt.site_only === true;
    const kind = isSiteOnly ? 'site-only-receipt' : 'receipt';
    if (!isFromResponsibleSite || !this.#isSignedBySite(kind, receipt, header.site)) return null;

    const computedRoot = computeRootFromPath(receipt.operation, receipt.index, header.count, receipt.path);
    if (computedRoot !== header.root) return null;

    return { ...header, hash: computeEntryHash(receipt.payload), decision, isSiteOnly };
  }

  /** Returns null unless the value is a `ChainHead` that its site has signed. */
  verifyHead(value: unknown): ChainHead | null {
    const statement = SignedStatement.safeParse(value).data;
    if (statement === undefined) return null;

    const head = ChainHead.safeParse(tryParseJson(statement.payload)).data;
    if (head === undefined) return null;

    return this.#isSignedBySite('head', statement, head.site) ? head : null;
  }

  /**
   * Finds the newest checkpoint (a signed snapshot of the site) among the values. Only checkpoints that are signed with
   * the site's newest key count, because a replaced key may have been stolen. The newest key may also be the key in
   * `knownState`.
   *
   * @returns The checkpoint's snapshot of the site, or null if there is no acceptable checkpoint.
   */
  findLatestCheckpoint(
    values: readonly unknown[],
    knownState: Pick<SiteState, 'site' | 'authority'>,
  ): BookSnapshot | null {
    const statements = values.flatMap((value) => SignedStatement.safeParse(value).data ?? []);
    const checkpoints = statements.filter((statement) =>
      this.#isSignedBySite('checkpoint', statement, knownState.site),
    );

    const authorities = [knownState.authority, ...checkpoints.map(({ authority }) => authority ?? null)];
    const newestAuthority = authorities.toSorted(compareKeyAges).at(-1);
    const checkpoint = checkpoints.findLast(
      ({ authority }) => compareKeyAges(authority, newestAuthority) === 0,
    );
    return checkpoint === undefined ? null : (JSON.parse(checkpoint.payload) as BookSnapshot);
  }

  #isSignedBySite(
    kind: SignatureKind,
    { payload, signature, authority }: SignedStatement,
    site: string,
  ): boolean {
    const publicKey = this.#findSiteKey(site, authority);
    return publicKey !== undefined && this.isSignatureValid(kind, payload, signature, publicKey);
  }

  /**
   * Finds the site's public key. That is the key which the operator's order `authority` assigns to the site. Without an
   * order, it is the key in the genesis.
   */
  #findSiteKey(site: string, authority: SignedOrder | undefined): string | undefined {
    if (authority === undefined) return this.genesis.sites.find(({ name }) => name === site)?.public_key;

    const { order } = authority;
    if (!this.isSignedByOperator(authority) || !('public_key' in order)) return undefined;

    // The order `add-site` assigns its key to the new site, `name`. Other orders assign it to `site`.
    const keyOwner = 'name' in order ? order.name : order.site;
    return keyOwner === site ? order.public_key : undefined;
  }

  #toSignedBytes(kind: SignatureKind, text: string): Buffer {
    return Buffer.from(`aethel/ledger/v2/${kind}\n${this.genesisHash}\n${text}`);
  }
}

/** Sorts the orders that have assigned a site's keys, oldest first. A missing order stands for the site's first key. */
function compareKeyAges(a: SignedOrder | null | undefined, b: SignedOrder | null | undefined): number {
  const epochDifference = getNamedEpoch(a?.order) - getNamedEpoch(b?.order);
  return epochDifference === 0 ? getKeyGeneration(a) - getKeyGeneration(b) : epochDifference;
}

/**
 * Returns a number that grows with each replacement of a site's key, and that is 0 for the site's first key.
 *
 * @param authority The order that assigned the key, if there is one.
 */
function getKeyGeneration(authority: SignedOrder | null | undefined): number {
  if (authority === null || authority === undefined) return 0;

  // A site's orders are numbered, so a later key has a higher number. `add-site` is the exception: it is numbered by
  // another site, and assigns the new site's first key.
  return authority.order.type === 'add-site' ? 0 : authority.order.number;
}

/** Returns the public key in base64url. */
export function derivePublicKey(privateKey: KeyObject): string {
  // In the JSON Web Key format, `x` is the public key.
  return createPublicKey(privateKey).export({ format: 'jwk' }).x ?? '';
}

/** Computes the hash of an entry from the JSON text of its header. */
export function computeEntryHash(headerText: string): string {
  return hash('sha256', headerText);
}

/** Returns undefined if the text is not valid JSON. */
export function tryParseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
