/**
 * The room's own record of what the ledger told its payers and what it reported. The ledger is checked against this
 * record, so the checks do not depend on the ledger's code.
 */
import type { AccountView, TallyView } from '../room/model.ts';
import type { Answer, Transfer } from '../../chaos/lattice/ledger/sites.ts';

export class Tally {
  /** by id: the first outcome, or `pending` */
  readonly #answers = new Map<string, { readonly transfer: Transfer; readonly outcome: Answer['outcome'] }>();
  readonly #contradicted = new Set<string>();
  readonly #counts = { settled: 0, rejected: 0, spentTwice: 0 };
  #lowest: number | null = null;

  get view(): TallyView {
    const { settled, rejected } = this.#counts;
    const pending = this.#answers.size - settled - rejected;
    return { ...this.#counts, pending, lowest: this.#lowest, twoOutcomes: this.#contradicted.size };
  }

  get settled(): readonly Transfer[] {
    return [...this.#answers.values()].flatMap(({ transfer, outcome }) =>
      outcome === 'settled' ? transfer : [],
    );
  }

  has(id: string): boolean {
    return this.#answers.has(id);
  }

  /** A payer calls this with `pending` before it sends a new id, and then with every answer. */
  record(transfer: Transfer, answer: Answer['outcome']): void {
    const outcome = answer === 'unknown' ? 'pending' : answer;
    const before = this.#answers.get(transfer.id)?.outcome ?? 'pending';
    if (before === 'pending') {
      this.#answers.set(transfer.id, { transfer, outcome });
      if (outcome !== 'pending') this.#counts[outcome === 'settled' ? 'settled' : 'rejected'] += 1;
    } else if (outcome !== 'pending' && outcome !== before) this.#contradicted.add(transfer.id);
  }

  reported(accounts: readonly AccountView[]): void {
    const amounts = accounts.flatMap((one) => [one.balance, ...Object.values(one.shares)]);
    if (amounts.length > 0) this.#lowest = Math.min(this.#lowest ?? Infinity, ...amounts);
  }

  /** Two payments of the same money have both settled. */
  spentTwice(): void {
    this.#counts.spentTwice += 1;
  }
}
