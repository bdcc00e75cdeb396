/**
 * The corrected gateway: a payment's name is its reference, and the ledger settles one name only once. The gateway also
 * stores the whole id before it sends a payment, so a retry is safe even after the ledger has forgotten the name.
 */
import { startGateway } from './gateway.ts';
import { createTransferId } from './ledger-client.ts';

startGateway((reference, store) => {
  return store.keepFirstTransferId(reference, createTransferId(reference));
});
