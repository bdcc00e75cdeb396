/**
 * Slots for long-lived connections, such as event streams. One address gets at most half of them. Some are reserved for
 * operators, so that other clients cannot lock an operator out.
 */
const ADDRESS_SHARE = 1 / 2;
const RESERVE_SHARE = 1 / 8;

export class Places {
  readonly #max: number;
  readonly #byAddress = new Map<string, number>();
  #taken = 0;

  constructor(max: number) {
    this.#max = max;
  }

  /**
   * @param address see `addressGroup`
   * @param isOperator operators are limited only by the total number of slots
   * @returns a function that frees the slot; null when no slot is free
   */
  take(address: string, isOperator: boolean): (() => void) | null {
    const ofAddress = this.#byAddress.get(address) ?? 0;
    const most = isOperator ? this.#max : this.#max - Math.floor(this.#max * RESERVE_SHARE);
    const isFull = this.#taken >= most || (!isOperator && ofAddress >= this.#max * ADDRESS_SHARE);
    if (isFull) return null;
    this.#taken += 1;
    this.#byAddress.set(address, ofAddress + 1);
    return () => {
      this.#taken -= 1;
      const left = (this.#byAddress.get(address) ?? 1) - 1;
      if (left > 0) this.#byAddress.set(address, left);
      else this.#byAddress.delete(address);
    };
  }
}
