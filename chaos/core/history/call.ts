/** A call is an invocation together with its completion, which is the next operation of the same process. */
import { z } from 'zod';
import { fits, HistoryUnreadableError } from './op.ts';
import type { Op } from './op.ts';

export type CallOutcome = Exclude<Op['type'], 'invoke'>;

export interface Call<Input = unknown, Output = unknown, Ending extends CallOutcome = CallOutcome> {
  readonly process: number;
  readonly f: string;
  /** '': none */
  readonly node: string;
  /** the value of the invocation */
  readonly input: Input;
  /** the value of the completion; null without one */
  readonly output: Output;
  readonly outcome: Ending;
  readonly error?: string | undefined;
  readonly invokedAt: number;
  /** Infinity: it has no completion */
  readonly endedAt: number;
}

/** Pairs the operations of a history into calls. It keeps only those that are open. */
export class CallTracker {
  readonly #open = new Map<number, Call>();

  /** the calls without a completion so far */
  get open(): readonly Call[] {
    return [...this.#open.values()];
  }

  /** @returns the call that this operation completes. @throws HistoryUnreadableError if a process has two open */
  add({ process, type, f, value, time, node = '', error }: Op): Call | null {
    if (typeof process !== 'number') return null;
    const open = this.#open.get(process);
    if (open !== undefined && (type === 'invoke' || f !== open.f))
      throw new HistoryUnreadableError(`process ${process} has two calls open at ${time} ms`);
    if (type === 'invoke') {
      const unended = { output: null, outcome: 'info', endedAt: Infinity } as const;
      this.#open.set(process, { process, f, node, input: value, invokedAt: time, ...unended });
      return null;
    }
    this.#open.delete(process);
    return open === undefined ? null : { ...open, output: value, outcome: type, error, endedAt: time };
  }

  /** Ends the calls that are still open. Their outcome is `info`. */
  close(): readonly Call[] {
    const unended = this.open;
    this.#open.clear();
    return unended;
  }
}

/** The calls with one `f`. `Failure` is the output of a `fail` or an `info`. */
export interface CallType<Input, Output, Failure = null> {
  readonly f: string;
  /** @throws HistoryUnreadableError if it is one, but does not fit the schemas */
  is(call: Call | null): call is Call<Input, Output, 'ok'> | Call<Input, Failure | null, 'fail' | 'info'>;
}

export type InferCall<Type> = Type extends { is(call: Call | null): call is infer One extends Call }
  ? One
  : never;

export function defineCall<Input, Output, Failure = null>(
  f: string,
  schemas: { input: z.ZodType<Input>; output: z.ZodType<Output>; failure?: z.ZodType<Failure> },
): CallType<Input, Output, Failure> {
  const { input, output } = schemas;
  const failure = schemas.failure?.nullable() ?? z.null();
  return {
    f,
    is: (call): call is InferCall<CallType<Input, Output, Failure>> =>
      call?.f === f &&
      fits(input, call.input, f) &&
      fits(call.outcome === 'ok' ? output : failure, call.output, f),
  };
}

/** The inverse of `CallTracker`: the invocation, and the completion if there is one. */
export function opsOf(call: Call): readonly Op[] {
  const { process, f, input, output, outcome, error, invokedAt, endedAt } = call;
  const node = call.node || undefined;
  const invocation: Op = { process, type: 'invoke', f, value: input, time: invokedAt, node };
  if (endedAt === Infinity) return [invocation];
  return [invocation, { process, type: outcome, f, value: output, time: endedAt, node, error }];
}
