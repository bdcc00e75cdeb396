/**
 * Defines an operation ("op"), which is one line in the history of a run. An operation records something that a
 * client, the nemesis (which injects the faults) or an observer did or saw. Checkers evaluate a run from its operations
 * alone. Operations appear in the order in which they were recorded, which may differ from the order of their times.
 *
 * All operations have the same fields, which are named as in Jepsen. Each workload declares the values of its own
 * operations with `defineEvent` and `defineCall`. These return type guards that validate a value against its schema,
 * so it is safe to check a history from an untrusted source.
 *
 * @see https://github.com/jepsen-io/history
 */
import { z } from 'zod';

export interface Op<Value = unknown> {
  /**
   * The source of the operation. A number identifies a client, which has at most one call open at a time. A name, such
   * as `nemesis`, identifies a source of events, whose operations all have the type `info`.
   */
  readonly process: number | string;
  /**
   * - `invoke`: A call begins.
   * - `ok`: The call has succeeded.
   * - `fail`: The call has certainly had no effect.
   * - `info`: The outcome of the call is unknown, so its client makes no further call. Events also have this type.
   */
  readonly type: 'invoke' | 'ok' | 'fail' | 'info';
  /** The name of the called function or of the event. The name of a function has the form `<workload>.<call>`. */
  readonly f: string;
  /** The input or output of the call, or the data of the event. It must be serialisable as JSON. */
  readonly value: Value;
  /** The time in ms since the run began, on the lab's clock. */
  readonly time: number;
  /** The node that was called or observed. */
  readonly node?: string | undefined;
  /** Why the call did not succeed. */
  readonly error?: string | undefined;
}

export const ShortText = z.string().max(100);
export const LongText = z.string().max(20_000);
/**
 * A time in ms since the run began. It may be negative, because the times of faults come from the wall clock instead of
 * the lab's clock. By the wall clock, a fault can appear to begin shortly before the run.
 */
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

/**
 * Creates and recognises the events that have a certain source and name.
 *
 * `NodeArgument` lists the extra arguments of `createOp`. It is `[node: string]` for events about a node, and `[]` for
 * all other events.
 */
export interface EventType<Value, NodeArgument extends [] | [node: string] = []> {
  /** Creates an event of this type. The event has no time yet, because `History.add` supplies the time. */
  createOp(value: Value, ...node: NodeArgument): Omit<EventOp<Value, NodeArgument>, 'time'>;
  /**
   * Returns whether the operation is an event of this type.
   *
   * @throws HistoryUnreadableError if the source and the name match, but the value does not match the schema
   */
  readonly is: (op: Op) => op is EventOp<Value, NodeArgument>;
}

/** An event's operation, which must name a node unless `NodeArgument` is empty. */
type EventOp<Value, NodeArgument> = NodeArgument extends [] ? Op<Value> : NodeOp<Value>;

/** An operation that always names a node. */
interface NodeOp<Value> extends Op<Value> {
  readonly node: string;
}

/** The type of the operations that an `EventType` recognises. */
export type InferOp<Type> =
  Type extends EventType<infer Value, infer NodeArgument> ? EventOp<Value, NodeArgument> : never;

/**
 * Declares a type of event.
 *
 * @param process the name of the source that records the events, such as `lab`
 * @param f the name of the event
 * @param schema the schema of the event's value
 */
export function defineEvent<Value>(process: string, f: string, schema: z.ZodType<Value>): EventType<Value> {
  return {
    createOp: (value) => ({ process, type: 'info', f, value }),
    is: (op): op is Op<Value> => {
      if (op.f !== f || op.process !== process) return false;
      validateOpValue(schema, op.value, f);
      return true;
    },
  };
}

/** Declares a type of event that always names a node. The parameters are those of `defineEvent`. */
export function defineNodeEvent<Value>(
  process: string,
  f: string,
  schema: z.ZodType<Value>,
): EventType<Value, [node: string]> {
  const eventType = defineEvent(process, f, schema);
  return {
    createOp: (value, node) => ({ ...eventType.createOp(value), node }),
    is: (op): op is NodeOp<Value> => {
      if (!eventType.is(op)) return false;
      validateOpValue(ShortText, op.node, f);
      return true;
    },
  };
}

/**
 * The values that this program has recorded itself, as opposed to values read from a file. They skip validation. Such a
 * value may hold a node's malformed response, which a checker must report as a failure. A validation error would crash
 * the lab instead.
 */
export const TRUSTED_VALUES = new WeakSet<object>();

/**
 * Validates a value of an operation, unless the value is one of the `TRUSTED_VALUES`.
 *
 * @param operationName the name of the call or event, for the error message
 * @throws HistoryUnreadableError if the value does not match the schema
 */
export function validateOpValue(schema: z.ZodType, value: unknown, operationName: string): void {
  const isTrusted = typeof value === 'object' && value !== null && TRUSTED_VALUES.has(value);
  if (isTrusted) return;

  const issue = schema.safeParse(value).error?.issues[0];
  if (issue === undefined) return;
  throw new HistoryUnreadableError(`invalid ${operationName}: ${issue.path.join('.')} ${issue.message}`);
}
