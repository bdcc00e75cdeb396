/** The operations of a history in which clients use the ledger. Amounts are centavos. */
import { z } from 'zod';
import { callType, eventType, ShortText as name, Timestamp } from '../../plugin.ts';
import type { Call, Outcome } from '../../plugin.ts';

const list = <T extends z.ZodType>(item: T) => z.array(item).max(100).readonly();

/** `purpose`: it spends a whole balance while all is well, or it asks for the outcome at the end */
const Request = z.strictObject({
  site: name,
  id: name,
  from: name,
  to: name,
  amount: z.number(),
  purpose: z.enum(['whole-balance', 'final']).optional(),
});

/** `unknown`: there was no answer. `entry`: the sequence that its receipt names */
const Answer = z.strictObject({
  outcome: z.enum(['settled', 'no-funds', 'funds-unreachable', 'pending', 'id-reused', 'unknown']),
  entry: z.number().optional(),
});

export const PAY = callType('ledger.pay', { input: Request, output: Answer, failure: Answer });

export const LEDGER = {
  /** `witnesses`: the nodes of each site */
  genesis: eventType(
    'ledger',
    'genesis',
    z.strictObject({
      issued: list(z.tuple([name, z.number()]).readonly()),
      witnesses: list(z.tuple([name, list(name)]).readonly()),
    }),
  ),
  /** What a site reports: each account's balance, and its smallest share. */
  balances: eventType(
    'ledger',
    'balances',
    z.strictObject({
      site: name,
      status: name,
      accounts: list(z.tuple([name, z.number(), z.number()]).readonly()),
      isFinal: z.literal(true).optional(),
    }),
  ),
  /** From `from` until now, a process of the ledger was dead, or had a clone. */
  fault: eventType(
    'ledger',
    'fault',
    z.strictObject({ from: Timestamp, site: name, kind: z.enum(['kill', 'clone']) }),
  ),
};

/** The two values of a call in one. */
export type Payment = z.infer<typeof Request> & z.infer<typeof Answer> & Pick<Call, 'invokedAt' | 'endedAt'>;

/** @returns null for other calls */
export function paymentOf(call: Call | null): Payment | null {
  if (!PAY.is(call)) return null;
  return {
    ...call.input,
    outcome: 'unknown',
    ...call.output,
    invokedAt: call.invokedAt,
    endedAt: call.endedAt,
  };
}

/** How a call with this answer completes. */
export function completionOf(outcome: Payment['outcome']): Outcome {
  return outcome === 'settled' ? 'ok' : outcome === 'pending' || outcome === 'unknown' ? 'info' : 'fail';
}

/** The site that decides about a transfer's id. */
export function homeOf(id: string): string {
  return id.split('.')[0] ?? '';
}
