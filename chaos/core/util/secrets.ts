/**
 * Keeps the secrets of the system under test out of the files of a run, because users share those files. The system may
 * repeat a secret in a log or in a response.
 *
 * Secrets are recognised in two ways. The values of settings with names such as `password` are registered, and are then
 * hidden wherever they appear. Other secrets are recognised by their context, as in `--password SECRET`.
 */

export const REDACTED = '[redacted]';

const SECRET_WORDS = 'password|passwd|passphrase|requirepass|masterauth|secret|token|api[_-]?key';
/** Matches the names of settings whose values are secret. */
const SECRET_SETTING_NAME = new RegExp(
  `(${SECRET_WORDS}|authorization|cookie|credentials|(^|[_.-])(pass|pwd|auth)|[_.-]key)$`,
  'i',
);
/**
 * Each pattern finds a secret by the text around it, and captures the secret in its first group. The flag `d` makes a
 * match report the position of that group.
 */
const SECRET_CONTEXT_PATTERNS = [
  // Example: scheme://user:SECRET@host
  /:\/\/[^\s:/@]*:([^\s/"]+)@/dg,
  // Example: Bearer SECRET
  /\b(?:Bearer|Basic) +([\w.~+/=-]{16,})/dg,
  // Example: Authorization: Scheme SECRET
  /authorization["']?[:=] *["']?(?:\w+ +)?([^\s"']+)/dgi,
  // Examples: password=SECRET and "password": "SECRET"
  new RegExp(`(?:${SECRET_WORDS})(?:=["']?|": *")([^\\s"'&;]+)`, 'dgi'),
  // Example: --db-password SECRET
  new RegExp(`--[a-z-]{0,30}(?:${SECRET_WORDS}) +["']?([^\\s"'-][^\\s"']*)`, 'dgi'),
];
/** In the response to a login, these names are secret too. In settings, they are often the name of a driver. */
const SESSION_ID_NAME = /(session([_-]?id)?|sid|jwt)$/i;
const AUTH_SCHEME_PREFIX = /^(Bearer|Basic) +/i;
/**
 * Matches values that are too common to be secret, such as `true` in `ALLOW_EMPTY_PASSWORD=true`. Hiding them
 * everywhere would make the logs unreadable.
 */
const TRIVIAL_VALUE = /^(.{0,3}|true|false|none)$/i;
/**
 * The lab truncates long responses, possibly in the middle of a secret. It therefore also hides fragments of secrets,
 * which are their substrings of this length. A shorter secret is hidden only as a whole.
 */
const FRAGMENT_LENGTH = 8;
/** Matches the keys and values that the lab's own clients write, which are never secret. */
const LAB_GENERATED_VALUE = /^(v|key-)\d+$/;

/**
 * Each pattern finds words that are long enough to be tokens. The first matches a whole text, such as a JWT or Base64.
 * The second matches parts of a text, such as the value in a cookie, and ends at slashes and dots to leave URLs alone.
 */
const LONG_WORD_PATTERNS = [/^[\w.~+/=%-]{12,}$/g, /[\w+%-]{16,}/g];
/** Matches a word that looks random, because it has a digit or because its case changes at least three times. */
const RANDOM_LOOKING_WORD = /\d|(?:[a-z][A-Z].*?){3}/;

/** A range of a text, from `start` up to but not including `end`. */
interface Span {
  readonly start: number;
  end: number;
  /**
   * False if the range matches a secret, but is also part of a public name such as a node's name. Such a range is
   * hidden only if it is merged with a range that must be hidden.
   */
  mustHide: boolean;
}

/** Collects the secrets of one system, and removes them from texts and from JSON values. */
export class Secrets {
  readonly #fragmentsByLength = new Map<number, Set<string>>();
  /** Maps each value that contains a secret to the placeholder that replaces it in the history of the run. */
  readonly #aliases = new Map<string, string>();
  readonly #publicNames: readonly string[];

  /**
   * @param publicNames names that the files of a run always show, such as the names of nodes. Suppose that a node and
   *   its password are both `redis`. Hiding the node's name would reveal the password. A public name is therefore
   *   hidden only in a context such as `password=redis`, or as part of a longer secret.
   */
  constructor(publicNames: readonly string[] = []) {
    this.#publicNames = publicNames;
  }

  /**
   * Searches settings of any shape recursively, and registers the secrets in them.
   *
   * @param expandPlaceholders replaces the placeholders in a string of the settings with their values
   * @param settingName the name under which `settings` is stored in its parent
   */
  registerFromSettings(
    settings: unknown,
    expandPlaceholders = (text: string): string => text,
    settingName = '',
  ): void {
    if (typeof settings === 'string') {
      const text = expandPlaceholders(settings);
      if (SECRET_SETTING_NAME.test(settingName)) this.#addSecret(text.replace(AUTH_SCHEME_PREFIX, ''));
      for (const { start, end } of findSecretsByContext(text)) this.#addSecret(text.slice(start, end));
    } else if (Array.isArray(settings)) {
      // An array may be a command such as ['--password', 'SECRET'], so each item is named by the item before it.
      for (const [index, item] of settings.entries()) {
        const previousItem = String(settings[index - 1]);
        this.registerFromSettings(item, expandPlaceholders, previousItem);
      }
    } else if (typeof settings === 'object' && settings !== null) {
      for (const [key, value] of Object.entries(settings))
        this.registerFromSettings(value, expandPlaceholders, key);
    }
  }

  /**
   * Registers the secrets in a JSON value that is likely to hold credentials, such as the response to a login. Unlike
   * `registerFromSettings`, this method also registers every string that looks like a token, whatever its name is.
   */
  registerTokens(json: unknown): void {
    this.registerFromSettings(json);
    for (const text of listSessionIds(json)) this.#addSecret(text);

    for (const text of listStrings(json)) {
      const longWords = LONG_WORD_PATTERNS.flatMap((pattern) => text.match(pattern) ?? []);
      for (const word of longWords) {
        if (RANDOM_LOOKING_WORD.test(word)) this.#addSecret(word);
      }
    }
  }

  /** Registers all secrets that the other instance has registered. */
  copyFrom(other: Secrets): void {
    for (const [length, otherFragments] of other.#fragmentsByLength) {
      const existingFragments = this.#fragmentsByLength.get(length) ?? [];
      this.#fragmentsByLength.set(length, new Set([...otherFragments, ...existingFragments]));
    }
  }

  /** Returns the text with each secret replaced by `[redacted]`. */
  redact(text: string): string {
    const spans = mergeSpans([...findSecretsByContext(text), ...this.#findFragments(text)]);

    let redactedText = '';
    let position = 0;
    for (const { start, end, mustHide } of spans) {
      if (!mustHide) continue;
      redactedText += text.slice(position, start) + REDACTED;
      position = end;
    }
    return redactedText + text.slice(position);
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
    const text = JSON.stringify(redactedJson);
    const redactedText = this.redact(text);
    return redactedText === text ? redactedJson : redactedText;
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

  /** Finds every occurrence of a fragment of a registered secret. */
  #findFragments(text: string): readonly Span[] {
    const spans: Span[] = [];
    for (const [length, fragments] of this.#fragmentsByLength) {
      for (let start = 0; start + length <= text.length; start += 1) {
        const substring = text.slice(start, start + length);
        if (!fragments.has(substring)) continue;

        const isPartOfPublicName = this.#publicNames.some((name) => name.includes(substring));
        spans.push({ start, end: start + length, mustHide: !isPartOfPublicName });
      }
    }
    return spans;
  }

  /** Registers a secret in each encoding in which it may appear. */
  #addSecret(secret: string): void {
    if (TRIVIAL_VALUE.test(secret)) return;

    // Secrets may come from the output of `docker compose config`, which prints each dollar sign twice.
    const plainBytes = Buffer.from(secret.replaceAll('$$', '$'));
    const plainText = plainBytes.toString();
    const urlEncoded = encodeURIComponent(plainText);
    // The slice removes the enclosing quotes.
    const jsonEscaped = JSON.stringify(plainText).slice(1, -1);
    const base64Encoded = plainBytes.toString('base64');

    for (const encoding of [secret, plainText, urlEncoded, jsonEscaped, base64Encoded])
      this.#addFragments(encoding);
  }

  #addFragments(secret: string): void {
    const length = Math.min(secret.length, FRAGMENT_LENGTH);
    const fragments = this.#fragmentsByLength.get(length) ?? new Set();
    for (let start = 0; start + length <= secret.length; start += 1)
      fragments.add(secret.slice(start, start + length));
    this.#fragmentsByLength.set(length, fragments);
  }
}

/** Lists the strings that are session ids by their name. A random-looking word that is the whole value is one too. */
function listSessionIds(json: unknown): readonly string[] {
  if (typeof json === 'string')
    return /^\S{8,}$/.test(json) && RANDOM_LOOKING_WORD.test(json) && !URL.canParse(json) ? [json] : [];
  if (typeof json !== 'object' || json === null) return [];

  return Object.entries(json).flatMap(([name, value]) => {
    if (typeof value !== 'string') return listSessionIds(value);
    return SESSION_ID_NAME.test(name) ? [value] : [];
  });
}

/** Lists the string values at any depth of a JSON value. */
function listStrings(json: unknown): readonly string[] {
  if (typeof json === 'string') return [json];
  return typeof json === 'object' && json !== null ? Object.values(json).flatMap(listStrings) : [];
}

/** Finds the ranges of the text whose context marks them as secret, such as the password in a URL. */
function findSecretsByContext(text: string): readonly Span[] {
  const matches = SECRET_CONTEXT_PATTERNS.flatMap((pattern) => [...text.matchAll(pattern)]);
  const firstGroupRanges = matches.map((match) => match.indices?.[1]).filter((range) => range !== undefined);
  return firstGroupRanges.map(([start, end]) => ({ start, end, mustHide: true }));
}

/**
 * Merges spans that overlap or touch, and returns them in order. A merged span must be hidden if any of its parts must
 * be hidden. The function modifies its argument.
 */
function mergeSpans(spans: Span[]): readonly Span[] {
  spans.sort((a, b) => a.start - b.start);

  const mergedSpans: Span[] = [];
  for (const span of spans) {
    const previousSpan = mergedSpans.at(-1);
    if (previousSpan === undefined || span.start > previousSpan.end) {
      mergedSpans.push(span);
    } else {
      previousSpan.end = Math.max(previousSpan.end, span.end);
      if (span.mustHide) previousSpan.mustHide = true;
    }
  }
  return mergedSpans;
}
