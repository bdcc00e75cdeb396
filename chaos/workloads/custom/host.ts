/**
 * Runs a user's functions where they were defined: in the process of a test, or in the lab's own. The lab knows only
 * their `Outline`, and calls them with plain JSON, so that both work alike.
 */
import { inspect, stripVTControlCharacters } from 'node:util';
import { jsonOrText } from '../../core/util/json.ts';
import type { Extensions, NodeHandle } from './types.ts';

/** The extensions with the text `function` in place of each function. */
export type Outline = Readonly<Record<keyof Extensions, Readonly<Record<string, unknown>>>>;

export interface Invocation {
  /** of the function in the extensions, such as `['checks', 'stock']` */
  readonly path: readonly string[];
  /** the plain fields of its context; `victim` is a name */
  readonly context: Readonly<Record<string, unknown>>;
}

export interface InvocationResult {
  readonly outcome: 'ok' | 'fail' | 'info';
  readonly value?: unknown;
  readonly error?: string;
}

/** How the lab calls the user's functions. It never rejects. */
export type Invoke = (invocation: Invocation, signal: AbortSignal) => Promise<InvocationResult>;

export const KINDS = ['workloads', 'checks', 'faults'] as const;
export const UNENDED: InvocationResult = { outcome: 'info', error: 'it did not end' };
const ERROR_CHARS_MAX = 2_000;

export function outlineOf({ workloads = {}, checks = {}, faults = {} }: Extensions): Outline {
  const outlined = (_key: string, value: unknown): unknown =>
    typeof value === 'function' ? 'function' : value;
  return JSON.parse(JSON.stringify({ workloads, checks, faults }, outlined)) as Outline;
}

export function hostOf(extensions: Extensions, node: (name: string) => NodeHandle): Invoke {
  return async ({ path, context }, signal) => {
    try {
      const owner = path
        .slice(0, -1)
        .reduce<object>((one, key) => Reflect.get(one, key) as object, extensions);
      const victim = typeof context['victim'] === 'string' && { victim: node(context['victim']) };
      const called = Reflect.get(owner, path.at(-1) ?? '') as (context: object) => unknown;
      return await returnedOf(await called.call(owner, { ...context, ...victim, node, signal }));
    } catch (error) {
      return { outcome: 'info', error: textOf(error).slice(0, ERROR_CHARS_MAX) };
    }
  };
}

async function returnedOf(value: unknown): Promise<InvocationResult> {
  if (value === false) return { outcome: 'fail', error: 'it returned false' };
  const { exitCode = 0, output } = Object(value) as {
    readonly exitCode?: unknown;
    readonly output?: unknown;
  };
  if (exitCode !== 0 && typeof output === 'string')
    return { outcome: 'info', error: `exit code ${Number(exitCode)}: ${output.slice(-200)}`.trim() };
  if (!isResponse(value)) return { outcome: 'ok', value: jsonOf(value) };
  const { status } = value;
  const text = value.bodyUsed ? '' : await value.text();
  if (status < 400) return { outcome: 'ok', value: { status, body: jsonOrText(text) } };
  return { outcome: status < 500 ? 'fail' : 'info', error: `${status} ${text.slice(0, 200)}`.trim() };
}

/** Not `instanceof`: a test runner has globals of its own. */
function isResponse(value: unknown): value is Response {
  const { status, text } = Object(value) as Partial<Response>;
  return typeof status === 'number' && typeof text === 'function';
}

/** The result of a driver may have cycles or big integers. The call has succeeded all the same. */
function jsonOf(value: unknown): unknown {
  try {
    return jsonOrText(
      JSON.stringify(value, (_key, one: unknown) => (typeof one === 'bigint' ? String(one) : one)),
    );
  } catch {
    return undefined;
  }
}

/** `fetch failed` says nothing without its cause. */
function textOf(error: unknown, depth = 0): string {
  const { message, code, name, cause } = Object(error) as Partial<Record<string, unknown>>;
  const own = [message, code, name].find((text) => typeof text === 'string' && text !== '') ?? error;
  const text = stripVTControlCharacters(typeof own === 'string' ? own : inspect(own));
  return cause === undefined || depth === 3 ? text : `${text}: ${textOf(cause, depth + 1)}`;
}
