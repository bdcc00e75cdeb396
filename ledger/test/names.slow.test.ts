/** A site settles a payment's name only once, whatever the deadline in its id. The tests run in virtual time. */
import assert from 'node:assert/strict';
import { Book, createInitialSnapshots } from '../core/book.ts';
import type { Transfer } from '../core/schema.ts';
import { verifyReceiptsInText } from '../receipt-files.ts';
import {
  LOST_NODES,
  NORTH_NODES,
  payCentavos,
  startServing,
  startTwoSites,
  SURVIVING_NODES,
} from './support/two-sites.ts';
import { itInVirtualTime, sleep } from './support/virtual-time.ts';

/** `startTwoSites` pays this amount to Bia. */
const BIA_AT_START = 4;

itInVirtualTime('responds to a later or a past deadline with the first receipt', async () => {
  const { ledger, north } = await startTwoSites();
  const first = await north.request('/transfers', createRent(10));

  for (const repetition of [createRent(20), createRent(-5)]) {
    const expected = { ...first, requested_id: repetition.id };
    expect(await north.request('/transfers', repetition)).toEqual(expected);
    expect(await north.request(`/transfers/${repetition.id}`)).toEqual(expected);
    expect([...verifyReceiptsInText(JSON.stringify(expected), ledger.signer)]).not.toContain(null);
  }
  expect(north.getBook().shares.get('bia')).toBe(BIA_AT_START + 100);
});

itInVirtualTime('refuses a settled name for another payment', async () => {
  const { north } = await startTwoSites();
  await north.sendTransfer(createRent(10));

  expect(await north.sendTransfer({ ...createRent(20), amount: 101 })).toBe('id-reused');
  expect(await north.sendTransfer({ ...createRent(20), to: 'caio' })).toBe('id-reused');
  expect(north.getBook().shares.get('ana')).toBe(1_000 - BIA_AT_START - 100);
});

for (const amount of [100, 1_200]) {
  itInVirtualTime(
    `settles ${amount} centavos once if a batch and both processes have the name at once`,
    async () => {
      const { ledger, north } = await startTwoSites();
      const other = await startServing(ledger, { site: 'north', nodes: NORTH_NODES });
      const create = (seconds: number) => ({ ...createRent(seconds), amount });

      const [batch, single] = await Promise.all([
        north.request('/transfers?wait_ms=15000', [create(20), create(21)]),
        other.request('/transfers?wait_ms=15000', create(22)),
      ]);
      await sleep(3_000);

      const settled = { outcome: 'settled', id: single.id };
      expect([...(batch.transfers ?? []), single]).toMatchObject([settled, settled, settled]);
      expect(north.getBook().shares.get('bia')).toBe(BIA_AT_START + amount);
      expect([north, other].map(({ service }) => service.site.pendingTransferCount)).toEqual([0, 0]);
    },
  );
}

itInVirtualTime('lets a rejected name be used again, and keeps the rejection of the first id', async () => {
  const { north } = await startTwoSites();
  const [expired, tooLarge] = [createRent(-2), { ...createRent(10), amount: 5_000 }];

  const outcomes = [];
  for (const transfer of [expired, tooLarge, createRent(20), expired])
    outcomes.push(await north.sendTransfer(transfer));

  expect(outcomes).toEqual(['rejected', 'rejected', 'settled', 'rejected']);
});

itInVirtualTime('remembers a name after a checkpoint, a restart and a takeover', async () => {
  const { ledger, north, takeOver } = await startTwoSites();
  const { id } = await north.request('/transfers', createRent(10));
  await payCentavos(north, 4);
  await sleep(4_000);
  north.kill();

  const restarted = await startServing(ledger, { site: 'north', nodes: NORTH_NODES });
  expect(await restarted.request('/transfers', createRent(20))).toMatchObject({ id });

  restarted.kill();
  ledger.lattice.partition(LOST_NODES, SURVIVING_NODES);
  expect(await (await takeOver()).request('/transfers', createRent(30))).toMatchObject({ id });
});

itInVirtualTime('forgets a name together with its id', async () => {
  const { north } = await startTwoSites();
  const first = createRent(2);
  await north.sendTransfer(first);
  await payCentavos(north, 1);
  await sleep(5_000);
  await payCentavos(north, 21);

  const second = createRent(10);
  expect(await north.sendTransfer(first)).toBe('archived');
  expect(await north.request('/transfers', second)).toMatchObject({ outcome: 'settled', id: second.id });
});

itInVirtualTime('reads a stored chain that has settled one name twice', async () => {
  const { ledger, north } = await startTwoSites();
  const { signer } = ledger;
  const [snapshot = north.getBook().snapshot] = createInitialSnapshots(signer.genesis, signer.genesisHash);
  const { key } = snapshot.state;
  const transfers = [createRent(10), createRent(20)];
  const operations = transfers.map(
    (transfer) => ({ type: 'transfer', ...transfer, outcome: 'settled' }) as const,
  );
  const body = {
    site: 'north',
    sequence: 1,
    previous: signer.genesisHash,
    time: Date.now(),
    key,
    operations,
  };
  const entry = signer.sealEntry(body, ledger.getDirectory('north').findPrivateKey(key) ?? assert.fail());

  const book = new Book(signer.genesis, snapshot, true);

  expect(book.apply(entry)).toBeNull();
  expect(transfers.map(({ id }) => book.findOutcomeLocation(id)?.index)).toEqual([0, 1]);
});

function createRent(deadlineSeconds: number): Transfer {
  const deadline = Math.ceil(Date.now() / 1_000) + deadlineSeconds;
  return { id: `north.${deadline}.rent`, from: 'ana', to: 'bia', amount: 100 };
}
