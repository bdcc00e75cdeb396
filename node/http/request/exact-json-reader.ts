/**
 * A slow but exact JSON reader. json.ts uses it for the few request bodies that JSON.parse might change silently. There
 * are three such cases:
 *
 * - An object has two members with the same name. JSON.parse keeps only the last member.
 * - A number does not fit into a double. JSON.parse rounds the number.
 * - A member's name is a single escape sequence, such as "\n". JSON.parse in Node.js 24 and 26 can misread such a name
 *   as a backslash. This happens if an earlier object had the name "\\" at the same position (nodejs/node#63785).
 *
 * The reader refuses the first two cases, and reads the third case correctly. An error message identifies the offending
 * value with a JSON pointer (RFC 6901).
 */
import { findEndOfString, isExactNumber } from './json-scan.ts';
import { HttpProblem } from '../../errors.ts';

/** Error messages quote at most this many characters of a JSON pointer or a number. */
const MAX_QUOTED_POINTER_LENGTH = 200;
const MAX_QUOTED_NUMBER_LENGTH = 40;

const WHITESPACE_PATTERN = /[ \t\n\r]*/y;
/** Matches a number, `true`, `false` or `null`. */
const LITERAL_PATTERN = /[-+.0-9a-zA-Z]+/y;

/** The attributes that a property has if it is created by assignment. */
const ORDINARY_PROPERTY_ATTRIBUTES = { configurable: true, enumerable: true, writable: true };

/**
 * Parses JSON text without changing any value.
 *
 * @param text Valid JSON. The reader does not check the syntax. It is recursive, so the caller must limit the nesting.
 * @throws HttpProblem if the text contains a duplicate member name or a number that a double cannot hold.
 */
export function readExactJson(text: string): unknown {
  return new ExactJsonReader(text).readValue();
}

/** A recursive descent parser. Each `read…` method consumes one value at the current position. */
class ExactJsonReader {
  readonly #text: string;
  #position = 0;
  /** The member names and array indexes that lead from the top level to the current value. */
  readonly #path: (string | number)[] = [];

  constructor(text: string) {
    this.#text = text;
  }

  readValue(): unknown {
    this.#skipWhitespace();
    switch (this.#text.charAt(this.#position)) {
      case '{':
        return this.#readObject();
      case '[':
        return this.#readArray();
      case '"':
        return this.#readString();
      default:
        return this.#readLiteral();
    }
  }

  #readObject(): Record<string, unknown> {
    const object: Record<string, unknown> = {};
    this.#skipPunctuation(); // Skips the opening brace.
    while (this.#advanceToNextItem('}')) this.#readMemberInto(object);
    return object;
  }

  #readMemberInto(object: Record<string, unknown>): void {
    this.#skipWhitespace();
    const name = this.#readString();
    this.#path.push(name);
    if (Object.hasOwn(object, name)) {
      throw new HttpProblem(
        'malformed-json',
        `An object in the body has two fields with the same name, at ${this.#describeLocation()}. Remove or ` +
          'rename one of the fields.',
      );
    }

    this.#skipPunctuation(); // Skips the colon.
    const value = this.readValue();
    if (name === '__proto__') {
      // An assignment would change the object's prototype. JSON.parse treats this name as an ordinary member.
      Object.defineProperty(object, name, { value, ...ORDINARY_PROPERTY_ATTRIBUTES });
    } else {
      object[name] = value;
    }
    this.#path.pop();
  }

  #readArray(): readonly unknown[] {
    const array: unknown[] = [];
    this.#skipPunctuation(); // Skips the opening bracket.
    while (this.#advanceToNextItem(']')) {
      this.#path.push(array.length);
      array.push(this.readValue());
      this.#path.pop();
    }
    return array;
  }

  #readString(): string {
    const start = this.#position;
    this.#position = findEndOfString(this.#text, start);
    // JSON.parse decodes the escape sequences, and returns a copy. A plain slice would keep the whole body in memory
    // for as long as the string is in use, for example as a cached key.
    return JSON.parse(this.#text.slice(start, this.#position)) as string;
  }

  /** Reads a number, `true`, `false` or `null`. */
  #readLiteral(): unknown {
    LITERAL_PATTERN.lastIndex = this.#position;
    const literal = LITERAL_PATTERN.exec(this.#text)?.[0] ?? '';
    this.#position += literal.length;

    if (literal === 'true') return true;
    if (literal === 'false') return false;
    if (literal === 'null') return null;
    if (isExactNumber(literal)) return Number(literal);

    const shownNumber = literal.slice(0, MAX_QUOTED_NUMBER_LENGTH);
    const location = this.#describeLocation();
    throw new HttpProblem(
      'bad-request',
      `The number ${shownNumber} at ${location} would lose precision as a 64-bit floating-point number. Send ` +
        'it as a string.',
    );
  }

  /**
   * Skips the comma before the next item of an object or array, if there is a comma.
   *
   * @returns False if the object or array ends here. Its closing character has then been skipped.
   */
  #advanceToNextItem(closingCharacter: '}' | ']'): boolean {
    this.#skipWhitespace();
    const character = this.#text[this.#position];
    if (character === closingCharacter || character === ',') this.#position += 1;
    return character !== closingCharacter;
  }

  /** Skips any whitespace and the one character that follows it. */
  #skipPunctuation(): void {
    this.#skipWhitespace();
    this.#position += 1;
  }

  #skipWhitespace(): void {
    WHITESPACE_PATTERN.lastIndex = this.#position;
    const whitespace = WHITESPACE_PATTERN.exec(this.#text)?.[0] ?? '';
    this.#position += whitespace.length;
  }

  /** Describes the location of the current value for an error message, normally as a quoted JSON pointer. */
  #describeLocation(): string {
    if (this.#path.length === 0) return 'the top level';

    const pointer = this.#path.map((segment) => `/${escapePointerSegment(segment)}`).join('');
    return JSON.stringify(pointer.slice(0, MAX_QUOTED_POINTER_LENGTH));
  }
}

/** Escapes the two characters that have a special meaning in a JSON pointer. */
function escapePointerSegment(segment: string | number): string {
  return String(segment).replaceAll('~', '~0').replaceAll('/', '~1');
}
