/** What a history says about the ledger, as its checkers need it. */
import { CallTracker } from 'aethel-chaos/plugin';
import type { Op, InferOp, Violation } from 'aethel-chaos/plugin';
import { layoutOf, type LedgerLayout } from './layout.ts';
import { LEDGER, partsOf, paymentOf } from './ops.ts';
import type { Payment, Recorded, Transfer } from './ops.ts';

/** All that is known about one id. */
interface Told {
  /** its first call */
  readonly first: Payment;
  /** by its content: one request */
  readonly contents: Map<string, Payment>;
  /** the first answer with an outcome */
  decided?: Payment;
  /** the contents that were refused, because the id had another one */
  readonly refused: Map<string, Payment>;
}

type Report = InferOp<typeof LEDGER.balances>['value'] & { readonly at: number };

export class Payments {
  issued: ReadonlyMap<string, number> = new Map();
  /** null: the ledger has not started */
  layout: LedgerLayout | null = null;
  /** the interval of the steady payments; 0 if the history does not have it */
  payEveryMs = 0;
  /** when the first and the last steady payment were sent */
  startedAt = Infinity;
  sentUntil = 0;
  readonly ids = new Map<string, Told>();
  readonly reports: Pick<Report, 'process' | 'status' | 'at'>[] = [];
  readonly finalReports: Report[] = [];
  readonly stops: InferOp<typeof LEDGER.process>[] = [];
  readonly recorded: Recorded[] = [];
  audit: InferOp<typeof LEDGER.audit> | null = null;
  /** calls that the lab gave up, and whole balances that were refused */
  readonly unserved: Violation[] = [];
  readonly negative: Violation[] = [];
  readonly wrongSums: Violation[] = [];
  readonly contradictions: Violation[] = [];
  readonly counts = { repeated: 0, reused: 0, archived: 0, wholeBalances: 0 };
  readonly #calls = new CallTracker();

  /** The first answers with an outcome. */
  get decided(): readonly Payment[] {
    return [...this.ids.values()].flatMap(({ decided }) => decided ?? []);
  }

  add(op: Op): void {
    if (LEDGER.genesis.is(op)) {
      this.issued = new Map(op.value.issued);
      this.layout = layoutOf(op.value.nodes);
      this.payEveryMs = op.value.payEveryMs ?? 0;
    }
    if (LEDGER.process.is(op)) this.stops.push(op);
    if (LEDGER.balances.is(op)) this.#addReport({ ...op.value, at: op.time });
    if (LEDGER.recorded.is(op)) this.recorded.push(...op.value);
    if (LEDGER.audit.is(op)) this.audit = op;
    const payment = paymentOf(op, this.#calls.add(op));
    if (payment !== null) this.#addPayment(payment);
  }

  #addPayment(payment: Payment): void {
    const { id, outcome, purpose, invokedAt, endedAt } = payment;
    const told: Told = this.ids.get(id) ?? { first: payment, contents: new Map(), refused: new Map() };
    this.ids.set(id, told);
    told.contents.set(contentOf(payment), payment);
    if (purpose === 'steady')
      [this.startedAt, this.sentUntil] = [
        Math.min(this.startedAt, invokedAt),
        Math.max(this.sentUntil, invokedAt),
      ];
    if (endedAt === Infinity) return;
    if (purpose === 'whole-balance') this.counts.wholeBalances += 1;
    if (outcome === 'pending') this.unserved.push(about(payment, 'has no outcome in the end'));
    else if (purpose === 'whole-balance' && outcome !== 'settled')
      this.unserved.push(about(payment, `spends a whole balance while all is well, and is ${outcome}`));
    if (outcome === 'archived') this.counts.archived += 1;
    if (outcome === 'id-reused') {
      this.counts.reused += 1;
      told.refused.set(contentOf(payment), payment);
    }
    if (payment.entry === undefined) return;
    if (told.decided === undefined) told.decided = payment;
    else if (summaryOf(told.decided) === summaryOf(payment)) this.counts.repeated += 1;
    else
      this.contradictions.push(
        about(payment, `was first ${summaryOf(told.decided)}, and later ${summaryOf(payment)}`),
      );
  }

  #addReport(report: Report): void {
    const { process: node, status, accounts, at } = report;
    this.reports.push({ process: node, status, at });
    if (report.isFinal === true) this.finalReports.push(report);
    for (const [account, balance, share] of accounts)
      if (Math.min(balance, share) < 0)
        this.negative.push({
          what: `${account} has a balance or share of ${Math.min(balance, share)}`,
          at,
          node,
        });
    const [found, issued] = [accounts, [...this.issued]].map((all) =>
      all.reduce((sum, [, amount]) => sum + amount, 0),
    );
    if (report.isConsistent && found !== issued)
      this.wrongSums.push({ what: `the balances add up to ${found}, but ${issued} were issued`, at, node });
  }
}

export function contentOf({ from, to, amount }: Transfer): string {
  return `${from} → ${to} ${amount}`;
}

/** With the entry, so that a second settlement differs from the first. */
export function summaryOf(
  one: Transfer & { readonly outcome: string; readonly entry?: number | undefined },
): string {
  return `${contentOf(one)} ${one.outcome} #${one.entry}`;
}

export function about({ id, endedAt: at }: Payment, what: string): Violation {
  return { what: `${id} ${what}`, at, node: `ledger-${partsOf(id).site}` };
}
