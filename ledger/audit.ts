/**
 * Audits a ledger offline. Each site of the ledger records its payments in a hash chain of entries. The audit replays
 * every chain with the same rules that the sites apply.
 *
 * It also checks the money that moves between sites, which no single chain shows. The giving site records a *grant*,
 * and the receiving site then records a *credit*. Every credit must have a matching grant.
 */
import { BranchFilter } from './branches.ts';
import { computeAccounts, type Account } from './core/balances.ts';
import { createInitialSnapshots, Book } from './core/book.ts';
import type { Entry, Exchange } from './core/schema.ts';
import { tryParseJson, type ChainHead, type LedgerSigner, type ProvenDecision } from './signer.ts';

export interface AuditSources {
  /** The signed statements of where each chain ends. A site's export begins with such a head. */
  readonly heads: readonly ChainHead[];
  /**
   * Returns the stored entries of a site as lines of JSON, oldest first. An entry may occur more than once. The
   * function is called several times for each site.
   */
  readonly readLines: (site: string) => Iterable<string>;
  /** Verified receipts of payers. The chains must contain the entry of each receipt. */
  readonly receipts: readonly ProvenDecision[];
}

/** The ledger is sound if both `violations` and `outdated` are empty. */
export interface AuditResult {
  /** The number of entries that were replayed. */
  readonly entries: number;
  /** The number of settled transfers. */
  readonly settled: number;
  /** The number of rejected transfers. */
  readonly rejected: number;
  /** The number of entries that the recovery of a lost site has abandoned. They do not count towards `entries`. */
  readonly abandoned: number;
  readonly accounts: readonly Account[];
  /** A description of each broken rule. */
  readonly violations: readonly string[];
  /** The sites that must be exported again. Another site has credited a grant that may be newer than their export. */
  readonly outdated: readonly string[];
}

/**
 * An export may lack the entries of its last few seconds, because the exporting process lags behind its site's chain.
 * This is an estimate of the longest lag.
 */
const MAX_PROCESS_LAG_MS = 5_000;

/** @param onEntry Called with each entry that follows the rules. */
export function auditLedger(
  signer: LedgerSigner,
  sources: AuditSources,
  onEntry: (entry: Entry) => void = () => {},
): AuditResult {
  const { genesis, genesisHash } = signer;
  const violations: string[] = [];
  const counts = { entries: 0, settled: 0, rejected: 0, abandoned: 0 };
  const grantMatcher = new GrantMatcher(violations);

  const handleEntry = (entry: Entry): void => {
    counts.entries += 1;
    for (const operation of entry.operations) {
      if (operation.type === 'transfer') {
        if (operation.outcome === 'settled') counts.settled += 1;
        else counts.rejected += 1;
      }
      if (operation.type === 'grant' || operation.type === 'credit') grantMatcher.add(operation, entry);
    }
    onEntry(entry);
  };

  // A book is the state that results from one site's chain. Each iteration replays one site, until no site is left.
  const books: Book[] = [];
  while (true) {
    // The first site's chain records which sites were added later, so the list may grow after that site's replay.
    const initialSnapshots = createInitialSnapshots(genesis, genesisHash, books[0]?.state);
    const initialSnapshot = initialSnapshots[books.length];
    if (initialSnapshot === undefined) break;

    const { site } = initialSnapshot.state;
    const keepsTransferIds = true;
    const book = new Book(genesis, initialSnapshot, keepsTransferIds);
    books.push(book);

    const branchFilter = new BranchFilter(signer, site, () => sources.readLines(site));
    const problem = replayChain(signer, book, sources, branchFilter, handleEntry);
    counts.abandoned += branchFilter.abandonedCount;
    if (problem !== null) violations.push(`${book.state.site}: ${problem}`);
  }

  // A replay stops at its first violation. Grants may then be missing only because they were not replayed.
  const outdatedSites = violations.length === 0 ? grantMatcher.checkUnmatchedCredits(sources.heads) : [];
  return { ...counts, accounts: computeAccounts(books), violations, outdated: outdatedSites };
}

/** Matches each credit with its grant, whichever is added first. An `Exchange` is either a grant or a credit. */
class GrantMatcher {
  readonly #violations: string[];
  /** The grants and credits whose counterpart has not been added yet, by the name of the grant. */
  readonly #unmatched = new Map<string, Exchange & { readonly time: number }>();

  /** @param violations The list to which this object adds the violations that it finds. */
  constructor(violations: string[]) {
    this.#violations = violations;
  }

