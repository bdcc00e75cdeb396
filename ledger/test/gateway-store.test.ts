/** Two processes of the example gateway (../gateway/README.md) share a database, as they do during an update. */
import path from 'node:path';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { PaymentStore } from '../gateway/app/payment-store.ts';

function openTwoStores(): readonly [PaymentStore, PaymentStore] {
  const file = path.join(newDirectory(), 'payments.db');
  const stores = [new PaymentStore(file), new PaymentStore(file)] as const;
  stores[0].add({ reference: 'rent', from: 'ana', to: 'bia', amount: 250 });
  return stores;
}

it('gives both processes the same transfer id', () => {
  const [first, second] = openTwoStores();

  expect(first.keepFirstTransferId('rent', 'id-1')).toBe('id-1');
  expect(second.keepFirstTransferId('rent', 'id-2')).toBe('id-1');
});

it('replaces an expired id only once', () => {
  const [fast, slow] = openTwoStores();
  fast.keepFirstTransferId('rent', 'expired');

  fast.clearTransferId('rent', 'expired');
  expect(fast.keepFirstTransferId('rent', 'id-1')).toBe('id-1');
  slow.clearTransferId('rent', 'expired');
  expect(slow.keepFirstTransferId('rent', 'id-2')).toBe('id-1');
});

it('keeps a payment settled if the slower process cannot find its outcome', () => {
  const [fast, slow] = openTwoStores();

  fast.setStatus('rent', 'settled');
  slow.setStatus('rent', 'needs-review');

  expect(fast.find('rent')?.status).toBe('settled');
});
