/** A transfer between two accounts of the bank workload, as it is written under one key. */

/** `from` null: the opening balance. */
export interface Transfer {
  readonly from: string | null;
  readonly to: string;
  readonly amount: number;
}

/** @returns null for any other value */
export function asTransfer(value: unknown): Transfer | null {
  if (typeof value !== 'object' || value === null) return null;
  if (!('from' in value) || !('to' in value) || !('amount' in value)) return null;
  const { from, to, amount } = value;
  if ((from !== null && typeof from !== 'string') || typeof to !== 'string') return null;
  return typeof amount === 'number' && Number.isSafeInteger(amount) ? { from, to, amount } : null;
}

/** Applies a transfer to the balances. */
export function book(balances: Map<string, number>, { from, to, amount }: Transfer): void {
  if (from !== null) balances.set(from, (balances.get(from) ?? 0) - amount);
  balances.set(to, (balances.get(to) ?? 0) + amount);
}
