/**
 * Hides the private values that the lab knows, such as those of the job's environment, on the console and in the local
 * files of a run. A value is private unless it is evidently harmless. Its name plays no part.
 *
 * The lab cannot know the data of the system under test, so this is not enough for files that leave the machine. Those
 * are made from what the lab can vouch for (../../report/shared/folder.ts).
 */
import { existsSync } from 'node:fs';
import { unescape as unescapeUrl } from 'node:querystring';
import { parseJsonOrKeepText } from './json.ts';
import { mapValues } from './map-values.ts';
import { isPlainName, isPlainWord, mask } from './plain-words.ts';

export const REDACTED = '[redacted]';

/**
 * The places in which URLs (RFC 3986), HTTP (RFC 9110) and cookies (RFC 6265) carry credentials. These are hidden even
 * if they are not registered. The first group captures the credential, and the flag `d` reports its position.
 */
const CREDENTIAL_PATTERNS = [
  // Example: scheme://user:SECRET@host
  /:\/\/[^\s:/@]*:([^\s/"]+)@/dg,
  // Example: /path?name=SECRET
  /[?&][\w-]{1,50}=([^\s"'&]{8,})/dg,
  // Example: Bearer SECRET
  /\b(?:Bearer|Basic) +([\w.~+/=-]{16,})/dg,
  // Examples: Authorization: Scheme SECRET, and Cookie: SECRET
  /\b(?:authorization|cookie)["']?: *["']?([^\r\n"']+)/dgi,
];

/** A shorter value occurs in almost any text by chance. */
const MIN_VALUE_LENGTH = 4;
/** A program may also print one part of a value, such as a cookie's content. Shorter parts are ignored. */
const MIN_PART_LENGTH = 6;
const PART_SEPARATORS = /[\s:/@?&=;,"'<>{}[\]]+/;
/** In a value with blanks, such as a commit's message, a part that matches this pattern is an ordinary word. */
const PROSE_WORD = /^\p{L}{1,12}[.!)]?$/u;
/** Matches a port, a size, a duration, a version or an IPv4 address. */
const SMALL_QUANTITY = /^(\d{1,5}[a-z%]{0,3}|v?\d{1,3}(\.\d{1,3}){1,3})$/i;
/** Matches an absolute path or a list of such paths, and captures the first directory. No mail address fits. */
const FILE_PATH = /^(\/[\w.-]+)(?:[\w.+/: -]|(?<=\/)@)*$/;
/** The directories that are usual in containers, although this machine may not have them. */
const CONTAINER_DIRECTORIES = ['/app', '/data'];
/**
 * The lab truncates long responses, possibly in the middle of a value. It therefore also hides fragments of values,
 * which are their substrings of this length. A shorter value is hidden only as a whole.
 */
const FRAGMENT_LENGTH = 8;
/** Matches the keys and values that the lab's own clients write, which are never secret. */
const LAB_GENERATED_VALUE = /^(v|key-)\d+$/;

/** A range of a text, from `start` up to but not including `end`. */
interface Span {
  readonly start: number;
  end: number;
}

/** Collects the private values of one system, and removes them from texts and from JSON values. */
export class Secrets {
  readonly #fragments = new Set<string>();
  /** The first characters of each fragment, as a number. Most positions of a long log need no further lookup. */
  readonly #fragmentHeads = new Set<number>();
  /** The values with blanks. They are hidden only as a whole, because their fragments occur in ordinary sentences. */
  readonly #phrases = new Set<string>();
  /** Maps each value that contains a secret to the placeholder that replaces it in the history of the run. */
  readonly #aliases = new Map<string, string>();
  readonly #publicNames: readonly string[];

  /**
   * @param publicNames names that the files of a run always show, such as the names of nodes. Suppose that a node and
   *   its password are both `billing`. Hiding the node's name would reveal the password. A public name is therefore
   *   hidden only in the place of a credential, or as part of a longer value.
   */
  constructor(publicNames: readonly string[] = []) {
    this.#publicNames = publicNames;
  }

  /** Registers every string in a value of any shape, such as an environment or the response to a login. */
  register(values: unknown): void {
    for (const text of listStrings(values)) {
      const json = /^\s*[[{]/.test(text) ? parseJsonOrKeepText(text) : text;
      if (typeof json === 'string') this.#registerText(text.trim());
      else this.register(json);
    }
  }

  /**
   * Registers the values in a command line: those of long options and of assignments, and the credentials in URLs. The
   * other arguments name programs and files, which a stack trace must be able to show.
   */
  registerCommand(command: unknown): void {
    const commandLine = listStrings(command).join(' ');
    const values = commandLine.matchAll(/(?:(?<!\S)--[\w-]+ +(?!-)|\w=)["']?([^\s"']+)/g);
    this.register(Array.from(values, ([, value]) => value));
    this.register(findCredentials(commandLine).map(({ start, end }) => commandLine.slice(start, end)));
  }

  /** Registers all values that the other instance has registered. */
  copyFrom(other: Secrets): void {
    for (const fragment of other.#fragments) this.#addFragment(fragment);
    for (const phrase of other.#phrases) this.#phrases.add(phrase);
  }

  /** Returns whether a value is evidently harmless, such as `true`, `8080`, `production` or the name of a service. */
  isHarmless(value: string): boolean {
    if (value.length < MIN_VALUE_LENGTH || SMALL_QUANTITY.test(value)) return true;
    if (this.#publicNames.includes(value)) return true;
    // A file name such as `server.js` is harmless too.
    if (value.split('.', 3).every(isPlainWord) && isPlainName(value)) return true;

    const firstDirectory = FILE_PATH.exec(value)?.[1];
    if (firstDirectory === undefined) return false;
    return CONTAINER_DIRECTORIES.includes(firstDirectory) || existsSync(firstDirectory);
  }

  /** Returns the text with each private value replaced by `[redacted]`. */
  redact(text: string): string {
    return this.#replace(text, () => REDACTED);
  }

  /** Masks each private value in the path of a URL, and keeps the length of each segment. */
  maskInRoute(route: string): string {
    return this.#replace(route, (value) => value.split('/').map(mask).join('/'));
  }

  /** Replaces the letters and digits of each private value with `x` and `0`, so that the text keeps its shape. */
  disguise(text: string): string {
    return this.#replace(text, (value) => value.replaceAll(/\p{L}/gu, 'x').replaceAll(/\d/g, '0'));
  }

  /**
   * Returns a copy of a JSON value in which every string value is redacted. The keys of objects stay unchanged.
   *
   * @param replacesWholeStrings whether a string that contains a secret is replaced completely
   */
  redactJson<Json>(json: Json, replacesWholeStrings = false): Json {
    const redactValue = (_key: string, value: unknown): unknown => {
      if (typeof value !== 'string') return value;

      const redactedValue = this.redact(value);
      const containsSecret = redactedValue !== value;
      return containsSecret && replacesWholeStrings ? REDACTED : redactedValue;
    };
    return JSON.parse(JSON.stringify(json), redactValue) as Json;
  }

  /**
   * Redacts a JSON value whose keys may contain secrets too, such as a response of the system under test.
   *
   * @returns a redacted copy of the value. If a key contains a secret, returns the redacted JSON text instead.
   */
  redactJsonAndKeys(json: unknown): unknown {
    const redactedJson = this.redactJson(json);
    const hasPrivateKey = listKeys(json).some((key) => this.redact(key) !== key);
    return hasPrivateKey ? this.redact(JSON.stringify(redactedJson)) : redactedJson;
  }

  /**
   * Returns a numbered placeholder for a value that contains a secret, and any other value unchanged. Equal values get
   * the same placeholder and different values get different ones, so the checkers' results do not change.
   */
  getAlias(value: string): string {
    if (LAB_GENERATED_VALUE.test(value) || this.redact(value) === value) return value;

    const alias = this.#aliases.get(value) ?? `${REDACTED} ${this.#aliases.size + 1}`;
    this.#aliases.set(value, alias);
    return alias;
  }

  #replace(text: string, getReplacement: (value: string) => string): string {
    const valueSpans = mergeSpans(this.#findFragments(text)).filter((span) => !this.#isPublic(text, span));

    let result = '';
    let position = 0;
    for (const { start, end } of mergeSpans([
      ...findCredentials(text),
      ...this.#findPhrases(text),
      ...valueSpans,
    ])) {
      result += text.slice(position, start) + getReplacement(text.slice(start, end));
      position = end;
    }
    return result + text.slice(position);
  }

  #findPhrases(text: string): readonly Span[] {
    const spans: Span[] = [];
    for (const phrase of this.#phrases) {
      for (let start = text.indexOf(phrase); start !== -1; start = text.indexOf(phrase, start + 1))
        spans.push({ start, end: start + phrase.length });
    }
    return spans;
  }

  /** Finds every occurrence of a fragment of a registered value. */
  #findFragments(text: string): Span[] {
    const spans: Span[] = [];
    for (let start = 0; start + MIN_VALUE_LENGTH <= text.length; start += 1) {
      if (!this.#fragmentHeads.has(getHead(text, start))) continue;

      for (
        let end = Math.min(start + FRAGMENT_LENGTH, text.length);
        end >= start + MIN_VALUE_LENGTH;
        end -= 1
      ) {
        if (this.#fragments.has(text.slice(start, end))) spans.push({ start, end });
      }
    }
    return spans;
  }

  /** Returns whether a match is only a public name or a plain word, which a private value happens to contain too. */
  #isPublic(text: string, { start, end }: Span): boolean {
    const match = text.slice(start, end);
    if (this.#publicNames.some((name) => name.includes(match))) return true;

    const lettersBefore = /[a-z]*$/i.exec(text.slice(Math.max(0, start - FRAGMENT_LENGTH), start))?.[0];
    const lettersAfter = /^[a-z]*/i.exec(text.slice(end, end + FRAGMENT_LENGTH))?.[0];
    const candidates = [
      match.replace(/^[\W_]/, '').replace(/[\W_]$/, ''),
      `${lettersBefore}${match}${lettersAfter}`,
    ];
    return candidates.some(isPlainWord);
  }

  #registerText(text: string): void {
    if (this.isHarmless(text)) return;

    const hasBlanks = /\s/.test(text);
    // The scheme, the host and the route of a URL appear in many errors, so only its parts are registered.
    const isUrl = /^([a-z][\w+.:-]*:\/\/|\/[a-z\d]+(\/|$))/.test(text);
    if (hasBlanks) this.#phrases.add(text.replaceAll('$$', '$'));
    else if (!isUrl) this.#addValue(text);

    for (const { start, end } of findCredentials(text)) this.#registerText(text.slice(start, end));

    for (const part of text.split(PART_SEPARATORS)) {
      const isOrdinary = this.isHarmless(part) || (hasBlanks && PROSE_WORD.test(part));
      if (part.length >= MIN_PART_LENGTH && !isOrdinary) this.#addValue(part);
    }
  }

  /** Registers a value in each encoding in which it may appear. */
  #addValue(value: string): void {
    // Values may come from the output of `docker compose config`, which prints each dollar sign twice.
    const plainBytes = Buffer.from(value.replaceAll('$$', '$'));
    const plainText = plainBytes.toString();
    const encodings = [
      value,
      plainText,
      encodeURIComponent(plainText),
      unescapeUrl(plainText),
      // The slice removes the enclosing quotes.
      JSON.stringify(plainText).slice(1, -1),
      plainBytes.toString('base64'),
    ];

    for (const encoding of new Set(encodings)) {
      const length = Math.min(encoding.length, FRAGMENT_LENGTH);
      for (let start = 0; start + length <= encoding.length; start += 1)
        this.#addFragment(encoding.slice(start, start + length));
    }
  }

  #addFragment(fragment: string): void {
    this.#fragments.add(fragment);
    this.#fragmentHeads.add(getHead(fragment, 0));
  }
}

/** Replaces the whole value of each variable that is not evidently harmless, whether it is registered or not. */
export function redactVariableValues(
  variables: Readonly<Record<string, string>>,
  secrets: Secrets,
): Readonly<Record<string, string>> {
  return mapValues(variables, (value) => (secrets.isHarmless(value) ? value : REDACTED));
}

/** Returns the environment variable that supplies a redacted variable of a target, such as `LAB_VAR_API_KEY`. */
export function getVariableEnvName(variableName: string): string {
  return `LAB_VAR_${variableName.toUpperCase().replaceAll('-', '_')}`;
}

/** Lists the string values at any depth of a JSON value. */
function listStrings(json: unknown): readonly string[] {
  if (typeof json === 'string') return [json];
  return typeof json === 'object' && json !== null ? Object.values(json).flatMap(listStrings) : [];
}

/** Lists the keys of the objects at any depth of a JSON value. */
function listKeys(json: unknown): readonly string[] {
  if (typeof json !== 'object' || json === null) return [];
  return [...(Array.isArray(json) ? [] : Object.keys(json)), ...Object.values(json).flatMap(listKeys)];
}

/** Packs the first characters at a position into a small integer. Different characters may give the same number. */
function getHead(text: string, start: number): number {
  let head = 0;
  for (let index = start; index < start + MIN_VALUE_LENGTH; index += 1)
    head = (head << 7) | (text.charCodeAt(index) & 0x7f);
  return head;
}

function findCredentials(text: string): readonly Span[] {
  const matches = CREDENTIAL_PATTERNS.flatMap((pattern) => [...text.matchAll(pattern)]);
  const firstGroupRanges = matches.map((match) => match.indices?.[1]).filter((range) => range !== undefined);
  return firstGroupRanges.map(([start, end]) => ({ start, end }));
}

/** Merges spans that overlap or touch, and returns them in order. The function modifies its argument. */
function mergeSpans(spans: Span[]): readonly Span[] {
  spans.sort((a, b) => a.start - b.start);

  const mergedSpans: Span[] = [];
  for (const span of spans) {
    const previousSpan = mergedSpans.at(-1);
    if (previousSpan === undefined || span.start > previousSpan.end) mergedSpans.push(span);
    else previousSpan.end = Math.max(previousSpan.end, span.end);
  }
  return mergedSpans;
}
