/**
 * Computes a running hash of everything that happens in a simulation, so that two runs with equal hashes are known to
 * have behaved identically. A run may have thirty million steps, so each step uses only cheap 32-bit arithmetic, and
 * SHA-256 is applied once at the end.
 *
 * The hash is the same on every machine that runs the same JavaScript engine, because all times are sums and products
 * of IEEE 754 doubles and integers. Neither the simulator nor the protocol depends on Math.pow, log, exp or sin, on a
 * real clock, on a locale, or on any iteration order other than insertion order.
 */
import { hash } from 'node:crypto';

/** The constants of MurmurHash3's 32-bit mixing step. Both multipliers are odd. */
const MURMUR_FIRST_MULTIPLIER = 0xcc9e_2d51;
const MURMUR_SECOND_MULTIPLIER = 0x1b87_3593;
const MURMUR_INCREMENT = 0xe654_6b64;
/** The 32-bit prime of the FNV hash. */
const FNV_PRIME = 0x0100_0193;

/** Input codes are less than this limit, so a host number and an input code can be packed into one integer. */
const INPUT_CODE_LIMIT = 64;

/** The running hash of one simulated world. In this class, the operation `| 0` truncates a number to 32 bits. */
export class Trace {
  // The state consists of two 32-bit words, which start with arbitrary constants.
  #murmurState = 0x9e37_79b9 | 0;
  #fnvState = 0x243f_6a88;
  #entryCount = 0;

  /** The number of inputs and texts that have been added. */
  get entryCount(): number {
    return this.#entryCount;
  }

  /**
   * Adds an input that a host has processed.
   *
   * @param timeMs The virtual time. It is hashed with a precision of one microsecond.
   * @param inputCode A small number that identifies the type of the input.
   */
  addInput(timeMs: number, hostNumber: number, inputCode: number): void {
    this.#entryCount += 1;
    this.#mix((timeMs * 1_000) | 0);
    this.#mix(hostNumber * INPUT_CODE_LIMIT + inputCode);
  }

  /** Adds any text, together with the virtual time. */
  addText(timeMs: number, text: string): void {
    this.#entryCount += 1;
    this.#mix((timeMs * 1_000) | 0);
    for (let index = 0; index < text.length; index += 1) this.#mix(text.charCodeAt(index));
  }

  /** Returns the hash of all entries so far, as 64 hexadecimal digits. */
  computeHash(): string {
    const stateText = `${this.#entryCount} ${this.#murmurState >>> 0} ${this.#fnvState >>> 0}`;
    return hash('sha256', stateText, 'hex');
  }

  #mix(value: number): void {
    // The first word is updated with one round of MurmurHash3.
    const multipliedValue = Math.imul(value, MURMUR_FIRST_MULTIPLIER);
    const scrambledValue = Math.imul(rotateLeft(multipliedValue, 15), MURMUR_SECOND_MULTIPLIER);
    const rotatedState = rotateLeft(this.#murmurState ^ scrambledValue, 13);
    this.#murmurState = (Math.imul(rotatedState, 5) + MURMUR_INCREMENT) | 0;

    // The second word is updated with one round of FNV-1a, and also absorbs part of the first word.
    const fnvRound = Math.imul(this.#fnvState ^ value, FNV_PRIME);
    this.#fnvState = (fnvRound + (this.#murmurState >>> 7)) | 0;
  }
}

function rotateLeft(word: number, bitCount: number): number {
  return (word << bitCount) | (word >>> (32 - bitCount));
}
