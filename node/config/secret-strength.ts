/**
 * Estimates whether a secret is easy to guess, so that secrets.ts can refuse it. A minimum length is not enough,
 * because the letter `a` repeated sixteen times would pass.
 *
 * Common words and separators are removed first. Of the remaining characters, only the *unpredictable* ones count. A
 * character is predictable in two cases:
 *
 * - It repeats an earlier pair of characters, like the last `y` in `xy7xy`.
 * - It continues a pattern, as in `aaa`, `1234` or `a1b2`.
 *
 * The check finds careless choices, not every bad secret. It refused none of 300,000 random secrets of 16 hex digits.
 */

/** A secret with fewer unpredictable characters than this is guessable. */
const MIN_UNPREDICTABLE_CHARACTERS = 8;

/** Defaults from installation guides, the most frequent passwords, and the words in this project's own examples. */
const COMMON_WORDS_TEXT = `
  password passwort passw0rd p@ssw0rd passphrase contrasena senha geheim segredo secret token bearer private shared key
  cluster lattice aethel string value change changeme replace insert example sample default please your here this
  admin administrator root user guest master super login letmein welcome test testing demo dummy fake insecure unsafe
  development dev production local qwertyuiop qwertzuiop azertyuiop asdfghjkl zxcvbnm yxcvbnm qwerty qwertz azerty
  asdfgh asdf foo bar baz iloveyou trustno monkey dragon sunshine football deadbeef cafebabe baadf00d feedface
  correcthorsebatterystaple`;
/** The longest words come first, so that `changeme` is removed as a whole and does not leave `me` behind. */
const COMMON_WORDS = COMMON_WORDS_TEXT.trim()
  .split(/\s+/)
  .toSorted((a, b) => b.length - a.length);
const COMMON_WORD_PATTERN = new RegExp(COMMON_WORDS.join('|'), 'g');
const SEPARATOR_PATTERN = /[\s._-]/g;
/** Matches at least 16 bytes in hex digits. */
const HEX_SECRET_PATTERN = /^(?:[0-9a-f]{2}){16,}$/i;

/** Returns whether the secret has fewer than eight characters beyond common words and patterns. */
export function isGuessable(secret: Uint8Array): boolean {
  const text = Buffer.from(secret).toString('latin1');
  const remainingText = text.toLowerCase().replace(SEPARATOR_PATTERN, '').replace(COMMON_WORD_PATTERN, '');

  const representations = [Buffer.from(remainingText, 'latin1')];
  // A secret in hex is also checked in decoded form, because a pattern such as `000102…` shows only in the bytes.
  if (HEX_SECRET_PATTERN.test(text)) representations.push(Buffer.from(text, 'hex'));
  return representations.some((bytes) => countUnpredictableBytes(bytes) < MIN_UNPREDICTABLE_CHARACTERS);
}

function countUnpredictableBytes(bytes: Uint8Array): number {
  if (bytes.length === 0) return 0;

  const seenPairs = new Set<number>();
  // A step is the difference between two neighbouring bytes. In `1234` all steps are equal. In `a1b2` two steps
  // alternate, so each step equals the second-last one.
  let lastStep: number | null = null;
  let secondLastStep: number | null = null;

  // The first byte is always unpredictable.
  let count = 1;
  for (let index = 1; index < bytes.length; index += 1) {
    const previousByte = bytes[index - 1] ?? 0;
    const currentByte = bytes[index] ?? 0;
    // This packs the two bytes into one number, so that a Set can compare pairs.
    const pair = previousByte * 256 + currentByte;
    const step = currentByte - previousByte;

    const continuesPattern = step === lastStep || step === secondLastStep;
    if (!seenPairs.has(pair) && !continuesPattern) count += 1;

    seenPairs.add(pair);
    secondLastStep = lastStep;
    lastStep = step;
  }
  return count;
}
