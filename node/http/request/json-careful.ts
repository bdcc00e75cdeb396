/**
 * Reads JSON member by member, for the few bodies that JSON.parse would change silently:
 *
 *   two members of one name     it keeps the last one
 *   numbers                     it rounds what a double cannot hold
 *   a name like "\\n"           V8 in Node 24 and 26 misreads a name that is a single escape as "\\", once it has seen
 *                               "\\" at the same position in another object (nodejs/node#63785)
 *
 * It tracks its position, so a refusal names the place as a JSON pointer (RFC 6901).
 */
import { endOfString, isExactNumber } from './json-scan.ts';
import { HttpProblem } from '../../errors.ts';

const POINTER_CHARS_MAX = 200;
const BLANK = /[ \t\n\r]*/y;
/** A number, true, false or null. */
const TOKEN = /[-+.0-9a-zA-Z]+/y;

/**
 * @param text valid JSON, nested no deeper than the stack allows
 * @throws HttpProblem for a value that cannot be stored unchanged
 */
export function readCarefully(text: string): unknown {
  return new Reader(text).value();
}

const MEMBER = { configurable: true, enumerable: true, writable: true };

class Reader {
  readonly #text: string;
  #at = 0;
  readonly #path: (string | number)[] = [];

  constructor(text: string) {
    this.#text = text;
  }

  value(): unknown {
    switch (this.#next()) {
      case '{':
        return this.#object();
      case '[':
        return this.#list();
      case '"':
        return this.#string();
      default:
        return this.#token();
    }
  }

  #object(): Record<string, unknown> {
    const object: Record<string, unknown> = {};
    this.#at += 1;
    if (this.#isAtEnd('}')) return object;
    do {
      this.#next();
      const name = this.#string();
      this.#path.push(name);
      if (Object.hasOwn(object, name)) {
        throw new HttpProblem(
          'malformed-json',
          `An object in the body has two members of the same name, at ${this.#place()}.`,
        );
      }
      this.#next();
      this.#at += 1;
      const value = this.value();
      // As in JSON.parse, `__proto__` is an ordinary member.
      if (name === '__proto__') Object.defineProperty(object, name, { value, ...MEMBER });
      else object[name] = value;
      this.#path.pop();
    } while (!this.#isAtEnd('}'));
    return object;
  }

  #list(): readonly unknown[] {
    const list: unknown[] = [];
    this.#at += 1;
    if (this.#isAtEnd(']')) return list;
    do {
      this.#path.push(list.length);
      list.push(this.value());
      this.#path.pop();
    } while (!this.#isAtEnd(']'));
    return list;
  }

  /** Skips the end of the container, or the comma before its next part. */
  #isAtEnd(end: '}' | ']'): boolean {
    const next = this.#next();
    if (next === end || next === ',') this.#at += 1;
    return next === end;
  }

  #string(): string {
    const start = this.#at;
    this.#at = endOfString(this.#text, start);
    // Parsing copies. A slice would keep the whole body alive for as long as its key is cached.
    return JSON.parse(this.#text.slice(start, this.#at)) as string;
  }

  #token(): unknown {
    TOKEN.lastIndex = this.#at;
    const token = TOKEN.exec(this.#text)?.[0] ?? '';
    this.#at += token.length;
    if (token === 'true' || token === 'false') return token === 'true';
    if (token === 'null') return null;
    if (!isExactNumber(token)) {
      throw new HttpProblem(
        'bad-request',
        `The number ${token.slice(0, 40)} at ${this.#place()} does not fit a double exactly; send it as a string.`,
      );
    }
    return Number(token);
  }

  /** Skips whitespace and returns the next character without consuming it. */
  #next(): string {
    BLANK.lastIndex = this.#at;
    this.#at += BLANK.exec(this.#text)?.[0].length ?? 0;
    return this.#text[this.#at] ?? '';
  }

  #place(): string {
    if (this.#path.length === 0) return 'the top level';
    const steps = this.#path.map((step) => `/${String(step).replaceAll('~', '~0').replaceAll('/', '~1')}`);
    return JSON.stringify(steps.join('').slice(0, POINTER_CHARS_MAX));
  }
}
