/**
 * Implements the measurement `shares` of the ledger benchmark.
 *
 * Our ledger runs at two sites, north and south. Each site holds a share of every account's balance, and pays only from
 * that share. This measurement compares payments that the site's own share covers with payments for which the site must
 * first get money from the other site.
 */
import type { ResultRow } from '../suite.ts';
import { ACCOUNTS, OPENING_BALANCE, type Bank } from './bank.ts';

/**
 * Each account in the first half of `ACCOUNTS` pays one account in the second half. No payer receives money, so the
 * payments do not refill any payer's share.
 */
const PAYER_COUNT = ACCOUNTS.length / 2;
const CLIENT_COUNT = 8;
/**
 * The amount of each payment, by phase. A site's share starts as half of the opening balance. It therefore covers a
 * payment of 1, but not a payment of three quarters of the balance.
 */
const AMOUNT_BY_PHASE = { 'warm-up': 1, covered: 1, uncovered: OPENING_BALANCE * 0.75 };
const DEADLINE_SECONDS = 50;

/**
 * Measures the rates of covered and of uncovered payments.
 *
 * @param batchSize The number of transfers in each request.
 * @throws If a payment does not settle.
 */
export async function measureShares(bank: Bank, batchSize: number): Promise<readonly ResultRow[]> {
  await measureRate(bank, 'warm-up', batchSize);
  const coveredRate = await measureRate(bank, 'covered', batchSize);
  const uncoveredRate = await measureRate(bank, 'uncovered', batchSize);

  return [
    { name: "payments from the site's own share", unit: '1/s', value: coveredRate },
    { name: "payments that need the other site's share", unit: '1/s', value: uncoveredRate },
  ];
}

/** Sends one payment from every payer to the north site, and returns the number of settled payments per second. */
async function measureRate(
  bank: Bank,
  phase: keyof typeof AMOUNT_BY_PHASE,
  batchSize: number,
): Promise<number> {
  const unsentPayments = ACCOUNTS.slice(0, PAYER_COUNT).map((payer, payerIndex) => ({
    from: payer,
    to: ACCOUNTS[PAYER_COUNT + payerIndex] ?? '',
    amount: AMOUNT_BY_PHASE[phase],
  }));

  const runClient = async (): Promise<void> => {
    while (unsentPayments.length > 0) {
      // The ledger requires ids of the form SITE.DEADLINE.NAME, with the deadline in Unix seconds.
      const deadline = Math.ceil(Date.now() / 1_000) + DEADLINE_SECONDS;
      const payments = unsentPayments.splice(0, batchSize);
      const batch = payments.map((payment) => ({
        ...payment,
        id: `north.${deadline}.${phase}-${payment.from}`,
      }));

      const isSettledByIndex = await bank.pay('north', batch);
      if (isSettledByIndex.includes(false))
        throw new Error(
          `a payment in the phase "${phase}" was rejected, although every payment of this ` +
            'benchmark should settle. Look for a bug in the ledger or in the benchmark',
        );
    }
  };

  const startedAt = performance.now();
  await Promise.all(Array.from({ length: CLIENT_COUNT }, runClient));
  const elapsedMs = performance.now() - startedAt;
  return (1_000 * PAYER_COUNT) / elapsedMs;
}
