/** The lines that the clients of a target file write into a history, through its adapter or its steady probe. */
import { z } from 'zod';

const text = z.string().max(1_000);
const keys = z.array(text).readonly();
const about = { at: z.number(), node: z.string().max(100) };

/** Every transfer of the bank takes from this account. */
export const COMMON_ACCOUNT = 'bank';
/** The reason of a failed swap that has observed another value than it expected. */
export const MISMATCH = 'mismatch';

/**
 * `add` writes a key that nobody writes again. `insert` writes a key that one `update` may overwrite. `transfer` moves
 * one unit from the common account to `key`. `probe` asks a target without an adapter.
 */
const KINDS = ['read', 'write', 'cas', 'add', 'insert', 'update', 'transfer', 'balances', 'probe'] as const;
const PREFIX = 'adapter.';
const operation = {
  ...about,
  op: z.int().min(1),
  f: z.enum(KINDS.map((kind) => `${PREFIX}${kind}` as const)),
};

export const AdapterInvoke = z
  .strictObject({
    type: z.literal('invoke'),
    ...operation,
    key: text,
    value: text.nullable(),
    /** what a swap expects */
    from: text.optional(),
  })
  .readonly();
type AdapterInvoke = z.infer<typeof AdapterInvoke>;

export const AdapterOk = z
  .strictObject({
    type: z.literal('ok'),
    ...operation,
    /** as read; null: the key had none. Of a probe over HTTP: the class of its status, like `2xx` */
    value: text.nullable().optional(),
    /** by account */
    balances: z.record(text, z.number()).optional(),
  })
  .readonly();

/** What a node showed in the end. A new key is in neither list if the node gave no answer for it. */
export const Readback = z.strictObject({
  type: z.literal('readback'),
  ...about,
  shown: keys,
  /** without the value that was written */
  missing: keys,
  /** the missing keys that have another value, each with a hash of that value */
  wrong: z.record(text, text).optional(),
  /** the keys that are overwritten; null: it gave no answer for one of them */
  registers: z.record(text, text.nullable()).nullable(),
});
export type Readback = z.infer<typeof Readback>;

/** An invocation together with its end. */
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

export function isAdapterLine<Line extends object>(
  line: Line,
): line is Extract<Line, Pick<AdapterInvoke, 'f'>> {
  return 'f' in line && String(line.f).startsWith(PREFIX);
}

export function kindOfLine({ f }: Pick<AdapterInvoke, 'f'>): Operation['f'] {
  return f.slice(PREFIX.length) as Operation['f'];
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
