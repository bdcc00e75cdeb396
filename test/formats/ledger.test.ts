import { audit } from '../../ledger/audit.ts';
import { Genesis } from '../../ledger/core/schema.ts';
import { Keys } from '../../ledger/keys.ts';
import type { Head, Receipt } from '../../ledger/keys.ts';
import { frozen } from './fixtures.ts';

it('audits a ledger of 2.0, with a receipt', () => {
  const { genesis, heads, entries, receipt } = frozen<{
    genesis: unknown;
    heads: Head[];
    entries: Record<string, string[]>;
    receipt: Receipt;
  }>('ledger.json', '2.0');
  const keys = new Keys(Genesis.parse(genesis));
  const receipts = [keys.openReceipt(receipt)].filter((one) => one !== null);
  expect(receipts).toHaveLength(1);
  expect(audit(keys, { heads, linesOf: (site) => entries[site] ?? [], receipts })).toMatchObject({
    violations: [],
    settled: 1,
    accounts: [{ balance: 55 }, { balance: 350 }],
  });
});
