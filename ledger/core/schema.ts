/** What the sites agree on: the genesis, and the entries of their chains. Amounts are integers in centavos. */
import { z } from 'zod';

/** With this many operations of the largest size, an entry stays below the lattice's 64 KiB for a value. */
export const OPERATIONS_MAX = 200;

const SiteName = z.string().regex(/^[a-z][a-z0-9]{0,19}$/, 'must be 1–20 lower-case letters and digits');
const AccountName = z.string().regex(/^[A-Za-z0-9][\w-]{0,31}$/, 'must be 1–32 letters, digits, _ and -');
const Centavos = z.int().min(0);
const Hash = z.string().regex(/^[0-9a-f]{64}$/);
const Count = z.int().min(1);

/** The sites, and all money that will ever exist. `shares` has one amount for each site, in their order. */
export const Genesis = z
  .strictObject({
    /** `public_key`: Ed25519, in base64url */
    sites: z
      .array(z.strictObject({ name: SiteName, public_key: z.base64url().length(43) }))
      .min(1)
      .max(16),
    accounts: z
      .array(z.strictObject({ name: AccountName, shares: z.array(Centavos) }))
      .min(2)
      .max(10_000),
  })
  .refine(({ sites, accounts }) => areDistinct(sites) && areDistinct(accounts), 'names must be distinct')
  .refine(
    ({ sites, accounts }) => accounts.every(({ shares }) => shares.length === sites.length),
    'each account needs one share for each site',
  )
  .refine(
    ({ accounts }) => Number.isSafeInteger(sum(accounts.flatMap(({ shares }) => shares))),
    'the sum of all money must be below 2^53',
  );
export type Genesis = z.infer<typeof Genesis>;

/** An id begins with the site that decides it. Otherwise both sides of a cut could settle the same id. */
export const Transfer = z.strictObject({
  id: z.string().regex(/^[a-z][a-z0-9]{0,19}\.[\w-]{1,64}$/, 'must be SITE.NAME, such as north.invoice-17'),
  from: AccountName,
  to: AccountName,
  amount: Centavos.min(1),
});
export type Transfer = z.infer<typeof Transfer>;

const Outcome = z.enum(['settled', 'no-funds', 'funds-unreachable']);
export type Outcome = z.infer<typeof Outcome>;

/** `peer`: the other site. `number` counts the requests of one site to one other site, from 1. */
const exchange = { peer: SiteName, number: Count, account: AccountName, amount: Centavos };

/**
 *     transfer   this site decides a transfer. If it is settled, the money moves between two shares of this site
 *     forward    this site passes a transfer on to the site that its id names
 *     request    this site asks a peer for a part of its share. An amount of 0 asks only for an answer
 *     grant      this site answers a request, and gives up that amount, which may be 0
 *     credit     this site adds a grant to its own share
 */
const Operation = z.discriminatedUnion('type', [
  Transfer.extend({ type: z.literal('transfer'), outcome: Outcome }),
  Transfer.extend({ type: z.literal('forward') }),
  z.strictObject({ type: z.enum(['request', 'grant', 'credit']), ...exchange }),
]);
export type Operation = z.infer<typeof Operation>;

/** `previous`: the hash of the entry before, or for the first entry that of the genesis. */
export const EntryBody = z.strictObject({
  site: SiteName,
  sequence: Count,
  previous: Hash,
  operations: z.array(Operation).max(OPERATIONS_MAX),
});
export type EntryBody = z.infer<typeof EntryBody>;

/** An entry with a valid signature of its site. */
export interface Entry extends EntryBody {
  readonly hash: string;
}

/** What a site signs for a settled transfer. `sequence` and `entry` name its entry, in the chain that its id names. */
export const ReceiptBody = z.strictObject({
  signer: SiteName,
  transfer: Transfer,
  sequence: Count,
  entry: Hash,
});
export type ReceiptBody = z.infer<typeof ReceiptBody>;

/** The site that decides this id. */
export function homeOf(id: string): string {
  return id.slice(0, id.indexOf('.'));
}

export function isSameTransfer(a: Transfer, b: Transfer): boolean {
  return a.id === b.id && a.from === b.from && a.to === b.to && a.amount === b.amount;
}

export function sum(amounts: readonly number[]): number {
  return amounts.reduce((total, amount) => total + amount, 0);
}

function areDistinct(named: readonly { readonly name: string }[]): boolean {
  return new Set(named.map(({ name }) => name)).size === named.length;
}
