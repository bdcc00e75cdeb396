import fc from 'fast-check';

const SURROGATES_FROM = 0xd800;
const SURROGATES = 0x800;
const CODE_POINT_MAX = 0x10_ffff;

/**
 * Any code point but a surrogate: `fc.string({ unit: CODE_POINT })`. It draws the same strings as `unit: 'binary'`,
 * which first builds a table of all code points. That takes two seconds in every test file.
 */
export const CODE_POINT = fc.nat(CODE_POINT_MAX - SURROGATES).map(
  (n) => String.fromCodePoint(n < SURROGATES_FROM ? n : n + SURROGATES),
  // With this inverse, fast-check also tries strings such as `__proto__`.
  (text) => {
    const point = typeof text === 'string' ? text.codePointAt(0) : undefined;
    if (point === undefined || String.fromCodePoint(point) !== text) throw new Error('not one code point');
    return point < SURROGATES_FROM ? point : point - SURROGATES;
  },
);
