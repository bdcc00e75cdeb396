/** The operations of a history in which clients use the ledger. Amounts are centavos. */
import { z } from 'zod';
import { defineCall, defineEvent } from 'aethel-chaos/plugin';
import type { Call, Op } from 'aethel-chaos/plugin';
import { LongText, ShortText as name } from '../history-fields.ts';

const list = <T extends z.ZodType>(item: T) => z.array(item).max(1_000).readonly();
const transfer = { id: name, from: name, to: name, amount: z.number() };

/**
 * `sentMs`: since the epoch, as are the deadline in its id and `finalMs`. `purpose`: it is one of the honest payments
 * that go on at a fixed rate, or it spends a whole balance while all is well
 */
const Request = z.strictObject({
  ...transfer,
  sentMs: z.number(),
  purpose: z.enum(['steady', 'whole-balance']).optional(),
});
export type Transfer = Pick<z.infer<typeof Request>, keyof typeof transfer>;

/** `archived`: the site has forgotten the id. `entry` and `hash` name the entry of its receipt */
const Answer = z.strictObject({
  outcome: z.enum([
    'settled',
    'no-funds',
    'funds-unreachable',
    'expired',
    'id-reused',
    'archived',
    'pending',
  ]),
  entry: z.number().optional(),
  hash: name.optional(),
  /** `accepted_at` of the response. Recorded histories have it under this name. */
  finalMs: z.number().optional(),
});
export type Answer = z.infer<typeof Answer>;

/** One payment with all its tries, until a process of its site gives a last answer. */
export const PAY = defineCall('ledger.pay', { input: Request, output: Answer, failure: Answer });

export const Recorded = z.object({ ...transfer, outcome: name, sequence: z.number() });
export type Recorded = z.infer<typeof Recorded>;

export const LEDGER = {
  /** `nodes`: those of the layout */
  genesis: defineEvent(
    'ledger',
    'genesis',
    z.strictObject({
      issued: list(z.tuple([name, z.number()]).readonly()),
      nodes: list(name),
      /** The interval of the steady payments at each site. Histories of version 2.0 lack it. */
      payEveryMs: z.number().optional(),
    }),
  ),
  /** What a process reports: each account's balance, and its smallest share. */
  balances: defineEvent(
    'ledger',
    'balances',
    z.strictObject({
      process: name,
      status: name,
      accounts: list(z.tuple([name, z.number(), z.number()]).readonly()),
      /** false: it has read the credit of a grant before the grant, and says so */
      isConsistent: z.boolean(),
      isFinal: z.literal(true).optional(),
    }),
  ),
  /** The lab disables a process. `started`: the process runs normally again. */
  process: defineEvent(
    'ledger',
    'process',
    z.strictObject({ name, state: z.enum(['killed', 'frozen', 'wrong-clock', 'started']) }),
  ),
  /** A part of the outcomes in the exports and archives, at the end. */
  recorded: defineEvent('ledger', 'recorded', list(Recorded)),
  /** The ledger's own audit of them. `problem` null: it is sound */
  audit: defineEvent('ledger', 'audit', z.strictObject({ problem: LongText.nullable() })),
};

/** The two values of a call in one. */
export type Payment = z.infer<typeof Request> & Answer & Pick<Call, 'invokedAt' | 'endedAt'>;

/** @param call the one that this operation completes. @returns a payment as it begins or ends; null for others */
export function paymentOf({ type, f, value, time }: Op, call: Call | null): Payment | null {
  if (type === 'invoke' && f === PAY.f)
    return { ...Request.parse(value), outcome: 'pending', invokedAt: time, endedAt: Infinity };
  if (!PAY.is(call)) return null;
  return {
    ...call.input,
    outcome: 'pending',
    ...call.output,
    invokedAt: call.invokedAt,
    endedAt: call.endedAt,
  };
}

/** How a call with this answer completes. */
export function completionOf(outcome: Answer['outcome']): Call['outcome'] {
  return outcome === 'settled' ? 'ok' : outcome === 'pending' || outcome === 'archived' ? 'info' : 'fail';
}

/** The ids of the lab's payers. Visitors of the control room may use others. */
export function idOf(site: string, deadlineMs: number, number: number): string {
  return `${site}.${Math.ceil(deadlineMs / 1_000)}.lab-${number}`;
}

export function partsOf(id: string): {
  readonly site: string;
  readonly deadlineMs: number;
  readonly isOurs: boolean;
} {
  const [site = '', seconds, rest = ''] = id.split('.');
  return { site, deadlineMs: 1_000 * Number(seconds), isOurs: rest.startsWith('lab-') };
}
