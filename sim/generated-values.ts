/**
 * The keys, numbers and times-to-live that the simulator's swarm and the gate's clients write. fast-check draws them,
 * because it prefers the values at which programs break: the ends of a range, -0, and names such as `__proto__`.
 */
import fc from 'fast-check';
import { CODE_POINT } from './code-point.ts';
import { below, type Rng } from './rng.ts';

/** The longest time-to-live that the API accepts: ten years. */
export const TTL_MAX_MS = 315_576_000_000;

/** Characters that mean something in a URL, in JSON or in an event stream, and the ends of the ranges of UTF-8. */
const SPECIAL_CHARACTER = fc.constantFrom(
  ...Array.from('/.%?#&=+ "\\\0\t\n\r\x7f\x80\u0301\u07ff\u0800\u2028\ud7ff\ue000\ufeff\ufffd\uffff'),
  '\u{10000}',
  '\u{10ffff}',
);

const TEXT = fc.oneof(
  fc.string({ unit: CODE_POINT }),
  fc.string({ unit: SPECIAL_CHARACTER }),
  fc.string({ unit: fc.oneof(CODE_POINT, SPECIAL_CHARACTER, fc.constantFrom('a', 'b')), size: 'medium' }),
);

/** Every number that JSON can hold. */
const NUMBER = fc.oneof(
  fc.double({ noNaN: true, noDefaultInfinity: true }),
  fc.maxSafeInteger(),
  fc.float({ noNaN: true, noDefaultInfinity: true }),
);

/** The share of the texts that have exactly the greatest length. */
const LONGEST_SHARE = 0.05;

/** Draws well-formed Unicode text of at most `bytesMax` bytes of UTF-8. The text may be empty. */
export function drawText(rng: Rng, bytesMax: number): string {
  const drawn = drawValue(rng, TEXT);
  const isLongest = rng() < LONGEST_SHARE;
  const candidate = isLongest ? drawn.repeat(bytesMax) : drawn;

  // The encoder writes only whole characters.
  const { read, written } = new TextEncoder().encodeInto(candidate, new Uint8Array(bytesMax));
  const padding = isLongest ? 'x'.repeat(bytesMax - written) : '';
  return candidate.slice(0, read) + padding;
}

/** Draws a finite number, and returns its JSON text. Unlike `JSON.stringify`, the text keeps the sign of -0. */
export function drawNumberText(rng: Rng): string {
  const number = drawValue(rng, NUMBER);
  return Object.is(number, -0) ? '-0' : String(number);
}

/** Draws a time-to-live in ms. Both ends of the range are included. */
export function drawTtlMs(rng: Rng, range: { readonly min: number; readonly max: number }): number {
  return drawValue(rng, fc.integer(range));
}

function drawValue<T>(rng: Rng, arbitrary: fc.Arbitrary<T>): T {
  const [value] = fc.sample(arbitrary, { seed: below(rng, 2 ** 31), numRuns: 1 });
  if (value === undefined) throw new Error('fast-check drew no value');
  return value;
}
