/**
 * The gateway with the bug: each attempt gets a new name. The name begins with the payment's reference, so it looks
 * safe. But the rest differs, and the ledger therefore takes a retry for a second payment.
 */
import { randomBytes } from 'node:crypto';
import { startGateway } from './gateway.ts';
import { createTransferId } from './ledger-client.ts';

startGateway((reference) => {
  return createTransferId(`${reference}--${randomBytes(2).toString('hex')}`);
});
