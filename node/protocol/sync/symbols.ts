/**
 * The second strategy, for what version vectors cannot explain: a hole, a restored backup, a damaged disk, an
 * equivocating author. The peer sends coded symbols of its set of records, as many as the estimated difference needs.
 * Subtracting ours leaves the short ids of exactly the records that one side lacks.
 *
 * Costs about 15 bytes a difference and one round trip, two if the estimate was low. Now and then the symbols do not
 * decode; then the descent takes over.
 *
 * @see Yang, Gilad, Alizadeh, "Practical Rateless Set Reconciliation", SIGCOMM 2024
 */
import type { Digest } from '../ids.ts';
import type { Replica } from '../state/replica.ts';
import { CELL_BYTES } from '../state/sketch/coded-symbols.ts';
import { Decoder } from '../state/sketch/decoder.ts';
import { FIRST_CELLS, MORE_MIN } from './options.ts';
import type { SyncReply, SyncRequest } from './messages.ts';
import type { Transfers } from './transfers.ts';

export class Symbols {
  readonly #transfers: Transfers;
  /** in one reply */
  readonly #cellsMax: number;
  #decoder: Decoder | null = null;
  #received = 0;
  /** the peer's root with the first cells; cells of another state would not fit */
  #root: Digest | null = null;
  /** cells asked for; 0 leaves it to the peer, null asks nothing */
  #asked: number | null = null;
  /** why the descent has to take over, once it is known */
  failure: string | null = null;
  isDecoded = false;

  /** @param bytesMax of the cells in one reply */
  constructor(transfers: Transfers, bytesMax: number) {
    this.#cellsMax = Math.floor(bytesMax / CELL_BYTES);
    this.#transfers = transfers;
  }

  next(replica: Replica): SyncRequest | null {
    if (this.isDecoded || this.failure !== null) return null;
    const { estimator, symbols } = replica.sketch;
    const more = Math.max(MORE_MIN, Math.ceil(this.#received / 2));
    // The peer does not know our limit, so it chooses the count only if all cells would fit.
    const first = symbols.cells <= this.#cellsMax ? 0 : FIRST_CELLS;
    const count = Math.min(
      this.#received === 0 ? first : more,
      this.#cellsMax,
      symbols.cells - this.#received,
    );
    if (this.#received > 0 && count === 0) {
      this.failure = 'symbols_exhausted';
      return null;
    }
    this.#asked = count;
    return {
      type: 'sketch',
      root: replica.root(),
      estimator: count === 0 ? estimator.encode() : new Uint8Array(),
      from: this.#received,
      count,
    };
  }

  /** @returns what is wrong with the reply; null when nothing is */
  take(reply: SyncReply, replica: Replica): string | null {
    const asked = this.#asked;
    this.#asked = null;
    if (asked === null || reply.type !== 'cells') return 'wrong_reply_type';
    const { symbols } = replica.sketch;
    const count = reply.cells.length / CELL_BYTES;
    // Repeated short replies would each cost us a pass over all ids found so far.
    if (reply.from !== this.#received || (asked > 0 && count > 0 && count !== asked)) return 'wrong_cells';
    if (count === 0 || reply.from + count > symbols.cells) {
      this.failure = 'too_many_differences';
      return null;
    }
    if (this.#root !== null && reply.root !== this.#root) {
      this.failure = 'symbols_moved';
      return null;
    }
    this.#root = reply.root;
    this.#decoder ??= new Decoder(symbols);
    this.#decoder.add(reply.cells);
    this.#received += count;
    if (this.#decoder.isDone) this.#sort(this.#decoder, replica);
    else if (this.#decoder.isStuck) this.failure = 'symbols_did_not_decode';
    return null;
  }

  #sort(decoder: Decoder, replica: Replica): void {
    const shorts = decoder.differences();
    this.isDecoded = true;
    // The states differ but the symbols are equal: two records have the same short id.
    if (shorts.length === 0) this.failure = 'symbols_show_nothing';
    for (const short of shorts) {
      const [ours] = replica.ofShort(short, 'stub');
      if (ours === undefined) this.#transfers.listTheirsShort(short);
      else this.#transfers.listOurs(ours.id);
    }
  }
}
