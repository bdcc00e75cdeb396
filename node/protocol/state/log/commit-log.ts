/**
 * A node's own commits as an RFC 6962 log, whose entries are the commits' statements (ADR 30). It computes roots and
 * proofs from pages (log-page.ts), and reads one page for each hash of a proof.
 *
 * Methods return null for what lies beyond the log's end, or needs a page that was dropped or is damaged.
 */
import { PAGE_ENTRIES, subtreesBefore, type LogEntry, type LogPage } from './log-page.ts';
import { consistencySubtrees, inclusionSubtrees, joined, rootOver, type Subtree } from './log-proofs.ts';

export interface LogPages {
  readonly newest: LogPage;
  /** number of the oldest page that is kept */
  readonly oldest: number;
  /** A page from `oldest` up to the one before `newest`; null: it is damaged. */
  readonly at: (number: number) => LogPage | null;
}

/** Roots, entries and proofs of the stored log of commits. */
export class CommitLog {
  readonly #pages: LogPages;

  constructor(pages: LogPages) {
    this.#pages = pages;
  }

  /** The first sequence of its first commit. A node that lost its log begins one with another name. */
  get name(): number {
    return this.#pages.newest.name;
  }

  /** All commits, also those whose pages were dropped. */
  get size(): number {
    const { number, entries } = this.#pages.newest;
    return number * PAGE_ENTRIES + entries.length;
  }

  /** The smallest size for which the log still has a root and proofs. */
  get sizeMin(): number {
    return this.#pages.oldest * PAGE_ENTRIES + 1;
  }

  /** The root when the log had this size. */
  root(size: number): Uint8Array | null {
    return this.#has(size) ? this.#rootOf({ from: 0, to: size }) : null;
  }

  /** The commit that has the record with this sequence, and its index in the log. */
  find(sequence: number): (LogEntry & { readonly index: number }) | null {
    let [low, high] = [this.#pages.oldest, this.#pages.newest.number];
    while (low <= high) {
      const middle = Math.floor((low + high) / 2);
      const page = this.#soundPage(middle, high);
      const entries = page?.entries ?? [];
      const at = entries.findLastIndex(({ first }) => first <= sequence);
      const entry = entries[at];
      if (page === null || entry === undefined) high = middle - 1;
      else if (sequence >= entry.first + entry.leaves) low = page.number + 1;
      else return { ...entry, index: page.number * PAGE_ENTRIES + at };
    }
    return null;
  }

  /** The proof that the log of this size has the entry at `index`: hashes of 32 bytes, the lowest first. */
  inclusion(index: number, size: number): readonly Uint8Array[] | null {
    if (!this.#has(index + 1) || !this.#has(size) || index >= size) return null;
    return this.#proof(index, inclusionSubtrees(index, size));
  }

  /** The proof that the log of this size continues that of `oldSize`. */
  consistency(oldSize: number, size: number): readonly Uint8Array[] | null {
    if (!this.#has(oldSize) || !this.#has(size) || oldSize > size) return null;
    return this.#proof(oldSize - 1, consistencySubtrees(oldSize, size));
  }

  #has(size: number): boolean {
    return size >= this.sizeMin && size <= this.size;
  }

  /** Subtrees on the left of the entry at `index` come from its page, because theirs may have been dropped. */
  #proof(index: number, subtrees: readonly Subtree[]): readonly Uint8Array[] | null {
    const page = this.#page(Math.floor(index / PAGE_ENTRIES));
    if (page === null) return null;
    const before = subtreesBefore(page.number);
    const roots = subtrees.map(
      (subtree) => page.before[before.findIndex(({ to }) => to === subtree.to)] ?? this.#rootOf(subtree),
    );
    return roots.every((root) => root !== null) ? roots : null;
  }

  /** Computes the root from the page of the subtree's last entry. */
  #rootOf({ from, to }: Subtree): Uint8Array | null {
    const page = this.#page(Math.floor((to - 1) / PAGE_ENTRIES));
    if (page === null) return null;
    const start = page.number * PAGE_ENTRIES;
    const own = page.entries.slice(Math.max(0, from - start), to - start).map(({ hash }) => hash);
    const outside = subtreesBefore(page.number).filter((subtree) => subtree.from < from).length;
    return page.before.slice(outside).reduceRight((right, left) => joined(left, right), rootOver(own));
  }

  /** The first page from `from` up to `to` that is not damaged. */
  #soundPage(from: number, to: number): LogPage | null {
    for (let number = from; number <= to; number += 1) {
      const page = this.#page(number);
      if (page !== null) return page;
    }
    return null;
  }

  #page(number: number): LogPage | null {
    const { newest, at } = this.#pages;
    return number === newest.number ? newest : at(number);
  }
}
