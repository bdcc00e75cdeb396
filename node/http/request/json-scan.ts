/**
 * Scans JSON text that JSON.parse has already accepted, and detects anything that JSON.parse or JSON.stringify would
 * change. json.ts runs this single pass over every request body, so the code avoids allocations.
 */

/** The result of scanning a JSON text. */
export interface JsonScanResult {
  /** The deepest nesting of arrays and objects. */
  readonly maxDepth: number;
  /** The total number of members in all objects, including members with duplicate names. */
  readonly memberCount: number;
  /**
   * Whether the text must be parsed with `readExactJson` instead of JSON.parse. That is the case if the text has one of
   * these risky tokens:
   * - a number that a double cannot hold
   * - a negative zero, whose sign JSON.stringify drops
   * - a member name with an escape sequence, which a bug in V8 can misread (see exact-json-reader.ts)
   */
  readonly needsExactReader: boolean;
}

/** A longer number never counts as exact. No double needs more than 770 digits to be written exactly. */
const MAX_NUMBER_LENGTH = 800;
/** A double preserves every decimal number that has at most this many significant digits. */
const ALWAYS_EXACT_DIGITS = 15;
/** Captures the sign, the integer digits, the fraction digits and the exponent of a JSON number. */
const NUMBER_PATTERN = /^(-?)(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/;

// The character codes that the scanner recognises.
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const COLON = 0x3a;
const OPEN_BRACE = 0x7b;
const CLOSE_BRACE = 0x7d;
const OPEN_BRACKET = 0x5b;
const CLOSE_BRACKET = 0x5d;
const MINUS = 0x2d;
const PLUS = 0x2b;
const DECIMAL_POINT = 0x2e;
const LOWERCASE_E = 0x65;
const UPPERCASE_E = 0x45;
const DIGIT_ZERO = 0x30;
const DIGIT_NINE = 0x39;

/** Scans a text, which must be valid JSON. */
export function scanJson(text: string): JsonScanResult {
  let currentDepth = 0;
  let deepestNesting = 0;
  let colonCount = 0;
  let hasRiskyToken = false;
  let lastStringStart = 0;
  let lastStringEnd = 0;

  let position = 0;
  while (position < text.length) {
    switch (text.charCodeAt(position)) {
      case QUOTE:
        lastStringStart = position;
        lastStringEnd = findEndOfString(text, position);
        position = lastStringEnd;
        break;
      case COLON:
        // Outside strings, each colon belongs to one member, and the last string was the name of that member.
        colonCount += 1;
        if (!hasRiskyToken) hasRiskyToken = hasEscapeSequence(text, lastStringStart, lastStringEnd);
        position += 1;
        break;
      case OPEN_BRACE:
      case OPEN_BRACKET:
        currentDepth += 1;
        if (currentDepth > deepestNesting) deepestNesting = currentDepth;
        position += 1;
        break;
      case CLOSE_BRACE:
      case CLOSE_BRACKET:
        currentDepth -= 1;
        position += 1;
        break;
      default: {
        const numberEnd = findEndOfNumber(text, position);
        const isNumber = numberEnd > position;
        if (isNumber && !hasRiskyToken) hasRiskyToken = !survivesRoundTrip(text.slice(position, numberEnd));
        position = isNumber ? numberEnd : position + 1;
      }
    }
  }
  return { maxDepth: deepestNesting, memberCount: colonCount, needsExactReader: hasRiskyToken };
}

/**
 * Returns whether a JSON number keeps its decimal value when it is read as a double and written again.
 *
 * For example, `1.0`, `1e2` and `0.1` keep their values. `12345678901234567890`, `0.1000000000000000055`, `1e400` and
 * `1e-400` do not.
 */
export function isExactNumber(numberText: string): boolean {
  const isShortWithoutExponent = numberText.length <= ALWAYS_EXACT_DIGITS && !/[eE]/.test(numberText);
  if (isShortWithoutExponent) return true;
  if (numberText.length > MAX_NUMBER_LENGTH) return false;

  const value = Number(numberText);
  const rewrittenText = String(value);
  if (rewrittenText === numberText) return true;
  if (!Number.isFinite(value)) return false;

  return normalizeNumberText(numberText) === normalizeNumberText(rewrittenText);
}

/**
 * Returns the position after the closing quote of a JSON string.
 *
 * @param start The position of the opening quote.
 */
export function findEndOfString(text: string, start: number): number {
  // In the common case, the next quote has no backslash before it, and therefore closes the string.
  const nextQuote = text.indexOf('"', start + 1);
  if (nextQuote >= 0 && text.charCodeAt(nextQuote - 1) !== BACKSLASH) return nextQuote + 1;

  let position = start + 1;
  while (position < text.length) {
    const code = text.charCodeAt(position);
    if (code === QUOTE) break;
    // A backslash escapes the following character, so both are skipped.
    position += code === BACKSLASH ? 2 : 1;
  }
  return position + 1;
}

function hasEscapeSequence(text: string, start: number, end: number): boolean {
  for (let position = start; position < end; position++) {
    if (text.charCodeAt(position) === BACKSLASH) return true;
  }
  return false;
}

/** Returns whether JSON.parse and JSON.stringify preserve the number. JSON.stringify drops the sign of -0. */
function survivesRoundTrip(numberText: string): boolean {
  if (!isExactNumber(numberText)) return false;

  const isNegativeZero = numberText.startsWith('-0') && Number(numberText) === 0;
  return !isNegativeZero;
}

/**
 * Rewrites a number so that equal values have equal texts. The result consists of the sign, the digits without leading
 * or trailing zeros, and a power of ten. For example, `-12300e-1` becomes `-123e1`, and every zero becomes `0`.
 */
function normalizeNumberText(numberText: string): string {
  const match = NUMBER_PATTERN.exec(numberText);
  if (match === null) return numberText;

  const [, sign = '', integerDigits = '', fractionDigits = '', exponentText = '0'] = match;
  const digits = integerDigits + fractionDigits;
  let start = 0;
  let end = digits.length;
  while (start < end && digits[start] === '0') start += 1;
  while (end > start && digits[end - 1] === '0') end -= 1;
  if (start === end) return '0';

  // Joining the digits has multiplied the value by 10 for each fraction digit, and dropping the trailing zeros has
  // divided it by 10 for each zero. The exponent makes up for both.
  const trailingZeroCount = digits.length - end;
  const exponent = Number(exponentText) - fractionDigits.length + trailingZeroCount;
  return `${sign}${digits.slice(start, end)}e${exponent}`;
}

/** Returns the position after the number that begins at `start`. If no number begins there, returns `start`. */
function findEndOfNumber(text: string, start: number): number {
  const firstCode = text.charCodeAt(start);
  if (firstCode !== MINUS && !isDigit(firstCode)) return start;

  let position = start + 1;
  while (position < text.length && isNumberCharacter(text.charCodeAt(position))) position += 1;
  return position;
}

function isNumberCharacter(code: number): boolean {
  return (
    isDigit(code) ||
    code === MINUS ||
    code === PLUS ||
    code === DECIMAL_POINT ||
    code === LOWERCASE_E ||
    code === UPPERCASE_E
  );
}

function isDigit(code: number): boolean {
  return code >= DIGIT_ZERO && code <= DIGIT_NINE;
}
