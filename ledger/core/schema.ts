/** What the sites agree on: the genesis, the operator's orders, and entries. Amounts are centavos, times epoch ms. */
import { z } from 'zod';

export const SITES_MAX = 16;
/** What the genesis, and later each site, may issue. So all money stays below 2^53. */
export const ISSUED_MAX = Math.floor(Number.MAX_SAFE_INTEGER / (SITES_MAX + 1));

const SiteName = z.string().regex(/^[a-z][a-z0-9]{0,19}$/, 'must be 1–20 lower-case letters and digits');
const AccountName = z.string().regex(/^[A-Za-z0-9][\w-]{0,31}$/, 'must be 1–32 letters, digits, _ and -');
const Centavos = z.int().min(0);
const Hash = z.string().regex(/^[0-9a-f]{64}$/);
const Count = z.int().min(1);
/** Ed25519 */
const PublicKey = z.base64url().length(43);
/** The peer ids of the nodes that decide a site's entries by majority. */
const Witnesses = z
  .array(z.string().regex(/^[0-9A-Za-z]{1,64}$/, 'must be a peer id'))
  .min(3, 'a site needs 3 to 7 witnesses')
  .max(7, 'a site needs 3 to 7 witnesses')
  .refine(areDistinct, 'the witnesses must be different nodes');
/**
 * By peer id: the incarnations of witnesses that lost records before they got their first register. Such a loss cannot
 * concern a vote.
 */
const Incarnations = z.record(z.string().max(64), z.string().max(64)).optional();
const SiteEntry = z.strictObject({
  name: SiteName,
  public_key: PublicKey,
  witnesses: Witnesses,
  incarnations: Incarnations,
});

/** `shares` has one amount for each site, in their order. `checkpoint_every` counts operations: see book.ts. */
export const Genesis = z
  .strictObject({
    version: z.literal(2, 'must be 2; a ledger of release 1.0 needs the program of that release'),
    operator_key: PublicKey,
    checkpoint_every: z.int().min(1).max(40_000),
    sites: z.array(SiteEntry).min(1).max(SITES_MAX),
    accounts: z.array(z.strictObject({ name: AccountName, shares: z.array(Centavos) })).max(10_000),
  })
  .refine(
    ({ sites, accounts }) => [sites, accounts].every((all) => areDistinct(all.map(({ name }) => name))),
    'names must be distinct',
  )
  .refine(
    ({ sites, accounts }) => accounts.every(({ shares }) => shares.length === sites.length),
    'each account needs one share for each site',
  )
  .refine(
    ({ accounts }) => sum(accounts.flatMap(({ shares }) => shares)) <= ISSUED_MAX,
    `the sum of all money must be at most ${ISSUED_MAX}`,
  );
export type Genesis = z.infer<typeof Genesis>;

/** `number` counts the orders to one site from 1, so that none is carried out twice. */
const addressed = { site: SiteName, number: Count };

/**
 *     open-accounts   other sites know the accounts once they have read the entry
 *     issue           new money, in this site's share of the account
 *     add-site        only the first site of the genesis takes this order, so a name has one meaning
 *     configure       from the next entry on, these witnesses decide. The new key signs this entry already
 *     recover         the same for a site whose witnesses are lost. New ones decide this entry, which follows `after`
 */
export const Order = z.discriminatedUnion('type', [
  z.strictObject({
    type: z.literal('open-accounts'),
    ...addressed,
    names: z.array(AccountName).min(1).max(1_000),
  }),
  z.strictObject({ type: z.literal('issue'), ...addressed, account: AccountName, amount: Centavos.min(1) }),
  z.strictObject({ type: z.literal('add-site'), ...addressed, ...SiteEntry.shape }),
  z.strictObject({ type: z.literal('configure'), ...addressed, public_key: PublicKey, witnesses: Witnesses }),
  z.strictObject({
    type: z.literal('recover'),
    ...addressed,
    public_key: PublicKey,
    witnesses: Witnesses,
    incarnations: Incarnations,
    after: Hash,
  }),
]);
export type Order = z.infer<typeof Order>;

