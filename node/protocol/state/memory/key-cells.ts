/**
 * The positions of each key's records. A key has a cell, a small number that stays the same while the key exists. The
 * cell holds the position of one record; further ones, those of a conflict, are kept beside the cells.
 */
import type { Position } from './blocks.ts';
import { Slab } from './slab.ts';

/** A chunk of cells takes 64 KiB. */
const CELL_SHIFT = 14;

/** Maps each key's cell number to the positions of its records. */
export class KeyCells {
  readonly #cells = new Slab(4, CELL_SHIFT);
  readonly #others = new Map<number, readonly Position[]>();

  /** Memory held. */
  get bytes(): number {
    return this.#cells.bytes;
  }

  /** A cell with one record. */
  add(position: Position): number {
    const cell = this.#cells.allocate();
    this.#setFirst(cell, position);
    return cell;
  }

  free(cell: number): void {
    this.#cells.free(cell);
  }

  first(cell: number): Position {
    return this.#cells.chunk(cell).words[this.#cells.word(cell)] ?? 0;
  }

  all(cell: number): readonly Position[] {
    const first = this.first(cell);
    const others = this.#others.get(cell);
    return others === undefined ? [first] : [first, ...others];
  }

  set(cell: number, [first, ...others]: readonly Position[]): void {
    if (first !== undefined) this.#setFirst(cell, first);
    if (others.length === 0) this.#others.delete(cell);
    else this.#others.set(cell, others);
  }

  /** @returns whether `from` was one of the cell's positions */
  replace(cell: number, from: Position, to: Position): boolean {
    if (this.first(cell) === from) {
      this.#setFirst(cell, to);
      return true;
    }
    const others = this.#others.get(cell);
    if (others?.includes(from) !== true) return false;
    this.#others.set(
      cell,
      others.map((position) => (position === from ? to : position)),
    );
    return true;
  }

  #setFirst(cell: number, position: Position): void {
    this.#cells.chunk(cell).words[this.#cells.word(cell)] = position;
  }
}
