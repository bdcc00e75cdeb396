/**
 * Lets a client read its own writes, even if its requests go to different nodes (see ADR 88 in docs/adr).
 *
 * A node responds to a write with a session token that identifies the write. The client sends that token with later
 * requests, and a node serves such a request only if it has the write. The tokens are stored per key, so a write that
 * is stuck on a dead node blocks only the calls for its own key.
 */
import type { Range } from './options.ts';

const DEFAULT_RETENTION_MS = 600_000;
/** This many keys take about 20 MB. The value is a guess that covers half a minute of single writes at full speed. */
const MAX_KEYS = 100_000;
/**
 * The largest number of spans in a token that a node accepts. A token needs one span for each node that has accepted a
 * write, and another for each restart of such a node.
 */
const MAX_SPANS = 64;
/**
 * The oldest writes are removed at most this often. V8 leaves holes at the start of a map from which entries were
 * deleted, and each search for the oldest entry passes all of them.
 */
const EVICTION_INTERVAL_MS = 100;

interface RecentWrite {
  readonly token: string;
  /** When the response arrived, on the clock of `performance.now()`. */
  readonly completedAt: number;
}

export class Session {
  readonly #retentionMs: number;
  /** The last write of each key. The map's insertion order puts the oldest write first. */
  readonly #writesByKey = new Map<string, RecentWrite>();
  #nextEvictionAt = 0;

  /** @param retentionMs How long the token of a write is kept. */
  constructor(retentionMs = DEFAULT_RETENTION_MS) {
    this.#retentionMs = retentionMs;
  }

  /**
   * Stores the token that a node has returned for a write of these keys.
   *
   * @param sentAt When the write began, on the clock of `performance.now()`.
   */
  recordWrite(keys: readonly string[], token: string, sentAt: number): void {
    const completedAt = performance.now();
    for (const key of keys) {
      // If two writes of a key overlapped in time, it is unknown which one replaced the other. Both tokens are then
      // kept.
      const previousWrite = this.#writesByKey.get(key);
      const isConcurrent = previousWrite !== undefined && previousWrite.completedAt > sentAt;
      const keyToken = isConcurrent ? mergeTokens([previousWrite.token, token]) : token;

      // Deleting the key first moves it to the end of the map.
      this.#writesByKey.delete(key);
      this.#writesByKey.set(key, { token: keyToken, completedAt });
    }
    this.#evictOldWrites();
  }

  /** Returns the header `Aethel-Session` for a call about these keys. It is `new` if they have no recent write. */
  getTokenForKeys(keys: readonly string[]): string {
    this.#evictOldWrites();

    const now = performance.now();
    const tokens: string[] = [];
    for (const key of keys) {
      const write = this.#writesByKey.get(key);
      if (write !== undefined && now - write.completedAt < this.#retentionMs) tokens.push(write.token);
    }
    return tokens.length === 0 ? 'new' : mergeTokens(tokens);
  }

  /** Returns the header `Aethel-Session` for a call about all keys in a range. */
  getTokenForRange({ prefix = '', start = '', end }: Range): string {
    const isInRange = (key: string): boolean =>
      key.startsWith(prefix) && !isKeyBefore(key, start) && (end === undefined || isKeyBefore(key, end));
    const writtenKeys = [...this.#writesByKey.keys()];
    return this.getTokenForKeys(writtenKeys.filter(isInRange));
  }

  /** Removes the expired writes, and then the oldest writes beyond `MAX_KEYS`. */
  #evictOldWrites(): void {
    const now = performance.now();
    if (now < this.#nextEvictionAt) return;
    this.#nextEvictionAt = now + EVICTION_INTERVAL_MS;

    for (const [key, { completedAt }] of this.#writesByKey) {
      const hasRoom = this.#writesByKey.size <= MAX_KEYS;
      if (hasRoom && now - completedAt < this.#retentionMs) return;
      this.#writesByKey.delete(key);
    }
  }
}

/**
 * Merges tokens into one token that requires all of their writes.
 *
 * A token is a comma-separated list of spans of the form `author.run.from.to`. A span names a range of sequence numbers
 * that one node (the author) has assigned during one run of its process. Spans with the same author and run are merged
 * into one span that contains them all.
 */
function mergeTokens(tokens: readonly string[]): string {
  const spans = [...new Set(tokens)].flatMap((token) => token.split(','));

  const rangesByAuthorAndRun = new Map<string, { readonly from: number; readonly to: number }>();
  for (const span of spans) {
    const [author, run, from, to] = span.split('.');
    const authorAndRun = `${author}.${run}`;
    // The default is an empty range, which the first span replaces.
    const range = rangesByAuthorAndRun.get(authorAndRun) ?? { from: Infinity, to: 0 };
    rangesByAuthorAndRun.set(authorAndRun, {
      from: Math.min(range.from, Number(from)),
      to: Math.max(range.to, Number(to)),
    });
  }

  const mergedSpans = Array.from(
    rangesByAuthorAndRun,
    ([authorAndRun, { from, to }]) => `${authorAndRun}.${from}.${to}`,
  );
  // A node would reject a longer token, so the first spans are dropped, and their writes are no longer required.
  return mergedSpans.slice(-MAX_SPANS).join();
}

/**
 * Compares keys by their UTF-8 bytes, as nodes do, which is the same as comparing their code points. The operator `<`
 * would compare UTF-16 code units, which gives a different order for some characters.
 */
function isKeyBefore(key: string, otherKey: string): boolean {
  let index = 0;
  while (index < otherKey.length && key[index] === otherKey[index]) index += 1;

  // The end of a string counts as -1, so a prefix sorts before the longer key.
  return (key.codePointAt(index) ?? -1) < (otherKey.codePointAt(index) ?? -1);
}
