/**
 * Hosts a user's extensions, which are functions that implement workloads, checks and faults (see ./types.ts). The
 * functions stay in the process that has defined them, which is either a test's process or the lab's own. The lab knows
 * only their names and settings, and calls them by name with plain JSON. The same code therefore works for both
 * processes.
 */
import { inspect, stripVTControlCharacters } from 'node:util';
import { parseJsonOrKeepText } from '../../core/util/json.ts';
import type { Extensions, NodeHandle } from './types.ts';

/** A JSON copy of a user's extensions, in which each function is replaced by the text `function`. */
export interface ExtensionsOutline extends Readonly<
  Record<ExtensionKind, Readonly<Record<string, unknown>>>
> {
  readonly setup?: unknown;
}

/** The kinds of extension of which a user may define several, each under a name. */
export type ExtensionKind = 'workloads' | 'checks' | 'faults';

/** A request to call one of the user's functions. */
export interface Invocation {
  /** The keys that lead to the function within the extensions, such as `['checks', 'stock']`. */
  readonly path: readonly string[];
  /**
   * The JSON fields of the function's argument. For a fault, the field `victim` names the affected node. The function
   * receives a handle to that node instead of the name.
   */
  readonly context: Readonly<Record<string, unknown>>;
  /** The cluster whose nodes the function may access. A sweep runs several clusters at once. */
  readonly clusterId?: string;
}

export interface InvocationResult {
  /** `fail` means that the call certainly had no effect. `info` means that its effect is unknown, as after a throw. */
  readonly outcome: 'ok' | 'fail' | 'info';
  /** The JSON form of the value that a successful call has returned. */
  readonly value?: unknown;
  readonly error?: string;
}

/** Calls one of the user's functions. It never rejects, but reports an error in its result. */
export type FunctionInvoker = (invocation: Invocation, signal: AbortSignal) => Promise<InvocationResult>;

export const EXTENSION_KINDS = ['workloads', 'checks', 'faults'] as const;
/** The result of a call for which the lab has stopped waiting. */
export const ABANDONED_CALL_RESULT: InvocationResult = {
  outcome: 'info',
  error: 'the function did not finish in time',
};

const MAX_ERROR_LENGTH = 2_000;
/** An error quotes at most this many characters of a command's output or of a response's body. */
const MAX_QUOTED_LENGTH = 200;
/** An error's description includes at most this many nested causes. */
const MAX_CAUSE_DEPTH = 3;

export function createOutline(extensions: Extensions): ExtensionsOutline {
  const { workloads = {}, checks = {}, faults = {}, setup } = extensions;
  const replaceFunction = (_key: string, value: unknown): unknown =>
    typeof value === 'function' ? 'function' : value;
  const json = JSON.stringify({ workloads, checks, faults, setup }, replaceFunction);
  return JSON.parse(json) as ExtensionsOutline;
}

/**
 * Creates an invoker for functions that are defined in the current process.
 *
 * @param createNodeHandle Returns a handle to the node with this name. The user's functions receive it as
 *   `context.node`.
 */
export function createLocalInvoker(
  extensions: Extensions,
  createNodeHandle: (name: string, clusterId?: string) => NodeHandle,
): FunctionInvoker {
  return async ({ path, context, clusterId }, signal) => {
    const getNode = (name: string): NodeHandle => createNodeHandle(name, clusterId);
    try {
      // The function is called as a method of the object that contains it, so that it can use `this`.
      let owner: object = extensions;
      for (const key of path.slice(0, -1)) owner = Reflect.get(owner, key) as object;

      const victimName = context['victim'];
      const victimField = typeof victimName === 'string' ? { victim: getNode(victimName) } : {};
      const argument = { ...context, ...victimField, node: getNode, signal };

      const userFunction = Reflect.get(owner, path.at(-1) ?? '') as (context: object) => unknown;
      const returnValue = await userFunction.call(owner, argument);
      return await toInvocationResult(returnValue);
    } catch (error) {
      return { outcome: 'info', error: describeError(error).slice(0, MAX_ERROR_LENGTH) };
    }
  };
}

/** Interprets the value that a user's function has returned, by the rules that `Workload` in ./types.ts documents. */
async function toInvocationResult(returnValue: unknown): Promise<InvocationResult> {
  if (returnValue === false) return { outcome: 'fail', error: 'the function returned false' };

  // `Object()` makes it safe to read properties of any value, including null and undefined.
  // The function may have returned the result of a command, which has an exit code and an output.
  const { exitCode = 0, output } = Object(returnValue) as {
    readonly exitCode?: unknown;
    readonly output?: unknown;
  };
  const isFailedCommand = exitCode !== 0 && typeof output === 'string';
  if (isFailedCommand) {
    const error = `exit code ${Number(exitCode)}: ${output.slice(-MAX_QUOTED_LENGTH)}`;
    return { outcome: 'info', error: error.trim() };
  }

  if (!isFetchResponse(returnValue)) return { outcome: 'ok', value: toJsonValue(returnValue) };

  const { status } = returnValue;
  const body = returnValue.bodyUsed ? '' : await returnValue.text();
  if (status < 400) return { outcome: 'ok', value: { status, body: parseJsonOrKeepText(body) } };

  // A client error means that the request was refused. After a server error, it may still have taken effect.
  const outcome = status < 500 ? 'fail' : 'info';
  return { outcome, error: `${status} ${body.slice(0, MAX_QUOTED_LENGTH)}`.trim() };
}

/** Checks the value's shape instead of using `instanceof`, because a test runner may have its own `Response` class. */
function isFetchResponse(value: unknown): value is Response {
  const { status, text } = Object(value) as Partial<Response>;
  return typeof status === 'number' && typeof text === 'function';
}

/**
 * Returns a JSON copy of a value, or undefined if that is impossible. The result of a database driver may contain
 * cycles or big integers, which must not turn a successful call into an error.
 */
function toJsonValue(value: unknown): unknown {
  const replaceBigInt = (_key: string, field: unknown): unknown =>
    typeof field === 'bigint' ? String(field) : field;
  try {
    return parseJsonOrKeepText(JSON.stringify(value, replaceBigInt));
  } catch {
    return undefined;
  }
}

/** Describes an error together with its causes, because a message such as `fetch failed` explains nothing by itself. */
function describeError(error: unknown, depth = 0): string {
  const { message, code, name, cause } = Object(error) as Partial<Record<string, unknown>>;
  const firstNonEmptyField = [message, code, name].find((field) => typeof field === 'string' && field !== '');
  const summary = firstNonEmptyField ?? error;
  const description = stripVTControlCharacters(typeof summary === 'string' ? summary : inspect(summary));

  if (cause === undefined || depth === MAX_CAUSE_DEPTH) return description;
  return `${description}: ${describeError(cause, depth + 1)}`;
}
