/**
 * Computes the roots and proofs of a node's commit log, which the HTTP API serves to clients (ADR 30).
 *
 * The commit log is an append-only Merkle tree as defined in RFC 6962 (Certificate Transparency). It has one entry for
 * each commit of this node, where a commit is a group of records under one signature (commit.ts). The size of the log
 * is its number of entries.
 *
 * The entries are stored in pages (log-page.ts), and old pages are dropped. Each hash of a proof requires reading one
 * page. A method returns null if its argument lies beyond the end of the log, or if it needs a page that was dropped or
 * is damaged.
 */
import { ENTRIES_PER_LOG_PAGE, listPrecedingSubtrees, type LogEntry, type LogPage } from './log-page.ts';
import {
  listConsistencyProofSubtrees,
  listInclusionProofSubtrees,
  hashChildPair,
  computeRootFromLeaves,
  type LogSubtree,
} from './log-proofs.ts';

/** Gives access to the stored pages of a log. */
export interface LogPageSource {
  readonly newestPage: LogPage;
  /** The number of the oldest page that has not been dropped. */
  readonly oldestPageNumber: number;
  /** Reads any retained page other than the newest. Returns null if the page is damaged. */
  readonly readOlderPage: (pageNumber: number) => LogPage | null;
}

export class CommitLog {
  readonly #pages: LogPageSource;

  constructor(pages: LogPageSource) {
    this.#pages = pages;
  }

  /**
   * The name of the log, which is the sequence number of the first record in its first commit. A node that has lost its
   * log begins a new log, which therefore has a different name.
   */
  get name(): number {
    return this.#pages.newestPage.logName;
  }

  /** The number of commits in the log, including the commits whose pages were dropped. */
  get size(): number {
    const newestPage = this.#pages.newestPage;
    return newestPage.number * ENTRIES_PER_LOG_PAGE + newestPage.entries.length;
  }

  /** The smallest size for which the retained pages can still provide a root and proofs. */
  get minAvailableSize(): number {
    return this.#pages.oldestPageNumber * ENTRIES_PER_LOG_PAGE + 1;
  }

  /** Computes the root that the log had when it had this size. */
  computeRoot(size: number): Uint8Array | null {
    if (!this.#isSizeAvailable(size)) return null;
    return this.#computeSubtreeRoot({ from: 0, to: size });
  }

  /**
   * Finds the commit that contains the record with this sequence number. Returns the commit and its index in the log.
   */
  findCommit(sequence: number): (LogEntry & { readonly index: number }) | null {
    // This is a binary search over the page numbers. If the middle page is damaged, the next intact page is used.
    let lowPageNumber = this.#pages.oldestPageNumber;
    let highPageNumber = this.#pages.newestPage.number;

    while (lowPageNumber <= highPageNumber) {
      const middlePageNumber = Math.floor((lowPageNumber + highPageNumber) / 2);
      const page = this.#findFirstIntactPage(middlePageNumber, highPageNumber);
      const entries = page?.entries ?? [];
      // The candidate is the page's last commit that begins at or before the sequence number. If there is none, only an
      // earlier page can have the record.
      const indexInPage = entries.findLastIndex((entry) => entry.firstSequence <= sequence);
      const candidate = entries[indexInPage];

      if (page === null || candidate === undefined) {
        highPageNumber = middlePageNumber - 1;
        continue;
      }

      const containsSequence = sequence < candidate.firstSequence + candidate.recordCount;
      if (containsSequence) return { ...candidate, index: page.number * ENTRIES_PER_LOG_PAGE + indexInPage };
      lowPageNumber = page.number + 1;
    }
    return null;
  }

  /**
   * Creates the proof that the log contained the entry at `index` when the log had this size.
   *
   * @returns The 32-byte hashes of the proof, ordered from the leaf towards the root.
   */
  createInclusionProof(index: number, size: number): readonly Uint8Array[] | null {
    const isAvailable = this.#isSizeAvailable(index + 1) && this.#isSizeAvailable(size);
    if (!isAvailable || index >= size) return null;

    return this.#computeProofHashes(index, listInclusionProofSubtrees(index, size));
  }

  /** Creates the proof that the log grew from `oldSize` to `newSize` only by appending entries. */
  createConsistencyProof(oldSize: number, newSize: number): readonly Uint8Array[] | null {
    const isAvailable = this.#isSizeAvailable(oldSize) && this.#isSizeAvailable(newSize);
    if (!isAvailable || oldSize > newSize) return null;

    return this.#computeProofHashes(oldSize - 1, listConsistencyProofSubtrees(oldSize, newSize));
  }

  #isSizeAvailable(size: number): boolean {
    return size >= this.minAvailableSize && size <= this.size;
  }

