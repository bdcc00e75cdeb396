/**
 * Keeps track of where the records of each key are in memory, for record-store.ts.
 *
 * Every key has a cell, which is identified by a small number that stays the same for as long as the key exists. The
 * indexes refer to cells, so they need no update when the allocator moves a record. A cell holds the position of one
 * record. If a key has several conflicting records, the additional positions are kept in a separate map.
 */
import type { BlockPosition } from './block-allocator.ts';
import { WORD_BYTES } from './digest-buffers.ts';
import { Slab } from './slab.ts';

/** Cells are allocated in chunks of 2^14, which take 64 KiB. */
const CELLS_PER_CHUNK_LOG2 = 14;
/** A cell consists of one 32-bit word, which holds the position. This is the index of that word. */
const POSITION_WORD = 0;

export class KeyCells {
  readonly #cells = new Slab(WORD_BYTES, CELLS_PER_CHUNK_LOG2);
  readonly #additionalPositionsByCell = new Map<number, readonly BlockPosition[]>();

  /** The memory that the cells take, without the additional positions. */
  get heldBytes(): number {
    return this.#cells.heldBytes;
  }

  /** Creates a cell for a key with one record, and returns the cell's number, which is never 0. */
  create(position: BlockPosition): number {
    const cell = this.#cells.allocate();
    this.#setFirstPosition(cell, position);
    return cell;
  }

  /** Allows the cell's number to be reused for another key. */
  free(cell: number): void {
    this.#cells.free(cell);
  }

  getFirstPosition(cell: number): BlockPosition {
    return this.#cells.readWord(cell, POSITION_WORD);
  }

  listPositions(cell: number): readonly BlockPosition[] {
    const firstPosition = this.getFirstPosition(cell);
    const additionalPositions = this.#additionalPositionsByCell.get(cell);
    return additionalPositions === undefined ? [firstPosition] : [firstPosition, ...additionalPositions];
  }

  /** Replaces all positions of a cell. An empty list leaves a stale first position, so the cell must then be freed. */
  setPositions(cell: number, positions: readonly BlockPosition[]): void {
    const [firstPosition, ...additionalPositions] = positions;
    if (firstPosition !== undefined) this.#setFirstPosition(cell, firstPosition);

    if (additionalPositions.length === 0) this.#additionalPositionsByCell.delete(cell);
    else this.#additionalPositionsByCell.set(cell, additionalPositions);
  }

  /** Replaces one position of a cell. Returns false, and changes nothing, if the cell does not have `oldPosition`. */
  replacePosition(cell: number, oldPosition: BlockPosition, newPosition: BlockPosition): boolean {
    if (this.getFirstPosition(cell) === oldPosition) {
      this.#setFirstPosition(cell, newPosition);
      return true;
    }

    const additionalPositions = this.#additionalPositionsByCell.get(cell);
    if (additionalPositions === undefined || !additionalPositions.includes(oldPosition)) return false;

    const updatedPositions = additionalPositions.map((position) =>
      position === oldPosition ? newPosition : position,
    );
    this.#additionalPositionsByCell.set(cell, updatedPositions);
    return true;
  }

  #setFirstPosition(cell: number, position: BlockPosition): void {
    this.#cells.writeWord(cell, POSITION_WORD, position);
  }
}
