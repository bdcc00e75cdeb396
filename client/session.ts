/**
 * The session tokens of this client's recent writes (ADR 88). They are kept by key, so a write that is stuck on a dead
 * node holds up only calls about its own key.
 */
import type { Range } from './options.ts';

/** About 20 MB. A guess: half a minute of single writes at full rate. */
const KEYS_MAX = 100_000;
/** The most that a node accepts. There is one for each node that took a write, and for each of its restarts. */
const SPANS_MAX = 64;

export class Session {
  readonly #keepMs: number;
  /** oldest first */
  readonly #writes = new Map<string, { readonly token: string; readonly at: number }>();

  constructor(keepMs = 600_000) {
    this.#keepMs = keepMs;
  }

  /** @param sentAt `performance.now()` when the write began. It may not replace writes that were answered later */
  note(keys: readonly string[], token: string, sentAt: number): void {
    const at = performance.now();
    for (const key of keys) {
      const before = this.#writes.get(key);
      const isConcurrent = before !== undefined && before.at > sentAt;
      this.#writes.delete(key);
      this.#writes.set(key, { token: isConcurrent ? join([before.token, token]) : token, at });
    }
    this.#trim();
  }

  /** The value of `Aethel-Session` for a call about these keys. */
  ofKeys(keys: readonly string[]): string {
    this.#trim();
    return join(keys.flatMap((key) => this.#writes.get(key)?.token ?? [])) || 'new';
  }

  ofRange({ prefix = '', start = '', end }: Range): string {
    const isWithin = (key: string): boolean =>
      key.startsWith(prefix) && !isBefore(key, start) && (end === undefined || isBefore(key, end));
    return this.ofKeys([...this.#writes.keys()].filter(isWithin));
  }

  #trim(): void {
    for (const [key, { at }] of this.#writes) {
      if (this.#writes.size <= KEYS_MAX && performance.now() - at < this.#keepMs) return;
      this.#writes.delete(key);
    }
  }
}

/** A token is a list of `author.run.from.to`. Spans of the same author and run become one that contains them. */
function join(tokens: readonly string[]): string {
  const spans = new Map<string, readonly [number, number]>();
  for (const span of [...new Set(tokens)].flatMap((token) => token.split(','))) {
    const [author, run, from, to] = span.split('.');
    const name = `${author}.${run}`;
    const [least, most] = spans.get(name) ?? [Infinity, 0];
    spans.set(name, [Math.min(least, Number(from)), Math.max(most, Number(to))]);
  }
  return Array.from(spans, ([name, [from, to]]) => `${name}.${from}.${to}`)
    .slice(-SPANS_MAX)
    .join();
}

/** In the order of UTF-8 bytes, which is that of code points. `<` compares UTF-16 units. */
function isBefore(a: string, b: string): boolean {
  let at = 0;
  while (at < b.length && a[at] === b[at]) at += 1;
  return (a.codePointAt(at) ?? -1) < (b.codePointAt(at) ?? -1);
}