/** `signature`: the operator's, in base64 */
export const SignedOrder = z.strictObject({ order: Order, signature: z.base64().length(88) });
export type SignedOrder = z.infer<typeof SignedOrder>;

/**
 * An id names the site that decides it, or both sides of a cut could settle it. It also has its deadline, in seconds
 * since the epoch, or a site would have to remember it for ever.
 */
export const Transfer = z.strictObject({
  id: z
    .string()
    .regex(
      /^[a-z][a-z0-9]{0,19}\.[1-9]\d{9}\.[\w-]{1,64}$/,
      'must be SITE.DEADLINE.NAME, as north.1798761600.rent',
    ),
  from: AccountName,
  to: AccountName,
  amount: Centavos.min(1),
});
export type Transfer = z.infer<typeof Transfer>;

const Outcome = z.enum(['settled', 'no-funds', 'funds-unreachable', 'expired']);
export type Outcome = z.infer<typeof Outcome>;

/** A settled transfer moves money between two shares of its site. */
export const Decision = z.strictObject({ type: z.literal('transfer'), ...Transfer.shape, outcome: Outcome });
export type Decision = z.infer<typeof Decision>;

/**
 * `peer`: the other site. `number` counts the requests of one site to one other site, from 1.
 *
 *     request    this site asks a peer for a part of its share. An amount of 0 asks only for an answer
 *     grant      this site answers a request, and gives up that amount, which may be 0
 *     credit     this site adds a grant to its own share
 */
const Exchange = z.strictObject({
  type: z.enum(['request', 'grant', 'credit']),
  peer: SiteName,
  number: Count,
  account: AccountName,
  amount: Centavos,
});
export type Exchange = z.infer<typeof Exchange>;

export const Operation = z.discriminatedUnion('type', [
  Decision,
  Exchange,
  z.strictObject({ type: z.literal('order'), ...SignedOrder.shape }),
]);
export type Operation = z.infer<typeof Operation>;

/**
 * What a site signs of an entry. `previous`: the hash of the header before, or that of the genesis. `root`: of the
 * Merkle tree over its `count` operations. `key`: the one that signs it
 */
export const Header = z.strictObject({
  site: SiteName,
  sequence: Count,
  previous: Hash,
  time: Count,
  root: Hash,
  count: Count,
  key: PublicKey,
});
export type Header = z.infer<typeof Header>;

/** An entry as it is stored. `header` and each operation are JSON text, so their hashes need no canonical form. */
export const Sealed = z.strictObject({
  header: z.string(),
  signature: z.string(),
  operations: z.array(z.string()),
});
export type Sealed = z.infer<typeof Sealed>;

/** An entry whose signatures and root hold. Only its chain tells whether `key` is that of its site. */
export interface Entry extends Header {
  readonly hash: string;
  readonly operations: readonly Operation[];
  readonly sealed: Sealed;
}

export type EntryBody = Pick<Entry, 'site' | 'sequence' | 'previous' | 'time' | 'key' | 'operations'>;

/** The site that decides this id. */
export function homeOf(id: string): string {
  return id.slice(0, id.indexOf('.'));
}

/** The last moment at which a site may accept this id for a vote; NaN if it is no id. */
export function deadlineOf(id: string): number {
  return 1_000 * Number(id.split('.', 2)[1]);
}

export function isSameTransfer(a: Transfer, b: Transfer): boolean {
  return a.id === b.id && a.from === b.from && a.to === b.to && a.amount === b.amount;
}

export function isRecovery({ operations: [first] }: Entry): boolean {
  return first?.type === 'order' && first.order.type === 'recover';
}

export function isConfiguration({ operations: [first] }: Entry): boolean {
  return first?.type === 'order' && first.order.type === 'configure';
}

export function sum(amounts: readonly number[]): number {
  return amounts.reduce((total, amount) => total + amount, 0);
}

function areDistinct(names: readonly string[]): boolean {
  return new Set(names).size === names.length;
}
