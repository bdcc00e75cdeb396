/** Compares payments that the site's own share covers with payments that first need money from the other site. */
import type { Row } from '../suite.ts';
import { ACCOUNTS, OPENING_BALANCE, type Bank } from './bank.ts';

/** Each account of the first half pays one of the second half, so no payer gains a share by being paid. */
const PAYERS = ACCOUNTS.length / 2;
const CLIENTS = 8;
/** Each site starts with half of every balance. */
const AMOUNTS = { 'warm-up': 1, covered: 1, uncovered: OPENING_BALANCE * 0.75 };
const DEADLINE_SECONDS = 50;

/** @param batchSize Transfers in one request. @throws unless every payment settles */
export async function measureShares(bank: Bank, batchSize: number): Promise<readonly Row[]> {
  await measureRate(bank, 'warm-up', batchSize);
  const covered = await measureRate(bank, 'covered', batchSize);
  const uncovered = await measureRate(bank, 'uncovered', batchSize);
  return [
    { name: "payments from the site's own share", unit: '1/s', value: covered },
    { name: "payments that need the other site's share", unit: '1/s', value: uncovered },
  ];
}

/** Lets every payer pay once at the north. @returns the settled payments per second */
async function measureRate(bank: Bank, kind: keyof typeof AMOUNTS, batchSize: number): Promise<number> {
  const payments = ACCOUNTS.slice(0, PAYERS).map((from, i) => ({
    from,
    to: ACCOUNTS[PAYERS + i] ?? '',
    amount: AMOUNTS[kind],
  }));
  const runClient = async (): Promise<void> => {
    while (payments.length > 0) {
      const deadline = Math.ceil(Date.now() / 1_000) + DEADLINE_SECONDS;
      const batch = payments
        .splice(0, batchSize)
        .map((payment) => ({ ...payment, id: `north.${deadline}.${kind}-${payment.from}` }));
      const settled = await bank.pay('north', batch);
      if (settled.includes(false)) throw new Error(`a payment of the run "${kind}" did not settle`);
    }
  };

  const startedAt = performance.now();
  await Promise.all(Array.from({ length: CLIENTS }, runClient));
  return (1_000 * PAYERS) / (performance.now() - startedAt);
}
