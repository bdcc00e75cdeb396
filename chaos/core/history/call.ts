/**
 * Lets checkers read a history as calls instead of single operations (./op.ts). A call is a client's invocation
 * together with its completion, which is the next operation of the same client.
 */
import { z } from 'zod';
import { validateOpValue, HistoryUnreadableError } from './op.ts';
import type { Op } from './op.ts';

/** A call has succeeded (`ok`), has certainly had no effect (`fail`), or has an unknown outcome (`info`). */
export type CallOutcome = Exclude<Op['type'], 'invoke'>;

/** One call of a client. Its times are in ms since the run began. */
export interface Call<Input = unknown, Output = unknown, Outcome extends CallOutcome = CallOutcome> {
  /** The number of the client that made the call. */
  readonly process: number;
  /** The name of the called function, such as `store.write`. */
  readonly f: string;
  /** The node that the client called, or an empty string if the call names no node. */
  readonly node: string;
  /** The value of the invocation. */
  readonly input: Input;
  /** The value of the completion, or null if the call has no completion. */
  readonly output: Output;
  readonly outcome: Outcome;
  readonly error?: string | undefined;
  readonly invokedAt: number;
  /** The time of the completion, or Infinity if the call has no completion. */
  readonly endedAt: number;
}

/** Pairs the operations of a history into calls. The tracker stores a call only until the call completes. */
export class CallTracker {
  readonly #openCallsByProcess = new Map<number, Call>();

  /** The calls that have no completion so far. */
  get openCalls(): readonly Call[] {
    return [...this.#openCallsByProcess.values()];
  }

  /**
   * Reads the next operation of the history.
   *
   * @returns the call that this operation completes, or null if it completes no call
   * @throws HistoryUnreadableError if a client has two calls open at once
   */
  add(op: Op): Call | null {
    const { process, type, f, value, time, node = '', error } = op;
    // Only clients are numbered. The operations of the lab itself have a name in `process`.
    const isClientOperation = typeof process === 'number';
    if (!isClientOperation) return null;

    const openCall = this.#openCallsByProcess.get(process);
    // A further invocation, or the completion of another function, shows that the client has a second call open.
    const isSecondCall = openCall !== undefined && (type === 'invoke' || f !== openCall.f);
    if (isSecondCall)
      throw new HistoryUnreadableError(
        `the history is invalid: client process ${process} has two calls open at ${time} ms`,
      );

    if (type === 'invoke') {
      this.#openCallsByProcess.set(process, {
        process,
        f,
        node,
        input: value,
        invokedAt: time,
        output: null,
        outcome: 'info',
        endedAt: Infinity,
      });
      return null;
    }

    this.#openCallsByProcess.delete(process);
    if (openCall === undefined) return null;
    return { ...openCall, output: value, outcome: type, error, endedAt: time };
  }

  /** Removes and returns the calls that are still open at the end of the history. Their outcome is `info`. */
  close(): readonly Call[] {
    const incompleteCalls = this.openCalls;
    this.#openCallsByProcess.clear();
    return incompleteCalls;
  }
}

/** Recognises the calls of one function. `Failure` is the output of a call whose outcome is `fail` or `info`. */
export interface CallType<Input, Output, Failure = null> {
  /** The name of the function. */
  readonly f: string;
  /**
   * Returns whether the call is a call of this function.
   *
   * @throws HistoryUnreadableError if the name matches, but the input or the output does not match its schema
   */
  is(call: Call | null): call is Call<Input, Output, 'ok'> | Call<Input, Failure | null, 'fail' | 'info'>;
}

/** The type of the calls that a `CallType` recognises. */
export type InferCall<Type> = Type extends { is(call: Call | null): call is infer MatchedCall extends Call }
  ? MatchedCall
  : never;

/**
 * Declares a function that the clients of a workload call.
 *
 * @param f the name of the function in the history
 * @param schemas the schemas of the input, of the output after a success, and of the output after any other outcome.
 *   Without a `failure` schema, the output of an unsuccessful call must be null.
 */
export function defineCall<Input, Output, Failure = null>(
  f: string,
  schemas: { input: z.ZodType<Input>; output: z.ZodType<Output>; failure?: z.ZodType<Failure> },
): CallType<Input, Output, Failure> {
  const { input: inputSchema, output: successSchema } = schemas;
  const failureSchema = schemas.failure?.nullable() ?? z.null();
  return {
    f,
    is: (call): call is InferCall<CallType<Input, Output, Failure>> => {
      if (call?.f !== f) return false;

      const outputSchema = call.outcome === 'ok' ? successSchema : failureSchema;
      validateOpValue(inputSchema, call.input, f);
      validateOpValue(outputSchema, call.output, f);
      return true;
    },
  };
}

/** Converts a call back to its operations: the invocation, followed by the completion if the call has one. */
export function toOps(call: Call): readonly Op[] {
  const { process, f, input, output, outcome, error, invokedAt, endedAt } = call;
  const node = call.node === '' ? undefined : call.node;
  const invocation: Op = { process, type: 'invoke', f, value: input, time: invokedAt, node };
  if (endedAt === Infinity) return [invocation];

  const completion: Op = { process, type: outcome, f, value: output, time: endedAt, node, error };
  return [invocation, completion];
}
