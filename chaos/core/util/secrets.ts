/**
 * Keeps a target's secrets out of the files of a run, which users share. A target may repeat a secret in a log or an
 * answer. Secrets are recognised by the name of their setting, or by their place in a URL, a header or an option.
 */

export const REDACTED = '[redacted]';

const NAME = 'password|passwd|passphrase|requirepass|masterauth|secret|token|api[_-]?key';
const SECRET_NAME = new RegExp(
  `(${NAME}|authorization|cookie|credentials|(^|[_.-])(pass|pwd|auth)|[_.-]key)$`,
  'i',
);
/** The first group of each is a secret. */
const PLACES = [
  /:\/\/[^\s:/@]*:([^\s/"]+)@/dg,
  /\b(?:Bearer|Basic) +([\w.~+/=-]{16,})/dg,
  /authorization["']?[:=] *["']?(?:\w+ +)?([^\s"']+)/dgi,
  new RegExp(`(?:${NAME})(?:=["']?|": *")([^\\s"'&;]+)`, 'dgi'),
  new RegExp(`--[a-z-]{0,30}(?:${NAME}) +["']?([^\\s"'-][^\\s"']*)`, 'dgi'),
];
/** Values such as that of ALLOW_EMPTY_PASSWORD. Hiding them everywhere would ruin the logs. */
const TRIVIAL = /^(.{0,3}|true|false|none)$/i;
/** The lab shortens answers, also in the middle of a secret. So every part of this length is hidden. */
const PART_LENGTH = 8;
/** The values that the lab's clients write. */
const OWN_VALUE = /^(v|key-)\d+$/;

export class Secrets {
  /** by length */
  readonly #parts = new Map<number, Set<string>>();
  /** what stands in the history for each value with a secret */
  readonly #aliases = new Map<string, string>();

  readonly #names: readonly string[];

  /**
   * @param names what the files of a run show in any case, such as the names of nodes. Hiding one of them elsewhere
   * would show that it is a secret, so a name is hidden only at the place of a secret, or within a longer one
   */
  constructor(names: readonly string[] = []) {
    this.#names = names;
  }

  /** Finds the secrets in settings of any shape. @param fill fills the placeholders in their texts */
  learn(settings: unknown, fill = (text: string): string => text, name = ''): void {
    if (typeof settings === 'string') {
      const text = fill(settings);
      if (SECRET_NAME.test(name)) this.#add(text.replace(/^(Bearer|Basic) +/i, ''));
      for (const [start, end] of placesIn(text)) this.#add(text.slice(start, end));
    } else if (Array.isArray(settings)) {
      // In a command, an option names the word after it.
      for (const [i, one] of settings.entries()) this.learn(one, fill, String(settings[i - 1]));
    } else if (typeof settings === 'object' && settings !== null) {
      for (const [field, one] of Object.entries(settings)) this.learn(one, fill, field);
    }
  }

  /** Learns all that the other knows. */
  adopt(other: Secrets): void {
    for (const [length, parts] of other.#parts)
      this.#parts.set(length, new Set([...parts, ...(this.#parts.get(length) ?? [])]));
  }

  redact(text: string): string {
    const spans = placesIn(text).map(([start, end]) => ({ start, end, isSecret: true }));
    for (const [length, parts] of this.#parts)
      for (let start = 0; start + length <= text.length; start += 1) {
        const part = text.slice(start, start + length);
        if (parts.has(part))
          spans.push({
            start,
            end: start + length,
            isSecret: !this.#names.some((name) => name.includes(part)),
          });
      }
    const joined: typeof spans = [];
    for (const span of spans.sort((a, b) => a.start - b.start)) {
      const last = joined.at(-1);
      if (last === undefined || span.start > last.end) joined.push(span);
      else
        Object.assign(last, { end: Math.max(last.end, span.end), isSecret: last.isSecret || span.isSecret });
    }
    let shown = '';
    let hiddenTo = 0;
    for (const { start, end } of joined.filter(({ isSecret }) => isSecret)) {
      shown += text.slice(hiddenTo, start) + REDACTED;
      hiddenTo = end;
    }
    return shown + text.slice(hiddenTo);
  }

  /** Redacts every text in JSON, but no key. @param isWhole a text with a secret is replaced as a whole */
  redactAll<Json>(json: Json, isWhole = false): Json {
    const hide = (_name: string, value: unknown): unknown => {
      const shown = typeof value === 'string' ? this.redact(value) : value;
      return isWhole && shown !== value ? REDACTED : shown;
    };
    return JSON.parse(JSON.stringify(json), hide) as Json;
  }

  /** For JSON whose keys may be secrets too. @returns its redacted text if one of them is */
  redactForeign(json: unknown): unknown {
    const shown = this.redactAll(json);
    const text = JSON.stringify(shown);
    return this.redact(text) === text ? shown : this.redact(text);
  }

  /** Equal values stay equal and different ones stay different, so the checkers decide as they would have. */
  getAlias(value: string): string {
    if (OWN_VALUE.test(value) || this.redact(value) === value) return value;
    const alias = this.#aliases.get(value) ?? `${REDACTED} ${this.#aliases.size + 1}`;
    this.#aliases.set(value, alias);
    return alias;
  }

  #add(secret: string): void {
    if (TRIVIAL.test(secret)) return;
    // `docker compose config` prints each dollar sign twice.
    const plain = Buffer.from(secret.replaceAll('$$', '$'));
    const escaped = [encodeURIComponent(String(plain)), JSON.stringify(String(plain)).slice(1, -1)];
    for (const form of [secret, String(plain), ...escaped, plain.toString('base64')]) {
      const length = Math.min(form.length, PART_LENGTH);
      const parts = this.#parts.get(length) ?? new Set();
      for (let at = 0; at + length <= form.length; at += 1) parts.add(form.slice(at, at + length));
      this.#parts.set(length, parts);
    }
  }
}

function placesIn(text: string): (readonly [start: number, end: number])[] {
  const matches = PLACES.flatMap((place) => [...text.matchAll(place)]);
  return matches.map(({ indices }) => indices?.[1]).filter((span) => span !== undefined);
}
