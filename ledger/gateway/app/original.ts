/**
 * The gateway with the bug: each attempt gets a new id. The new id has the payment's reference in it, so it looks safe.
 * But its deadline differs, and the ledger therefore takes a retry for a second payment.
 */
import { startGateway } from './gateway.ts';
import { createTransferId } from './ledger-client.ts';

startGateway((reference) => {
  return createTransferId(reference);
});
