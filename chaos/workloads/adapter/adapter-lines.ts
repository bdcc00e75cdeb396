/** The operations that the clients of a target file write into a history, through its adapter or its steady probe. */
import { z } from 'zod';
import { defineCall } from '../../core/history/call.ts';
import { defineNodeEvent } from '../../core/history/op.ts';
import type { Call } from '../../core/history/call.ts';

const text = z.string().max(1_000);
const keys = z.array(text).readonly();

/** Every transfer of the bank takes from this account. */
export const COMMON_ACCOUNT = 'bank';
/** The reason of a failed swap that has observed another value than it expected. */
export const MISMATCH = 'mismatch';

/**
 * `add` writes a key that nobody writes again. `insert` writes a key that one `update` may overwrite. `transfer` moves
 * one unit from the common account to `key`. `probe` asks a target without an adapter.
 */
const KINDS = ['read', 'write', 'cas', 'add', 'insert', 'update', 'transfer', 'balances', 'probe'] as const;

/** `value`: what it writes. `from`: what a swap expects */
const input = z.strictObject({ key: text, value: text.nullable(), from: text.optional() });
const output = z.strictObject({
  /** as read; null: the key had none. Of a probe over HTTP: the class of its status, like `2xx` */
  value: text.nullable().optional(),
  /** by account */
  balances: z.record(text, z.number()).optional(),
});
const CALLS = KINDS.map((kind) => [kind, defineCall(`adapter.${kind}`, { input, output })] as const);

/** What a node showed in the end. A new key is in neither list if the node gave no answer for it. */
const Shown = z.strictObject({
  shown: keys,
  /** without the value that was written */
  missing: keys,
  /** the missing keys that have another value, each with a hash of that value */
  wrong: z.record(text, text).optional(),
  /** the keys that are overwritten; null: it gave no answer for one of them */
  registers: z.record(text, text.nullable()).nullable(),
});
export const READBACK = defineNodeEvent('adapter', 'readback', Shown);
export type Readback = z.infer<typeof Shown> & { readonly node: string; readonly at: number };

/** A call of an adapter, with its two values in one. */
export interface Operation {
  readonly f: (typeof KINDS)[number];
  readonly node: string;
  readonly key: string;
  /** written or read */
  readonly value: string | null;
  readonly from?: string | undefined;
  /** see `MISMATCH` */
  readonly isMismatch?: true | undefined;
  readonly balances?: Readonly<Record<string, number>> | undefined;
  readonly invokedAt: number;
  readonly endedAt: number;
  /** `fail`: certainly not done. `info`: nobody knows */
  readonly outcome: 'ok' | 'fail' | 'info';
  readonly reason?: string | undefined;
}

/** @returns null for the calls of other workloads */
export function operationOf(call: Call | null): Operation | null {
  for (const [f, type] of CALLS) {
    if (!type.is(call)) continue;
    const { node, invokedAt, endedAt, outcome, error: reason } = call;
    const { value = call.input.value, balances } = call.output ?? {};
    const mismatch = outcome === 'fail' && reason === MISMATCH && { isMismatch: true as const };
    return { ...call.input, f, node, value, balances, invokedAt, endedAt, outcome, reason, ...mismatch };
  }
  return null;
}

/** Whether it changes a key. */
export function isWrite({ f }: Pick<Operation, 'f'>): boolean {
  return !isRead({ f }) && f !== 'probe';
}

export function isOnRegister({ f }: Operation): boolean {
  return f === 'read' || f === 'write' || f === 'cas';
}

export function isRead({ f }: Pick<Operation, 'f'>): boolean {
  return f === 'read' || f === 'balances';
}

/** Whether it shows that the target does its work: an acknowledged write, or an answered probe. */
export function isService(one: Operation): boolean {
  return one.outcome === 'ok' && !isRead(one);
}
