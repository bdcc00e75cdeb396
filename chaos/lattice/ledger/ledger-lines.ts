/** The lines of a history in which clients use the ledger. Amounts are centavos. */
import { z } from 'zod';

const at = z.number().min(0).max(1_000_000_000);
const name = z.string().max(100);
const list = <T extends z.ZodType>(item: T) => z.array(item).max(100).readonly();

/** `witnesses`: the nodes of each site */
const Genesis = z.strictObject({
  type: z.literal('genesis'),
  at,
  issued: list(z.tuple([name, z.number()]).readonly()),
  witnesses: list(z.tuple([name, list(name)]).readonly()),
});

/**
 * One request and its answer at `site`. `unknown`: there was no answer. `entry`: the sequence that its receipt names.
 * `purpose`: it spends a whole balance while all is well, or it asks for the outcome at the end.
 */
const Payment = z.strictObject({
  type: z.literal('payment'),
  at,
  sentAt: at,
  site: name,
  id: name,
  from: name,
  to: name,
  amount: z.number(),
  outcome: z.enum(['settled', 'no-funds', 'funds-unreachable', 'pending', 'id-reused', 'unknown']),
  entry: z.number().optional(),
  purpose: z.enum(['whole-balance', 'final']).optional(),
});
export type Payment = z.infer<typeof Payment>;

/** What a site reports: each account's balance, and its smallest share. */
const Balances = z.strictObject({
  type: z.literal('balances'),
  at,
  site: name,
  status: name,
  accounts: list(z.tuple([name, z.number(), z.number()]).readonly()),
  isFinal: z.literal(true).optional(),
});

/** From `from` until now, a process of the ledger was dead, or had a clone. */
const LedgerFault = z.strictObject({
  type: z.literal('ledger-fault'),
  at,
  from: at,
  site: name,
  kind: z.enum(['kill', 'clone']),
});

export const LEDGER_LINES = [Genesis, Payment, Balances, LedgerFault] as const;

/** The site that decides about a transfer's id. */
export function homeOf(id: string): string {
  return id.split('.')[0] ?? '';
}
