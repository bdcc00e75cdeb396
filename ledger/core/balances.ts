/**
 * Computes account balances for the ledger's HTTP API and for the audit.
 *
 * The money of an account is divided among the ledger's sites, and the part that one site holds is its share. Each site
 * records its operations in its own chain of entries, and a book (book.ts) is the result of applying one such chain. A
 * balance therefore combines the books of all sites. Amounts are in centavos.
 *
 * Money moves between sites in three steps. The requester asks for it, the donor grants it, and the requester credits
 * it to its own share. Between the grant and the credit, the money is in transit.
 */
import type { Book } from './book.ts';
import { sum } from './schema.ts';
import { getChannel, MAX_OPEN_REQUESTS, listGrantsInTransit } from './state.ts';

/** An account and its balance, in the form in which the HTTP API returns it. */
export interface Account {
  readonly name: string;
  /** The sum of all shares and of the money in transit. */
  readonly balance: number;
  /** The share that each site holds, keyed by the site's name. */
  readonly shares: Readonly<Record<string, number>>;
  /** Money that one site has granted to another site, which has not yet credited it to its own share. */
  readonly in_transit: number;
}

/**
 * Computes the balances of accounts from the books of all sites.
 *
 * @param accountNames The accounts to compute. The default is every account that occurs in any book.
 */
export function computeAccounts(
  books: readonly Book[],
  accountNames: Iterable<string> = listAccountNames(books),
): readonly Account[] {
  const grantsInTransit = books.flatMap((donor) =>
    books.flatMap((requester) => listGrantsInTransit(donor.state, requester.state)),
  );
  const grantsByAccount = Map.groupBy(grantsInTransit, (grant) => grant.account);

  return Array.from(accountNames, (name) => {
    const shares = Object.fromEntries(books.map((book) => [book.state.site, book.shares.get(name) ?? 0]));
    const grants = grantsByAccount.get(name) ?? [];
    const amountInTransit = sum(grants.map((grant) => grant.amount));
    const balance = sum(Object.values(shares)) + amountInTransit;
    return { name, balance, shares, in_transit: amountInTransit };
  });
}

/**
 * Returns whether the books agree about the money that has moved between sites. The chains are read independently, so
 * the books can disagree in two ways:
 *
 * - The requester's book contains a credit, but the donor's book still lacks the grant. That money is counted twice.
 * - The requester's book lags far behind. The donor's book lists only its last `MAX_OPEN_REQUESTS` grants, so older
 *   grants are missing from the money in transit.
 */
export function areBooksConsistent(books: readonly Book[]): boolean {
  return books.every((donor) => books.every((requester) => isChannelConsistent(donor, requester)));
}

/**
 * Computes how outdated the books may be, because a site may have made payments since the last entry in its book. An
 * idle site writes no entries, so the age of its book grows just as if the site were unreachable.
 *
 * @returns The longest time since the last entry of any book, in ms, or null if the time of such an entry is unknown.
 */
export function computeAgeMs(books: readonly Book[], nowMs: number): number | null {
  const lastEntryTimes = books.map((book) => book.time);
  const knownTimes = lastEntryTimes.filter((time) => time !== undefined);
  if (knownTimes.length < books.length) return null;

  // Including `nowMs` keeps the age from being negative when the entries are dated in the future.
  const oldestTime = Math.min(nowMs, ...knownTimes);
  return nowMs - oldestTime;
}

/**
 * Compares the donor's count of grants with the requester's count of credits. A channel holds a site's counts for one
 * other site.
 */
function isChannelConsistent(donor: Book, requester: Book): boolean {
  const grantCount = getChannel(donor.state, requester.state.site).granted;
  const creditCount = getChannel(requester.state, donor.state.site).credited;
  const uncreditedCount = grantCount - creditCount;
  return uncreditedCount >= 0 && uncreditedCount <= MAX_OPEN_REQUESTS;
}

function listAccountNames(books: readonly Book[]): ReadonlySet<string> {
  return new Set(books.flatMap(({ shares }) => [...shares.keys()]));
}
