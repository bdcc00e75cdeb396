/**
 * Follows the chains of all sites. A slot of a chain may hold rival entries, of which at most one is final. A site
 * writes an entry only after the one before is final, so an entry counts once a successor names it.
 */
import type { Books, Decision, Problem } from './books.ts';
import type { Entry } from './schema.ts';

/** The entry at which a site broke the rules. Its chain is followed no further. */
export interface Violation extends Problem {
  readonly site: string;
  readonly sequence: number;
}

export interface Applied {
  readonly entry: Entry;
  readonly decisions: readonly Decision[];
}

export class Replica {
  readonly books: Books;
  /** by site, in the order in which they were found */
  readonly violations = new Map<string, Violation>();
  /** by site: its next entry is final, but waits for another chain */
  readonly waiting = new Map<string, Violation>();
  /** the entries beyond the heads, by site and sequence */
  readonly #slots = new Map<string, readonly Entry[]>();
  /** those of them that are known to be final without a successor */
  readonly #final = new Map<string, Entry>();

  constructor(books: Books) {
    this.books = books;
  }

  /** @param rivals all entries that one slot holds now */
  offer(rivals: readonly Entry[]): void {
    const [first] = rivals;
    if (first !== undefined && this.#isAhead(first))
      this.#slots.set(slotOf(first.site, first.sequence), rivals);
  }

  confirm(entry: Entry): void {
    if (this.#isAhead(entry)) this.#final.set(slotOf(entry.site, entry.sequence), entry);
  }

  /** Whether an entry after the head has been seen. */
  hasMore(site: string): boolean {
    return this.#slots.has(slotOf(site, this.books.headOf(site).sequence + 1));
  }

  /** After `advance`: whether the chain goes on, but cannot be followed. That is brief, unless its site lies. */
  isStuck(site: string): boolean {
    return this.waiting.has(site) || this.#slots.has(slotOf(site, this.books.headOf(site).sequence + 2));
  }

  /** Applies all that can be applied. */
  advance(): readonly Applied[] {
    const applied: Applied[] = [];
    for (let before = -1; before < applied.length;) {
      before = applied.length;
      for (const site of this.books.sites)
        for (let next = this.#applyNext(site); next !== null; next = this.#applyNext(site))
          applied.push(next);
    }
    return applied;
  }

  #applyNext(site: string): Applied | null {
    if (this.violations.has(site)) return null;
    const head = this.books.headOf(site);
    const sequence = head.sequence + 1;
    const slot = slotOf(site, sequence);
    const stop = (problem: Problem): null => {
      (problem.kind === 'early' ? this.waiting : this.violations).set(site, { ...problem, site, sequence });
      return null;
    };
    this.waiting.delete(site);
    const rivals = this.#slots.get(slot) ?? [];
    if (rivals.some(({ previous }) => previous !== head.hash))
      return stop({ kind: 'fork', detail: `it follows another entry ${head.sequence}` });
    const successors = this.#slots.get(slotOf(site, sequence + 1)) ?? [];
    const finals = rivals.filter(({ hash }) => successors.some(({ previous }) => previous === hash));
    const [entry, ...others] = [this.#final.get(slot) ?? [], finals].flat();
    if (entry === undefined) return null;
    if (entry.previous !== head.hash || others.some(({ hash }) => hash !== entry.hash))
      return stop({ kind: 'fork', detail: 'two histories are final' });
    const decisions = this.books.apply(entry);
    if ('kind' in decisions) return stop(decisions);
    this.#slots.delete(slot);
    this.#final.delete(slot);
    return { entry, decisions };
  }

  #isAhead({ site, sequence }: Entry): boolean {
    return sequence > this.books.headOf(site).sequence;
  }
}

function slotOf(site: string, sequence: number): string {
  return `${site} ${sequence}`;
}
