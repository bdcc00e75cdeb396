/**
 * The types with which users write their own workloads, checks and faults as plain functions. A test passes these
 * functions to its `Lab` builder. Alternatively, a target file (the description of the system under test) names a
 * module that exports them. The package aethel-chaos exports these types.
 */

/**
 * The exports of the module that a target file names in its field `module`. Each workload, check and fault is listed
 * under a name that consists of lower-case letters, digits and hyphens.
 */
export interface Extensions {
  readonly workloads?: Readonly<Record<string, Workload>>;
  readonly checks?: Readonly<Record<string, Check>>;
  readonly faults?: Readonly<Record<string, CustomFault>>;
  readonly setup?: Setup;
}

/**
 * Prepares a started project, for example by signing up a user. It is called once for each project, after the target's
 * `setup` probes and before any client. The JSON form of its result becomes `Context.setup`.
 *
 * An attempt may take as long as the target's `start-limit`. Within that limit, the function is called again if its
 * outcome is not `ok`. `Workload` explains the outcomes.
 */
export type Setup = (context: Omit<Context, 'setup'>) => unknown;

/**
 * Defines what the clients do during a run. Each client uses one node, and makes one call at a time. Together, the
 * clients go through all calls again and again, in orders that the run's seed decides.
 *
 * The lab records one of three outcomes for each call:
 *
 * - `ok` if the function returns normally.
 * - `fail` if the function returns false, which must mean that the call certainly had no effect.
 * - `info` if the function throws. The call may or may not have taken effect.
 *
 * If the function returns a `Response` of `fetch`, a status below 400 is `ok`, a status from 400 to 499 is `fail`, and
 * any higher status is `info`. If it returns the result of `exec`, any exit code other than 0 is `info`.
 *
 * Every kind of call must succeed once before the first fault, or else the run is inconclusive. It must also succeed
 * again after each recovery.
 */
export interface Workload {
  /**
   * The number of concurrent clients, from 1 to 1,000. The default is 4, or the number of nodes that serve clients if
   * that is larger.
   */
  readonly clients?: number;
  /** The mean pause of a client between two calls, in ms or as a text like `250ms`. The default is 100 ms. */
  readonly every?: number | `${number}${'ms' | 's' | 'm'}`;
  /** The functions that the clients call, by name. Their return values are recorded as JSON. */
  readonly calls?: Readonly<Record<string, (context: CallContext) => unknown>>;
  /**
   * Submits a new item, such as an order or a job, under the id `context.id`. If a workload has `submit` and `list`,
   * the lab checks the claims `no-lost-items`, `no-duplicates` and `all-processed`.
   */
  readonly submit?: (context: CallContext) => unknown;
  /**
   * Lists all items in the system. An item that exists twice must be listed twice. The lab ignores ids that it has not
   * submitted.
   */
  readonly list?: (context: Context) => readonly Item[] | Promise<readonly Item[]>;
}

/**
 * An entry of a workload's list. `processed` states whether the item has had its effect, or how many times. An entry
 * that is only an id counts as processed. If `processed` is not 1 or true, a finding quotes the first 500 characters of
 * `evidence`, which can describe the effects in your own terms, such as the two transfers of a double payment.
 */
export type Item =
  | string
  | { readonly id: string; readonly processed: boolean | number; readonly evidence?: string };

/**
 * Checks the final state, after the system has recovered and the clients have stopped. `context.calls` lists all calls
 * of the workloads.
 *
 * The check fails if it throws, or if it returns false, null, 0, an empty string, a `Response` with a status of 400 or
 * more, or the result of a failed `NodeHandle.exec`. A failing check is retried for up to 20 s. To change that time,
 * list the check by its name in the `claims` of a test or a scenario.
 */
export type Check = (context: Context & { readonly calls: readonly CallRecord[] }) => unknown;

/**
 * A fault that the user implements. Its name can be used in a step like the name of a built-in fault: in `lab.inject`,
 * in `lab.run` and in scenario files. Each function is called once for every node that the step names.
 */
export interface CustomFault {
  inject(context: FaultContext): unknown;
  heal(context: FaultContext): unknown;
  /**
   * Returns whether the fault is in effect. The result must be true before `heal` is called, and false afterwards.
   * Otherwise the run is inconclusive.
   */
  isActive(context: FaultContext): boolean | Promise<boolean>;
}

/** The argument that the lab passes to a user's function. */
export interface Context {
  /** The address of a node's port for clients, in the form `http://host:port`. See `NodeHandle.endpoint`. */
  readonly url: string;
  /** Returns a handle to the node with this name. If there is no such node, the handle's methods reject. */
  readonly node: (name: string) => NodeHandle;
  /** Aborted when the lab stops waiting for the function. */
  readonly signal: AbortSignal;
  /**
   * The result of the project's `Setup` function, such as a session token. Without that function, it is the body of the
   * response to the target's last `setup` probe, which is parsed if it is JSON. It is undefined if there is no set-up.
   */
  readonly setup: unknown;
}

export interface CallContext extends Context {
  /** An id that is unique to this call, even across runs. */
  readonly id: string;
  /** The number of the client that makes the call, counted from 0. */
  readonly client: number;
  /** A random number that is at least 0 and less than 1. It is derived from the run's seed. */
  readonly random: number;
}

export interface FaultContext extends Omit<Context, 'url'> {
  /** The node that the fault affects. */
  readonly victim: NodeHandle;
}

/** Gives a user's function access to one node of the system under test. */
export interface NodeHandle {
  /** The name of the node's service, such as `db`. A replica also has a number, as in `web-1`. */
  readonly name: string;
  /**
   * Returns the address at which this machine can reach one of the node's TCP ports. The address survives restarts of
   * the node. The exception is a target from a plug-in, where a restart may change the address.
   *
   * These faults affect connections to the address:
   *
   * - Faults on the link between the node and this machine, which steps call `test`.
   * - A partition of the node, or added latency. These two have no effect if the node is one of several that serve
   *   clients.
   *
   * @param role The name of the port. The default is the port for clients, or else the node's first port.
   * @example
   * const { host, port } = await lab.node('db').endpoint();
   */
  endpoint(role?: string): Promise<{ readonly host: string; readonly port: number }>;
  /**
   * Runs a command in the node's container.
   *
   * @example
   * const { exitCode, output } = await lab.node('redis').exec(['redis-cli', 'dbsize']);
   */
  exec(command: readonly string[]): Promise<{ readonly exitCode: number; readonly output: string }>;
  /**
   * Returns what the node has logged so far. Of a container's log beyond 3 MiB, only the beginning, the end and the
   * rare messages remain.
   *
   * @example
   * expect(await lab.node('api').logs()).toContain('reconnected');
   */
  logs(): Promise<string>;
}

/** The record of one call of a workload. Times are in ms since the start of the run. */
export interface CallRecord {
  /** The name of the workload. */
  readonly workload: string;
  /** The name of the function, which is `submit` or a key of the workload's `calls`. */
  readonly call: string;
  readonly id: string;
  readonly client: number;
  /** `Workload` explains the outcomes. */
  readonly outcome: 'ok' | 'fail' | 'info';
  /**
   * The JSON form of the function's return value. A `Response` is recorded as `{ status, body }`, where the body is
   * parsed if it is JSON.
   */
  readonly value?: unknown;
  readonly error?: string;
  readonly invokedAt: number;
  readonly endedAt: number;
}
