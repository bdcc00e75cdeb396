/**
 * The corrected gateway: it stores the whole id before it sends a payment. Every retry has that id, even after a crash,
 * and the ledger settles one id only once.
 */
import { startGateway } from './gateway.ts';
import { createTransferId } from './ledger-client.ts';

startGateway((reference, store) => {
  return store.keepFirstTransferId(reference, createTransferId(reference));
});
