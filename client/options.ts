/**
 * The options of `LatticeClient` and of its methods. A member is a node that belongs to the cluster, and a zone is a
 * group of members that may fail together, such as a site or a rack.
 */

export interface ClientOptions {
  /** The base URLs of one or more nodes, such as `http://127.0.0.1:8001`. The client uses the first that responds. */
  readonly endpoints: string | readonly string[];
  /** The bearer token for the API, or a function that returns the current token. */
  readonly token?: string | (() => string | Promise<string>);
  /** The timeout of one attempt, in ms. The default is 10,000. For a write, `WriteOptions.timeoutMs` is added. */
  readonly tryMs?: number;
  /** The timeout of a whole call, including all of its retries, in ms. The default is 30,000. */
  readonly callMs?: number;
  /**
   * A watch (a stream of changes) reconnects if it receives nothing for this long, in ms. The default is 45,000, which
   * is three times the interval of a node's heartbeats.
   */
  readonly silenceMs?: number;
  /**
   * How long the client is guaranteed to read its own writes, in ms. For this long after a write, every call for that
   * key waits for a node that has the write. The default is 600,000, and 0 turns this guarantee off.
   */
  readonly sessionMs?: number;
  /**
   * Decides what happens if the client can reach only nodes that are cut off from the rest of their cluster. If true,
   * the call fails. If false (the default), the client uses such a node.
   */
  readonly requireContact?: boolean;
  /**
   * Whether concurrent writes may share an HTTP request. The default is true. Turn it off if `fetch` or a proxy must
   * see each write, for example to trace it.
   */
  readonly groupWrites?: boolean;
  /** A replacement for the global `fetch`, for example to use a proxy or custom certificates. */
  readonly fetch?: typeof globalThis.fetch;
}

export interface WriteOptions {
  /**
   * How many members must have the write on disk before the call succeeds, including the node that receives the write.
   * A value such as `zones:2` counts zones instead of members. By default, the node waits for a majority, and the
   * call succeeds with `confirmed: false` if the node reaches none. With `majority`, the call fails instead.
   */
  readonly w?: number | 'majority' | 'all' | `zones:${number}`;
  /** How long the node waits for the other members, in ms. The default is 5000. */
  readonly timeoutMs?: number;
  /** Whether the result includes the members' signed acknowledgements. The default is false. */
  readonly signatures?: boolean;
  /** Writes only if the key has this version. `*` accepts every version, but the key must exist. */
  readonly ifMatch?: string;
  /** Writes only if the key does not have this version. `*` means that the key must have no value. */
  readonly ifNoneMatch?: string;
  /**
   * Who checks `ifMatch` and `ifNoneMatch`. By default, a majority of the members decides, so that at most one write
   * succeeds on a version. With `local`, only the node that receives the write checks its own copy. That works without
   * a majority, but writes at different nodes can then all succeed.
   */
  readonly condition?: 'majority' | 'local';
  /**
   * Ends the call with the signal's reason. If the write may have been applied by then, the call ends with an
   * `UnknownOutcomeError` instead, which takes up to 2 s.
   */
  readonly signal?: AbortSignal | undefined;
}

export interface PutOptions extends WriteOptions {
  /**
   * The time after which the value expires, in ms. By default, the value never expires, even if it replaces a value
   * that had a time to live.
   */
  readonly ttlMs?: number;
}

export interface UpdateOptions<T> extends Omit<PutOptions, 'ifMatch' | 'ifNoneMatch' | 'condition'> {
  /**
   * How often the function is applied at most. The default is 100. The random delay between two attempts grows from at
   * most 10 ms to at most 1 s, so a call that always loses gives up after about 50 s.
   */
  readonly maxAttempts?: number;
  /**
   * Combines the values of concurrent writes into the value that the function gets. The winner comes first, and
   * undefined stands for a delete. Without this option, a conflict ends the call with a `ConflictError`.
   */
  readonly merge?: (values: readonly (T | undefined)[]) => T | undefined;
}

/** A range of keys. Keys are ordered by their UTF-8 bytes. */
export interface Range {
  /** Includes only the keys that begin with this prefix. */
  readonly prefix?: string;
  /** The lower bound, which is inclusive. */
  readonly start?: string;
  /** The upper bound, which is exclusive. */
  readonly end?: string;
  /** Whether the keys are listed in descending order. */
  readonly reverse?: boolean;
}
