/** Sends the gateway's payments to the ledger. The section "API" of ledger/README.md explains the ids and outcomes. */
import type { FinalStatus, Payment } from './payment-store.ts';

const { LEDGER_URL, LEDGER_SITE, LEDGER_TOKEN } = process.env;

/** The ledger accepts a deadline up to 60 s ahead. Pix gives a payment 40 s. */
const DEADLINE_SECONDS = 40;
const TIMEOUT_MS = 5_000;

const BAD_REQUEST = 400;
/** The ledger knows the id with other content (409), or no longer remembers its outcome (410). */
const STATUSES_THAT_NEED_REVIEW = [409, 410];

/** Returns an id of the form `SITE.DEADLINE.NAME`, with a deadline that counts from now. */
export function createTransferId(name: string): string {
  const deadline = Math.floor(Date.now() / 1_000) + DEADLINE_SECONDS;
  return `${LEDGER_SITE}.${deadline}.${name}`;
}

/**
 * Sends a payment once. The result `expired` means that the ledger has rejected the id because of its deadline.
 *
 * @throws If the outcome is unknown, for example after a timeout. The payment may then have settled.
 */
export async function sendTransfer(id: string, payment: Payment): Promise<FinalStatus | 'expired'> {
  const { from, to, amount } = payment;
  const response = await fetch(`${LEDGER_URL}/transfers`, {
    method: 'POST',
    headers: { authorization: `Bearer ${LEDGER_TOKEN}`, 'content-type': 'application/json' },
    body: JSON.stringify({ id, from, to, amount }),
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
  const body = await response.text();

  if (response.status === BAD_REQUEST) return 'rejected';
  if (STATUSES_THAT_NEED_REVIEW.includes(response.status)) return 'needs-review';
  if (response.status !== 200) throw new Error(`the ledger responded with the status ${response.status}`);

  const { outcome, reason } = JSON.parse(body) as { outcome: 'settled' | 'rejected'; reason?: string };
  return reason === 'expired' ? 'expired' : outcome;
}
