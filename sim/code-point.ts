/** Provides a fast-check generator of single Unicode characters, from which tests and the simulator build strings. */
import * as fc from 'fast-check';

// Surrogates are the code points that UTF-16 reserves for pairs. A lone surrogate is not valid text.
const FIRST_SURROGATE = 0xd800;
const SURROGATE_COUNT = 0x800;
const MAX_CODE_POINT = 0x10_ffff;

/**
 * Generates any code point except a surrogate. Use it as `fc.string({ unit: CODE_POINT })`.
 *
 * The strings are the same as with fast-check's own `unit: 'binary'`. That option first builds a table of all code
 * points, which takes two seconds in every test file.
 */
export const CODE_POINT = fc.nat(MAX_CODE_POINT - SURROGATE_COUNT).map(toCharacter, toCharacterIndex);

/** Returns the character at an index in the list of all code points that are not surrogates. */
function toCharacter(index: number): string {
  const codePoint = index < FIRST_SURROGATE ? index : index + SURROGATE_COUNT;
  return String.fromCodePoint(codePoint);
}

/**
 * The inverse of `toCharacter`. fast-check needs it to build its list of risky strings, such as `__proto__`, from this
 * generator.
 */
function toCharacterIndex(text: unknown): number {
  const codePoint = typeof text === 'string' ? text.codePointAt(0) : undefined;
  if (codePoint === undefined || String.fromCodePoint(codePoint) !== text)
    throw new Error('not one code point');
  return codePoint < FIRST_SURROGATE ? codePoint : codePoint - SURROGATE_COUNT;
}
