/**
 * Defines how the operations of the lab's built-in clients are stored in a history (the record of a run), and how
 * checkers read them back. The clients (./clients.ts) reach the system under test through an adapter, which is a user's
 * module with functions such as `read` and `write`. Without an adapter, they only send a health probe.
 */
import { z } from 'zod';
import { defineCall } from '../../core/history/call.ts';
import { defineNodeEvent } from '../../core/history/op.ts';
import type { Call } from '../../core/history/call.ts';

const Text = z.string().max(1_000);
const KeyList = z.array(Text).readonly();

/** The bank account from which every transfer takes its money. */
export const COMMON_ACCOUNT = 'bank';
/** The recorded error of a compare-and-swap that failed because the key did not have the expected value. */
export const MISMATCH_ERROR = 'mismatch';

/**
 * The kinds of operation.
 *
 * - `read`, `write` and `cas` (compare-and-swap) act on a register, which is one of a few keys that all clients share.
 * - `add` writes a new key that is never written again.
 * - `insert` writes a new key that one `update` may later overwrite.
 * - `transfer` moves one unit from the common account to the account `key`, and `balances` reads all accounts.
 * - `probe` checks the health of a system that has no adapter.
 */
const OPERATION_KINDS = [
  'read',
  'write',
  'cas',
  'add',
  'insert',
  'update',
  'transfer',
  'balances',
  'probe',
] as const;

const CallInput = z.strictObject({
  key: Text,
  /** The value to write, or null if the operation writes no value. */
  value: Text.nullable(),
  /** The value that a compare-and-swap expects. */
  from: Text.optional(),
});
const CallOutput = z.strictObject({
  /**
   * The value that was read, or null if the key had no value. For an HTTP probe, it is the class of the response's
   * status, such as `2xx`.
   */
  value: Text.nullable().optional(),
  /** The balance of each account. */
  balances: z.record(Text, z.number()).optional(),
});
const CALL_TYPES = OPERATION_KINDS.map((kind) => ({
  kind,
  callType: defineCall(`adapter.${kind}`, { input: CallInput, output: CallOutput }),
}));

/**
 * The result of reading all data back from one node at the end of a run. Each key of an `add` or `update` operation is
 * listed in `shown` or in `missing`, unless the node did not respond to the read of that key.
 */
const ReadbackData = z.strictObject({
  /** The keys for which the node returned the value that was written. */
  shown: KeyList,
  /** The keys for which the node returned no value, or a different value. */
  missing: KeyList,
  /** For each key in `missing` that has another value, a hash of that value. */
  wrong: z.record(Text, Text).optional(),
  /** The value of each register. The whole field is null if the read of any register failed. */
  registers: z.record(Text, Text.nullable()).nullable(),
});
export const READBACK_EVENT = defineNodeEvent('adapter', 'readback', ReadbackData);
/** The final data of one node, with the node's name and the time of the read. */
export type Readback = z.infer<typeof ReadbackData> & { readonly node: string; readonly at: number };

/** A call of a built-in client, with its input and its output merged into one object. */
export interface AdapterOperation {
  /** The kind of operation. The name `f`, for "function", comes from Jepsen's history format. */
  readonly f: (typeof OPERATION_KINDS)[number];
  readonly node: string;
  readonly key: string;
  /** The value that was written or read, or null if there is none. */
  readonly value: string | null;
  /** The value that a compare-and-swap expected. */
  readonly from?: string | undefined;
  /** Set if a compare-and-swap failed because the key did not have the expected value. */
  readonly isMismatch?: true | undefined;
  readonly balances?: Readonly<Record<string, number>> | undefined;
  readonly invokedAt: number;
  readonly endedAt: number;
  /** `fail` means that the operation certainly had no effect. `info` means that its effect is unknown. */
  readonly outcome: 'ok' | 'fail' | 'info';
  /** Why the operation did not succeed. */
  readonly reason?: string | undefined;
}

/** Converts a call from the history into an operation. Returns null unless a built-in client made the call. */
export function toAdapterOperation(call: Call | null): AdapterOperation | null {
  for (const { kind, callType } of CALL_TYPES) {
    if (!callType.is(call)) continue;

    const { input, output, node, invokedAt, endedAt, outcome, error: reason } = call;
    // A read has its value in the output, and a write has it in the input. `??` would be wrong here, because null is a
    // valid result of a read.
    const value = output?.value === undefined ? input.value : output.value;
    const balances = output?.balances;
    const operation = { ...input, f: kind, node, value, balances, invokedAt, endedAt, outcome, reason };

    const isMismatch = outcome === 'fail' && reason === MISMATCH_ERROR;
    return isMismatch ? { ...operation, isMismatch } : operation;
  }
  return null;
}

/** Returns whether the operation is of a kind that changes data. */
export function isWrite(operation: Pick<AdapterOperation, 'f'>): boolean {
  return !isRead(operation) && operation.f !== 'probe';
}

export function isRegisterOperation({ f: kind }: AdapterOperation): boolean {
  return kind === 'read' || kind === 'write' || kind === 'cas';
}

export function isRead({ f: kind }: Pick<AdapterOperation, 'f'>): boolean {
  return kind === 'read' || kind === 'balances';
}

/** Returns whether the operation shows that the system works. An acknowledged write or a successful probe does. */
export function isSuccessfulWriteOrProbe(operation: AdapterOperation): boolean {
  return operation.outcome === 'ok' && !isRead(operation);
}
