/** The history of a run against a target: all that its judges see. Times are ms since the run began. */
import { z } from 'zod';
import { Claims, FaultKind } from './experiment.ts';

const Text = z.string().max(1_000);
const at = z.number();
const node = z.string().max(100);
const Keys = z.array(Text).readonly();

/** Every transfer of the bank takes from this account. */
export const COMMON_ACCOUNT = 'bank';

const Operation = z.strictObject({
  type: z.literal('operation'),
  /**
   * `add` writes a key that nobody writes again. `insert` writes a key that one `update` may overwrite. `transfer`
   * moves one unit from the common account to `key`. `probe` asks a target without an adapter.
   */
  f: z.enum(['read', 'write', 'cas', 'add', 'insert', 'update', 'transfer', 'balances', 'probe']),
  node,
  key: Text,
  /** written or read; null: the key had none. Of a probe over HTTP: the class of its status, like `2xx` */
  value: Text.nullable(),
  /** what a `cas` expects */
  from: Text.optional(),
  /** a failed `cas` that has observed another value than `from` */
  isMismatch: z.literal(true).optional(),
  /** by account, as read */
  balances: z.record(Text, z.number()).optional(),
  invokedAt: at,
  endedAt: at,
  /** `fail`: certainly not done. `info`: nobody knows */
  outcome: z.enum(['ok', 'fail', 'info']),
  reason: Text.optional(),
});
export type Operation = z.infer<typeof Operation>;

export const Line = z.discriminatedUnion('type', [
  z.strictObject({
    type: z.literal('experiment'),
    runId: Text,
    scenario: Text,
    seed: z.number(),
    nodes: z.array(node).readonly(),
    claims: Claims,
  }),
  Operation,
  /** from `steady` to `end`, clients ask without a pause */
  z.strictObject({ type: z.literal('mark'), mark: z.enum(['steady', 'end']), at }),
  /** summed over all running nodes; CPU time counts from each node's start */
  z.strictObject({ type: z.literal('usage'), at, cpuMs: z.number(), memoryBytes: z.number() }),
  z.strictObject({
    type: z.literal('fault'),
    id: z.number(),
    kind: FaultKind,
    nodes: z.array(node).readonly(),
    begunAt: at,
    liftedAt: at,
    /** from then on, all nodes were ready and served as before; null: not within the limit */
    recoveredAt: at.nullable(),
  }),
  /** after a fault, the target has stopped serving as before, and did not come back within the limit */
  z.strictObject({ type: z.literal('outage'), at, reason: Text }),
  /** `isAllowed`: the target says that this service may end and restart by itself */
  z.strictObject({ type: z.literal('death'), node, at, isAllowed: z.literal(true).optional() }),
  /** What a node showed in the end. A new key is in neither list if the node gave no answer for it. */
  z.strictObject({
    type: z.literal('final'),
    node,
    at,
    shown: Keys,
    /** without the value that was written */
    missing: Keys,
    /** the missing keys that have another value, each with a hash of that value */
    wrong: z.record(Text, Text).optional(),
    /** the keys that are overwritten; null: it gave no answer for one of them */
    registers: z.record(Text, Text.nullable()).nullable(),
  }),
]);
export type Line = z.infer<typeof Line>;
export type LineOf<Type extends Line['type']> = Extract<Line, { readonly type: Type }>;

export function linesOf<Type extends Line['type']>(
  lines: readonly Line[],
  type: Type,
): readonly LineOf<Type>[] {
  return lines.filter((line): line is LineOf<Type> => line.type === type);
}

/** Whether it changes a key. */
export function isWrite({ f }: Operation): boolean {
  return !isRead({ f }) && f !== 'probe';
}

export function isOnRegister({ f }: Operation): boolean {
  return f === 'read' || f === 'write' || f === 'cas';
}

export function isRead({ f }: Pick<Operation, 'f'>): boolean {
  return f === 'read' || f === 'balances';
}

/** Whether it shows that the target does its work: an acknowledged write, or an answered probe. */
export function isService(operation: Operation): boolean {
  return operation.outcome === 'ok' && !isRead(operation);
}
