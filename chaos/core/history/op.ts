/**
 * An operation is one line of a history: something that a client, the nemesis or an observer did or saw. Checkers read
 * operations and nothing else. They stand in the order in which they were recorded, which may differ from their times.
 *
 * The shape is the same for all workloads. Each workload declares the values of its own operations with `defineEvent`
 * and `defineCall`, whose guards check a value against its schema. So a history from anywhere is safe to judge.
 *
 * @see https://github.com/jepsen-io/history
 */
import { z } from 'zod';

export interface Op<Value = unknown> {
  /** A number is a client, which has one call open at a time. A name, such as `nemesis`, records only `info` events. */
  readonly process: number | string;
  /** `fail`: certainly not done. `info`: nobody knows, so its process makes no further call */
  readonly type: 'invoke' | 'ok' | 'fail' | 'info';
  /** of a client: `<workload>.<call>` */
  readonly f: string;
  /** JSON */
  readonly value: Value;
  /** ms since the run began, on the lab's clock */
  readonly time: number;
  readonly node?: string | undefined;
  readonly error?: string | undefined;
}

export const ShortText = z.string().max(100);
export const LongText = z.string().max(20_000);
/** A fault may begin a moment before the run, because it is timed by the wall clock. */
export const Timestamp = z.number().min(-60_000).max(1e9);

export const Op: z.ZodType<Op> = z.strictObject({
  process: z.union([z.int().min(0), ShortText]),
  type: z.enum(['invoke', 'ok', 'fail', 'info']),
  f: z.string().max(200),
  value: z.unknown(),
  time: Timestamp,
  node: ShortText.optional(),
  error: LongText.optional(),
});

export class HistoryUnreadableError extends Error {
  override readonly name = 'HistoryUnreadableError';
  readonly code = 'history_unreadable';
}

/** The operations of one named process with one `f`. */
export interface EventType<Value, Node extends [] | [node: string] = []> {
  /** @returns it without a time, for `History.add` */
  op(value: Value, ...node: Node): Omit<Event<Value, Node>, 'time'>;
  /** @throws HistoryUnreadableError if it is one, but does not fit the schema */
  readonly is: (op: Op) => op is Event<Value, Node>;
}

type Event<Value, Node> = Node extends [] ? Op<Value> : NodeOp<Value>;

interface NodeOp<Value> extends Op<Value> {
  readonly node: string;
}

export type InferOp<Type> = Type extends EventType<infer Value, infer Node> ? Event<Value, Node> : never;

export function defineEvent<Value>(process: string, f: string, schema: z.ZodType<Value>): EventType<Value> {
  return {
    op: (value) => ({ process, type: 'info', f, value }),
    is: (op): op is Op<Value> => op.f === f && op.process === process && fits(schema, op.value, f),
  };
}

/** For events that always name their node. */
export function defineNodeEvent<Value>(
  process: string,
  f: string,
  schema: z.ZodType<Value>,
): EventType<Value, [node: string]> {
  const type = defineEvent(process, f, schema);
  return {
    op: (value, node) => ({ ...type.op(value), node }),
    is: (op): op is NodeOp<Value> => type.is(op) && fits(ShortText, op.node, f),
  };
}

/** Values that this process has recorded itself. A node's absurd answer must fail a checker, not end the lab. */
export const TRUSTED_VALUES = new WeakSet<object>();

/** @throws HistoryUnreadableError */
export function fits(schema: z.ZodType, value: unknown, f: string): true {
  const [issue] = TRUSTED_VALUES.has(Object(value)) ? [] : (schema.safeParse(value).error?.issues ?? []);
  if (issue === undefined) return true;
  throw new HistoryUnreadableError(`invalid ${f}: ${issue.path.join('.')} ${issue.message}`);
}
