/** The options of the client, with their defaults. */
export interface ClientOptions {
  /** base URLs of one or more nodes, such as `http://127.0.0.1:8001`; the first one that answers is used */
  readonly endpoints: string | readonly string[];
  /** bearer token of the API, or a function that returns the current token */
  readonly token?: string | (() => string | Promise<string>);
  /** time for one try, ms, in addition to a write's `timeoutMs`; default 10000 */
  readonly tryMs?: number;
  /** time for a call with all its tries, ms; default 30000 */
  readonly callMs?: number;
  /** silence after which a watch connects again, ms; default 45000, which is three heartbeats of a node */
  readonly silenceMs?: number;
  /** how long calls about a key wait for this client's last write of it, ms since that write; default 600000; 0: off */
  readonly sessionMs?: number;
  /** fail if every node that answers is cut off from its cluster; default false: use such a node then */
  readonly requireContact?: boolean;
  /** instead of the global `fetch`: for proxies or custom certificates */
  readonly fetch?: typeof globalThis.fetch;
}

export interface WriteOptions {
  /** how many members must have the write on disk, this node included, or in how many zones; default 1 */
  readonly w?: number | 'majority' | 'all' | `zones:${number}`;
  /** longest wait for the members of `w`, ms */
  readonly timeoutMs?: number;
  /** adds the members' signed acknowledgements to the answer; default false */
  readonly signatures?: boolean;
  /** write only if the key has this version at the node that gets the write, so it is no lock; `*`: any value */
  readonly ifMatch?: string;
  /** write only if the key does not have this version; `*`: if it has no value */
  readonly ifNoneMatch?: string;
}

export interface PutOptions extends WriteOptions {
  /** the value expires after so many ms; default: never, even if the value that it replaces had a TTL */
  readonly ttlMs?: number;
}

/** A range of keys, ordered by their UTF-8 bytes. */
export interface Range {
  readonly prefix?: string;
  /** the first key */
  readonly start?: string;
  /** the range ends before this key */
  readonly end?: string;
  /** the last key first */
  readonly reverse?: boolean;
}
