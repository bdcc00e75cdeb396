/**
 * Generates random keys, numbers and times-to-live for the clients of the simulator and of the chaos tests in gate/.
 * The values come from fast-check, because that library favours values that tend to break programs: the ends of a
 * range, -0, and names such as `__proto__`.
 */
import * as fc from 'fast-check';
import { xorshift128plus } from 'pure-rand/generator/xorshift128plus';
import { CODE_POINT } from './code-point.ts';
import { pickIntegerBelow, type Rng } from './rng.ts';

/** The longest time-to-live that the API accepts: ten years. */
export const MAX_TTL_MS = 315_576_000_000;

/**
 * The characters that have a special meaning in a URL, in JSON or in an event stream. Also the characters at which the
 * length of the UTF-8 encoding changes, such as U+007F (one byte) and U+0080 (two bytes).
 */
const SPECIAL_CHARACTER = fc.constantFrom(
  ...Array.from('/.%?#&=+ "\\\0\t\n\r\x7f\x80\u0301\u07ff\u0800\u2028\ud7ff\ue000\ufeff\ufffd\uffff'),
  '\u{10000}',
  '\u{10ffff}',
);

/** Text from any characters, from special characters only, or from a mixture. `CODE_POINT` is any Unicode character. */
const TEXT = fc.oneof(
  fc.string({ unit: CODE_POINT }),
  fc.string({ unit: SPECIAL_CHARACTER }),
  fc.string({ unit: fc.oneof(CODE_POINT, SPECIAL_CHARACTER, fc.constantFrom('a', 'b')), size: 'medium' }),
);

/** Any number that JSON can represent. */
const NUMBER = fc.oneof(
  fc.double({ noNaN: true, noDefaultInfinity: true }),
  fc.maxSafeInteger(),
  fc.float({ noNaN: true, noDefaultInfinity: true }),
);

/** fast-check favours extreme values in one of this many samples. */
const BIAS_FACTOR = 2;

/** The fraction of the generated texts that have exactly the maximum length. */
const MAX_LENGTH_FRACTION = 0.05;

/** Generates well-formed Unicode text that takes at most `maxBytes` bytes in UTF-8. The text may be empty. */
export function generateText(rng: Rng, maxBytes: number): string {
  const baseText = sampleValue(rng, TEXT);
  const shouldFillToMaximum = rng() < MAX_LENGTH_FRACTION;
  const text = shouldFillToMaximum ? baseText.repeat(maxBytes) : baseText;

  // The encoder stops before the first character that does not fit completely, which shows where to cut the text.
  const buffer = new Uint8Array(maxBytes);
  const { read: fittingLength, written: usedBytes } = new TextEncoder().encodeInto(text, buffer);
  const padding = shouldFillToMaximum ? 'x'.repeat(maxBytes - usedBytes) : '';
  return text.slice(0, fittingLength) + padding;
}

/** Generates a finite number, and returns its JSON text. Unlike `JSON.stringify`, the text keeps the sign of -0. */
export function generateNumberText(rng: Rng): string {
  const number = sampleValue(rng, NUMBER);
  return Object.is(number, -0) ? '-0' : String(number);
}

/** Generates a time-to-live in ms. Both ends of the range are included. */
export function generateTtlMs(rng: Rng, range: { readonly min: number; readonly max: number }): number {
  return sampleValue(rng, fc.integer(range));
}

/**
 * Takes one sample from a fast-check generator. The sample's seed comes from `rng`, so the result is reproducible.
 * `fc.sample` would give the same value, but it is asynchronous, and a step of the simulator cannot wait.
 */
function sampleValue<T>(rng: Rng, arbitrary: fc.Arbitrary<T>): T {
  const source = xorshift128plus(pickIntegerBelow(rng, 2 ** 31));
  // The first numbers after similar seeds are similar, and a jump skips them.
  source.jump();
  return arbitrary.generate(new fc.Random(source), BIAS_FACTOR).value;
}