  /** Takes a grant or a credit, together with the entry that contains it. */
  add(exchange: Exchange, entry: Entry): void {
    const isGrant = exchange.type === 'grant';
    const givingSite = isGrant ? entry.site : exchange.peer;
    const receivingSite = isGrant ? exchange.peer : entry.site;
    const grantName = `grant ${exchange.number} of ${givingSite} to ${receivingSite}`;

    const counterpart = this.#unmatched.get(grantName);
    if (counterpart === undefined) {
      this.#unmatched.set(grantName, { ...exchange, time: entry.time });
      return;
    }

    this.#unmatched.delete(grantName);
    const isMatch = counterpart.account === exchange.account && counterpart.amount === exchange.amount;
    if (!isMatch)
      this.#violations.push(
        `${grantName} differs in account or amount from what the receiving site credited`,
      );
  }

  /**
   * Reports each credit without a grant as a violation, unless the export of the giving site may predate the grant. A
   * grant without a credit is fine, because its money is still in transit.
   *
   * @returns The sites whose exports may predate such a grant.
   */
  checkUnmatchedCredits(heads: readonly ChainHead[]): readonly string[] {
    const outdatedSites = new Set<string>();
    for (const [grantName, { type, peer: givingSite, time: creditedAt }] of this.#unmatched) {
      if (type !== 'credit') continue;

      // `head.time` is the time of the export, which is complete only up to `MAX_PROCESS_LAG_MS` earlier.
      const giverHeads = heads.filter(({ site }) => site === givingSite);
      const mayPredateGrant = (head: ChainHead): boolean => head.time - MAX_PROCESS_LAG_MS <= creditedAt;
      if (giverHeads.length > 0 && giverHeads.every(mayPredateGrant)) outdatedSites.add(givingSite);
      else
        this.#violations.push(
          `${grantName} was credited, but the sending site has no record of sending the money`,
        );
    }
    return [...outdatedSites];
  }
}

/**
 * Applies a site's entries to its book. The replay stops at the latest signed head, so the balances are those of that
 * moment.
 *
 * @returns The first problem in the chain, or null if there is none.
 */
function replayChain(
  signer: LedgerSigner,
  book: Book,
  sources: AuditSources,
  branchFilter: BranchFilter,
  onEntry: (entry: Entry) => void,
): string | null {
  const { site } = book.state;
  const heads = sources.heads.filter((head) => head.site === site);
  if (heads.length === 0)
    return 'no export of this site was given, so entries may be missing. Add the output of its GET /export';

  // Both heads and receipts are signed statements that the chain has an entry with a given sequence number and hash.
  const receipts = sources.receipts.filter((receipt) => receipt.site === site);
  const attestedEntries = [...heads, ...receipts];
  const endSequence = Math.max(...heads.map(({ sequence }) => sequence));

  for (const line of sources.readLines(site)) {
    const expectedSequence = book.state.head.sequence + 1;
    if (expectedSequence > endSequence) break;
    if (line.trim() === '') continue;

    const entry = signer.verifyEntry(tryParseJson(line), site);
    if (entry === null)
      return (
        `a line after entry ${expectedSequence - 1} is not a validly signed entry. ` +
        'The export or archive is damaged or was modified'
      );
    // The recovery of a lost site can abandon the last entries of the old chain. Those entries are not replayed.
    if (branchFilter.isAbandoned(entry)) continue;

    const { sequence, hash } = entry;
    if (sequence > expectedSequence) {
      return `entry ${expectedSequence} is missing. If it was archived, add the site's archive directory`;
    }

    // An entry may occur more than once. A repetition is skipped, but must be the same as the entry that was applied.
    const isAlreadyApplied = sequence < expectedSequence;
    const knownEntries = isAlreadyApplied ? [...attestedEntries, ...book.entries] : attestedEntries;
    const isContradicted = knownEntries.some((other) => other.sequence === sequence && other.hash !== hash);
    if (isContradicted) return `the site has signed two different entries with the number ${sequence}`;
    if (isAlreadyApplied) continue;

    const problem = book.apply(entry);
    if (problem !== null) return `entry ${sequence}: ${problem}`;
    onEntry(entry);
  }

  const lastReplayedSequence = book.state.head.sequence;
  const lastAttestedSequence = Math.max(...attestedEntries.map(({ sequence }) => sequence));
  if (lastReplayedSequence >= lastAttestedSequence) return null;
  return (
    `the exported data ends at entry ${lastReplayedSequence}, but the site has signed for entry ` +
    `${lastAttestedSequence}. Repeat the audit with a new export and all archives`
  );
}
