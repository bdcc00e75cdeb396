/**
 * Items that wait for an answer, each under a number that is never used twice.
 *
 * A map would do the same, but V8 links the outgrown tables of a map that is filled and emptied for ever. Once one of
 * them is in the old generation, it keeps everything alive that waited later (ADR 10).
 */
const PLACES_MAX = 2 ** 20;

interface Place<T> {
  number: number;
  item: T | null;
}

export class Pending<T> {
  readonly #places: Place<T>[] = [];
  /** places where nothing waits */
  readonly #free: number[] = [];

  get isEmpty(): boolean {
    return this.#free.length === this.#places.length;
  }

  add(item: T): number {
    const at = this.#free.pop() ?? this.#places.length;
    if (at >= PLACES_MAX) throw new RangeError(`more than ${PLACES_MAX} items are pending`);
    const place = (this.#places[at] ??= { number: at, item });
    place.number += PLACES_MAX;
    place.item = item;
    return place.number;
  }

  /** @returns null when nothing waits under this number */
  take(number: number): T | null {
    const at = number % PLACES_MAX;
    const place = this.#places[at];
    if (place === undefined || place.number !== number) return null;
    const { item } = place;
    if (item === null) return null;
    place.item = null;
    this.#free.push(at);
    return item;
  }

  takeAll(): readonly T[] {
    return this.#places.flatMap(({ number }) => this.take(number) ?? []);
  }
}