  /**
   * Computes the roots of the subtrees that make up a proof about the entry at `entryIndex`.
   *
   * The pages before the entry's page may have been dropped. Each page therefore stores the roots of a few "preceding
   * subtrees", which together cover all earlier pages. The proof uses these stored roots where it can.
   */
  #computeProofHashes(entryIndex: number, subtrees: readonly LogSubtree[]): readonly Uint8Array[] | null {
    const page = this.#readPage(Math.floor(entryIndex / ENTRIES_PER_LOG_PAGE));
    if (page === null) return null;

    const precedingSubtrees = listPrecedingSubtrees(page.number);
    const roots = subtrees.map((subtree) => {
      // Comparing `to` is enough to identify a preceding subtree. If there is no match, the index is -1 and
      // `storedRoot` is undefined.
      const storedRootIndex = precedingSubtrees.findIndex((preceding) => preceding.to === subtree.to);
      const storedRoot = page.precedingRoots[storedRootIndex];
      return storedRoot ?? this.#computeSubtreeRoot(subtree);
    });

    const hasAllRoots = roots.every((root) => root !== null);
    return hasAllRoots ? roots : null;
  }

  /**
   * Computes the root of the subtree over the entries from index `from` up to, but not including, index `to`. Only the
   * page with the subtree's last entry has to be read.
   */
  #computeSubtreeRoot(subtree: LogSubtree): Uint8Array | null {
    const lastEntryIndex = subtree.to - 1;
    const page = this.#readPage(Math.floor(lastEntryIndex / ENTRIES_PER_LOG_PAGE));
    if (page === null) return null;

    // The end of the subtree consists of entries of this page.
    const pageStartIndex = page.number * ENTRIES_PER_LOG_PAGE;
    const startInPage = Math.max(0, subtree.from - pageStartIndex);
    const endInPage = subtree.to - pageStartIndex;
    const leafHashes = page.entries.slice(startInPage, endInPage).map((entry) => entry.hash);

    // The rest consists of preceding subtrees, whose roots the page stores from left to right. Those that begin before
    // the wanted subtree are not part of it, and are skipped.
    const excludedSubtrees = listPrecedingSubtrees(page.number).filter(
      (preceding) => preceding.from < subtree.from,
    );
    const includedRoots = page.precedingRoots.slice(excludedSubtrees.length);

    // The hashes are combined from right to left.
    let root = computeRootFromLeaves(leafHashes);
    for (const leftRoot of includedRoots.toReversed()) root = hashChildPair(leftRoot, root);
    return root;
  }

  /** Returns the first undamaged page in a range of page numbers, which includes both bounds. */
  #findFirstIntactPage(firstPageNumber: number, lastPageNumber: number): LogPage | null {
    for (let pageNumber = firstPageNumber; pageNumber <= lastPageNumber; pageNumber += 1) {
      const page = this.#readPage(pageNumber);
      if (page !== null) return page;
    }
    return null;
  }

  #readPage(pageNumber: number): LogPage | null {
    const { newestPage, readOlderPage } = this.#pages;
    return pageNumber === newestPage.number ? newestPage : readOlderPage(pageNumber);
  }
}
