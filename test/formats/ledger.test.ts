import { auditLedger } from '../../ledger/audit.ts';
import { Genesis } from '../../ledger/core/schema.ts';
import { LedgerSigner } from '../../ledger/signer.ts';
import type { ChainHead, Receipt } from '../../ledger/signer.ts';
import { frozen } from './fixtures.ts';

it('audits a ledger of 2.0, with a receipt', () => {
  const { genesis, heads, entries, receipt } = frozen<{
    genesis: unknown;
    heads: ChainHead[];
    entries: Record<string, string[]>;
    receipt: Receipt;
  }>('ledger.json', '2.0');
  const keys = new LedgerSigner(Genesis.parse(genesis));
  const receipts = [keys.verifyReceipt(receipt)].filter((one) => one !== null);
  expect(receipts).toHaveLength(1);
  expect(auditLedger(keys, { heads, readLines: (site) => entries[site] ?? [], receipts })).toMatchObject({
    violations: [],
    settled: 1,
    accounts: [{ balance: 55 }, { balance: 350 }],
  });
});
