/**
 * Who has named an address, and when. The address book keeps an address while it has a source, and each member is a
 * source of only a few addresses. So a liar pushes out its own earlier words, and never those of others.
 */
import type { NodeId } from '../../protocol/ids.ts';

/** A member that named the address or answered there; null: this node's settings or DNS. */
export type Source = NodeId | null;

export class Sources {
  readonly #namedAt = new Map<Source, number>();

  get isEmpty(): boolean {
    return this.#namedAt.size === 0;
  }

  /** When anybody last named the address. */
  get freshAt(): number {
    return Math.max(...this.#namedAt.values());
  }

  add(source: Source, now: number): void {
    this.#namedAt.set(source, now);
  }

  remove(member: NodeId): void {
    this.#namedAt.delete(member);
  }

  /** Counts as a repetition if this member is a source; does nothing otherwise. */
  renew(member: NodeId, now: number): void {
    if (this.#namedAt.has(member)) this.add(member, now);
  }

  /** Drops the sources that last named the address before this time. */
  expire(before: number): void {
    for (const [source, at] of this.#namedAt) if (at < before) this.#namedAt.delete(source);
  }

  /**
   * The stalest address of the largest shares.
   *
   * @param teller if given, there is none unless replacing it by an address of this source makes the shares more equal
   */
  static toEvict<T extends { readonly sources: Sources }>(all: readonly T[], teller?: Source): T | undefined {
    const shares = Sources.#shares(all);
    const most = Math.max(...[...shares.values()].map(({ length }) => length));
    if (teller !== undefined && most <= (shares.get(teller)?.length ?? 0) + 1) return undefined;
    const candidates = [...shares.values()].flatMap((share) => (share.length === most ? share : []));
    return leastBy(candidates, ({ sources }) => sources.freshAt);
  }

  /**
   * Groups addresses by source. An address with several sources counts for the one that has named the
   * fewest, so a liar with a large share cannot endanger it by repeating it.
   */
  static #shares<T extends { readonly sources: Sources }>(
    all: readonly T[],
  ): ReadonlyMap<Source, readonly T[]> {
    const counts = new Map<Source, number>();
    const countOf = (source: Source): number => counts.get(source) ?? 0;
    for (const { sources } of all)
      for (const source of sources.#namedAt.keys()) counts.set(source, countOf(source) + 1);
    return Map.groupBy(all, ({ sources }) => leastBy(sources.#namedAt.keys(), countOf) ?? null);
  }

  /** Leaves this member as a source of only the `max` addresses that it named last. */
  static limit(all: readonly Sources[], member: NodeId, max: number): void {
    const named = all.filter((one) => one.#namedAt.has(member));
    named.sort((a, b) => (a.#namedAt.get(member) ?? 0) - (b.#namedAt.get(member) ?? 0));
    for (const one of named.slice(0, -max)) one.#namedAt.delete(member);
  }
}

/** The first item with the lowest rank. */
function leastBy<T>(items: Iterable<T>, rankOf: (item: T) => number): T | undefined {
  let least: T | undefined;
  let lowest = Infinity;
  for (const item of items) {
    const rank = rankOf(item);
    if (rank >= lowest) continue;
    least = item;
    lowest = rank;
  }
  return least;
}
