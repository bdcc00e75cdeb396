/**
 * A user's own workloads, checks and faults, as plain functions. A test gives them to its builder; a target names a
 * module that exports them. The package aethel-chaos exports these types.
 */

/** What a target's `module` exports, each by its name: lower-case letters, digits and hyphens. */
export interface Extensions {
  readonly workloads?: Readonly<Record<string, Workload>>;
  readonly checks?: Readonly<Record<string, Check>>;
  readonly faults?: Readonly<Record<string, CustomFault>>;
}

/**
 * What clients do. Each client stays with one node, and makes one call at a time, chosen by the seed.
 *
 * A call is `ok` if its function returns. It is `fail`, certainly not done, if that returns false. It is `info`, done
 * or not, if that throws. A `Response` of `fetch` is `ok` below status 400, `fail` below 500, and else `info`.
 * The result of `exec` is `info` unless its exit code is 0.
 *
 * Each call must succeed once before the first fault, or the run is inconclusive; and again after each recovery.
 */
export interface Workload {
  /** how many work at the same time, 1 to 1,000; default 4, and at least one for each node that serves clients */
  readonly clients?: number;
  /** a client's mean pause between two calls: ms, or a text like `250ms`; default 100ms */
  readonly every?: number | `${number}${'ms' | 's' | 'm'}`;
  /** by name; what they return is recorded as JSON */
  readonly calls?: Readonly<Record<string, (context: CallContext) => unknown>>;
  /** Submits the item `id`. With `list`, it makes the claims `no-lost-items`, `no-duplicates` and `all-processed`. */
  readonly submit?: (context: CallContext) => unknown;
  /** Lists all items, an item that exists twice also twice. Ids that the lab has not submitted are ignored. */
  readonly list?: (context: Context) => readonly Item[] | Promise<readonly Item[]>;
}

/** A bare id counts as processed. `processed`: whether, or how often, the item has had its effect. */
export type Item = string | { readonly id: string; readonly processed: boolean | number };

/**
 * Judges the final state, when the system has recovered and the clients have stopped. It is repeated until it holds,
 * for at most 20 s, or the time that a test or a scenario claims under its name. It is broken if it throws, or
 * returns false, null, 0, an empty text, a `Response` from status 400, or the result of a failed `exec`.
 */
export type Check = (context: Context & { readonly calls: readonly CallRecord[] }) => unknown;

/** Its name is a verb of `inject`, `run` and scenario files. The functions are called for each node of the step. */
export interface CustomFault {
  inject(context: FaultContext): unknown;
  heal(context: FaultContext): unknown;
  /** The proof: it must be true before the heal, and false afterwards. Otherwise the run is inconclusive. */
  isActive(context: FaultContext): boolean | Promise<boolean>;
}

export interface Context {
  /** `http://host:port` of the clients' port; see `NodeHandle.endpoint` */
  readonly url: string;
  /** Its calls reject if there is no such node. */
  readonly node: (name: string) => NodeHandle;
  /** aborted when the lab no longer waits */
  readonly signal: AbortSignal;
}

export interface CallContext extends Context {
  /** differs for each call, also between runs */
  readonly id: string;
  /** the number of the client, from 0 */
  readonly client: number;
  /** 0 ≤ x < 1, from the seed */
  readonly random: number;
}

export interface FaultContext extends Omit<Context, 'url'> {
  /** the node that the step names */
  readonly victim: NodeHandle;
}

export interface NodeHandle {
  /** `db`; of a replica: `web-1` */
  readonly name: string;
  /**
   * A TCP port as this machine can dial it. It stays the same across restarts, until the lab ends. Faults of the link
   * from `test` hit it. So do a partition and a latency of the node, unless several nodes serve clients and it is one.
   * With a plug-in, it is the node's own port, which a restart may change.
   * @param role default: the clients' port, or else the node's first
   */
  endpoint(role?: string): Promise<{ readonly host: string; readonly port: number }>;
  /** Runs a command in its container. */
  exec(command: readonly string[]): Promise<{ readonly exitCode: number; readonly output: string }>;
  logs(): Promise<string>;
}

/** One call of a workload. Times are ms since the run began. */
export interface CallRecord {
  readonly workload: string;
  readonly call: string;
  readonly id: string;
  readonly client: number;
  readonly outcome: 'ok' | 'fail' | 'info';
  /** what it returned, as JSON; of a `Response`: `{ status, body }`, with a body of JSON parsed */
  readonly value?: unknown;
  readonly error?: string;
  readonly invokedAt: number;
  readonly endedAt: number;
}
