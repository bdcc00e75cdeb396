/** An account as the books of all sites show it. */
import type { Book } from './book.ts';
import { sum } from './schema.ts';
import { channelOf, EXCHANGES_MAX, inTransit } from './state.ts';

export interface Account {
  readonly name: string;
  readonly balance: number;
  /** by site */
  readonly shares: Readonly<Record<string, number>>;
  /** granted by one site, and not yet credited by the other */
  readonly in_transit: number;
}

/** @param names default: all accounts */
export function accountsOf(
  books: readonly Book[],
  names: Iterable<string> = namesIn(books),
): readonly Account[] {
  const grants = books.flatMap((donor) => books.flatMap(({ state }) => inTransit(donor.state, state)));
  const travelling = Map.groupBy(grants, ({ account }) => account);
  return Array.from(names, (name) => {
    const shares = Object.fromEntries(books.map((book) => [book.state.site, book.shares.get(name) ?? 0]));
    const amount = sum((travelling.get(name) ?? []).map((one) => one.amount));
    return { name, balance: sum(Object.values(shares)) + amount, shares, in_transit: amount };
  });
}

/** Chains are read one by one, so a book may have a credit before another has its grant. It then counts twice. */
export function areConsistent(books: readonly Book[]): boolean {
  return books.every(({ state: donor }) =>
    books.every(({ state: requester }) => {
      const open = channelOf(donor, requester.site).granted - channelOf(requester, donor.site).credited;
      return open >= 0 && open <= EXCHANGES_MAX;
    }),
  );
}

/**
 * For how long these sites may have paid without the books showing it. An idle site writes no entry, so its age grows
 * as if it were cut off.
 *
 * @returns the age of the oldest of their last entries in ms, or null if the time of one is unknown
 */
export function computeAgeMs(books: readonly Book[], nowMs: number): number | null {
  const times = books.flatMap(({ time }) => time ?? []);
  return times.length < books.length ? null : nowMs - Math.min(nowMs, ...times);
}

function namesIn(books: readonly Book[]): ReadonlySet<string> {
  return new Set(books.flatMap(({ shares }) => [...shares.keys()]));
}
