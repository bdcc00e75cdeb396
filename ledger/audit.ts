/** Replays all chains offline with the sites' own rules, and checks what no single chain shows. */
import { BranchFilter } from './branches.ts';
import { accountsOf, type Account } from './core/balances.ts';
import { beginnings, Book } from './core/book.ts';
import type { Entry, Exchange } from './core/schema.ts';
import { jsonIn, type Head, type Keys, type Proven } from './keys.ts';

export interface Sources {
  /** the signed end of each chain */
  readonly heads: readonly Head[];
  /** the stored entries of a site as JSON text, oldest first. Some may come twice. It is called twice */
  readonly linesOf: (site: string) => Iterable<string>;
  /** the chains must have each of them */
  readonly receipts: readonly Proven[];
}

export interface Audit {
  readonly entries: number;
  readonly settled: number;
  readonly rejected: number;
  /** The number of entries that a recovery has abandoned. They are not among `entries`. */
  readonly abandoned: number;
  readonly accounts: readonly Account[];
  /** it is sound if both are empty */
  readonly violations: readonly string[];
  /** sites whose export is older than a grant that another site has credited, so that money is unproven */
  readonly outdated: readonly string[];
}

/** A site may learn of a grant this much before another process of the donor does. A guess. */
const LAG_MS = 5_000;

/** @param visit gets each entry that keeps the rules */
export function audit(keys: Keys, sources: Sources, visit: (entry: Entry) => void = () => {}): Audit {
  const { genesis, genesisHash } = keys;
  const violations: string[] = [];
  const counts = { entries: 0, settled: 0, rejected: 0, abandoned: 0 };
  const books: Book[] = [];
  /** by requester, donor and number: a grant or a credit whose other half has not come yet */
  const unmatched = new Map<string, Exchange & { readonly time: number }>();
  const note = (entry: Entry): void => {
    const { site, time } = entry;
    counts.entries += 1;
    for (const one of entry.operations) {
      if (one.type === 'transfer') counts[one.outcome === 'settled' ? 'settled' : 'rejected'] += 1;
      if (one.type !== 'grant' && one.type !== 'credit') continue;
      const [giver, taker] = one.type === 'grant' ? [site, one.peer] : [one.peer, site];
      const name = `grant ${one.number} of ${giver} to ${taker}`;
      const half = unmatched.get(name);
      if (half === undefined) unmatched.set(name, { ...one, time });
      else if (unmatched.delete(name) && (half.account !== one.account || half.amount !== one.amount))
        violations.push(`${name} differs from its credit`);
    }
    visit(entry);
  };
  // The first chain may add sites.
  for (let next; (next = beginnings(genesis, genesisHash, books[0]?.state)[books.length]);) {
    const book = new Book(genesis, next, true);
    books.push(book);
    const branches = new BranchFilter(keys, next.state.site, sources.linesOf(next.state.site));
    const problem = replay(keys, book, { ...sources, branches }, note);
    counts.abandoned += branches.abandonedCount;
    if (problem !== null) violations.push(`${book.state.site}: ${problem}`);
  }
  const outdated = new Set<string>();
  for (const [name, { type, peer, time }] of violations.length > 0 ? [] : unmatched) {
    if (type !== 'credit') continue;
    const heads = sources.heads.filter(({ site }) => site === peer);
    if (heads.length > 0 && heads.every((head) => time >= head.time - LAG_MS)) outdated.add(peer);
    else violations.push(`${name} was credited, but never made`);
  }
  return { ...counts, accounts: accountsOf(books), violations, outdated: [...outdated] };
}

/** Stops at the signed head, so the balances are those of that moment. @returns the first problem */
function replay(
  keys: Keys,
  book: Book,
  sources: Sources & { readonly branches: BranchFilter },
  visit: (entry: Entry) => void,
): string | null {
  const { site } = book.state;
  const heads = sources.heads.filter((one) => one.site === site);
  if (heads.length === 0) return 'there is no export with a signed head, so entries may be missing';
  const signed = [...heads, ...sources.receipts.filter((one) => one.site === site)];
  const end = Math.max(...heads.map(({ sequence }) => sequence));
  for (const line of sources.linesOf(site)) {
    const next = book.state.head.sequence + 1;
    if (next > end) break;
    if (line.trim() === '') continue;
    const entry = keys.openEntry(jsonIn(line), site);
    if (entry === null) return `a line after entry ${next - 1} is no signed entry`;
    if (sources.branches.isAbandoned(entry)) continue;
    const { sequence, hash } = entry;
    if (sequence > next) return `entry ${next} is missing; is it in an archive that you have not named?`;
    const known = [...signed, ...(sequence < next ? book.entries : [])];
    if (known.some((one) => one.sequence === sequence && one.hash !== hash))
      return `it has signed two different entries ${sequence}`;
    if (sequence < next) continue;
    const problem = book.apply(entry);
    if (problem !== null) return `entry ${sequence}: ${problem}`;
    visit(entry);
  }
  const last = Math.max(...signed.map(({ sequence }) => sequence));
  const { sequence } = book.state.head;
  return sequence < last
    ? `the chain ends at entry ${sequence}, but the site has signed for entry ${last}`
    : null;
}
