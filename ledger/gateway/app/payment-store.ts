/** The gateway's own record of its customers' payments, in SQLite. A change is on the disk when its method returns. */
import { DatabaseSync } from 'node:sqlite';

export interface Payment {
  /** The customer's own name for the payment, such as the number of an invoice. */
  readonly reference: string;
  readonly from: string;
  readonly to: string;
  /** The amount in centavos. */
  readonly amount: number;
}

/** `needs-review` means that a person must look the payment up in the ledger's archive. */
export type FinalStatus = 'settled' | 'rejected' | 'needs-review';

interface StoredPayment extends Payment {
  readonly status: 'pending' | FinalStatus;
}

const SELECT_PAYMENTS = 'SELECT reference, payer AS "from", payee AS "to", amount, status FROM payments';

export class PaymentStore {
  readonly #database: DatabaseSync;

  constructor(file: string) {
    this.#database = new DatabaseSync(file);
    this.#database.exec(`
      PRAGMA journal_mode = WAL;
      PRAGMA synchronous = FULL;
      CREATE TABLE IF NOT EXISTS payments (
        reference TEXT PRIMARY KEY,
        payer TEXT NOT NULL,
        payee TEXT NOT NULL,
        amount INTEGER NOT NULL,
        status TEXT NOT NULL DEFAULT 'pending',
        transfer_id TEXT
      )`);
  }

  add({ reference, from, to, amount }: Payment): void {
    this.#database
      .prepare('INSERT INTO payments (reference, payer, payee, amount) VALUES (?, ?, ?, ?)')
      .run(reference, from, to, amount);
  }

  find(reference: string): StoredPayment | null {
    const row: unknown = this.#database.prepare(`${SELECT_PAYMENTS} WHERE reference = ?`).get(reference);
    return (row as StoredPayment | undefined) ?? null;
  }

  listPending(): readonly StoredPayment[] {
    const rows: unknown = this.#database.prepare(`${SELECT_PAYMENTS} WHERE status = 'pending'`).all();
    return rows as StoredPayment[];
  }

  /** A slow second process may learn only that the ledger has archived the payment, so `settled` is never replaced. */
  setStatus(reference: string, status: FinalStatus): void {
    this.#database
      .prepare("UPDATE payments SET status = ? WHERE reference = ? AND status <> 'settled'")
      .run(status, reference);
  }

  /** Stores the id unless the payment has one, and returns the stored id. Two processes therefore get the same id. */
  keepFirstTransferId(reference: string, newId: string): string {
    this.#database
      .prepare('UPDATE payments SET transfer_id = ? WHERE reference = ? AND transfer_id IS NULL')
      .run(newId, reference);

    const row = this.#database.prepare('SELECT transfer_id FROM payments WHERE reference = ?').get(reference);
    const storedId = row?.['transfer_id'];
    if (typeof storedId !== 'string') throw new Error('another process has just cleared the id');
    return storedId;
  }

  /** Clears only this id. During an update of the gateway, another process may already have stored the next id. */
  clearTransferId(reference: string, id: string): void {
    this.#database
      .prepare('UPDATE payments SET transfer_id = NULL WHERE reference = ? AND transfer_id = ?')
      .run(reference, id);
  }
}
