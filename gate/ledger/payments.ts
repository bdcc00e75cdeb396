/**
 * Collects what a run's history shows about the ledger, our sample payment system (see ledger/README.md). All checkers
 * of the ledger share one instance of `PaymentHistory`.
 *
 * Clients may send the same transfer id in several calls. The "content" of a transfer is its payer, its payee and its
 * amount. A payment is "decided" when it has been settled or rejected, and the response then names the entry of the
 * site's hash chain that holds the decision. Times are milliseconds on the history's clock, and amounts are centavos.
 */
import { CallTracker } from 'aethel-chaos/plugin';
import type { Op, InferOp, Violation } from 'aethel-chaos/plugin';
import { layoutOf, type LedgerLayout } from './layout.ts';
import { LEDGER, partsOf, paymentOf } from './ops.ts';
import type { Payment, Recorded, Transfer } from './ops.ts';

/** All calls that clients have made with one transfer id. */
export interface TransferCalls {
  readonly firstCall: Payment;
  /** The latest call for each content that was sent with this id. */
  readonly callsByContent: Map<string, Payment>;
  /** The first call that received a decision. It is undefined if no call has. */
  decidedCall?: Payment;
  /** For each content, the latest call that was refused because the id belongs to a different content. */
  readonly refusedCallsByContent: Map<string, Payment>;
}

/** The status and the balances that a process has reported. `at` is the time of the report. */
type BalanceReport = InferOp<typeof LEDGER.balances>['value'] & { readonly at: number };

export class Payments {
  /** The initial balance of each account, by the account's name. */
  issued: ReadonlyMap<string, number> = new Map();
  /** This is null until the ledger has started. */
  layout: LedgerLayout | null = null;
  /** The interval of the "steady" payments, which are sent at a fixed rate. It is 0 if the history does not have it. */
  payEveryMs = 0;
  /** When the first steady payment was sent, or Infinity if there is none. */
  startedAt = Infinity;
  /** When the last steady payment was sent, or 0 if there is none. */
  sentUntil = 0;

  readonly ids = new Map<string, TransferCalls>();
  /** All reports of the processes, without their balances. */
  readonly reports: Pick<BalanceReport, 'process' | 'status' | 'at'>[] = [];
  /** The complete reports from the end of the run. */
  readonly finalReports: BalanceReport[] = [];
  /** The events in which a fault has disabled a process, or in which a process was restored. */
  readonly stops: InferOp<typeof LEDGER.process>[] = [];
  /** The decided transfers that the ledger's exports contain at the end of the run. */
  readonly recorded: Recorded[] = [];
  /** The result of the ledger's own audit of its exports, or null if the audit has not run yet. */
  audit: InferOp<typeof LEDGER.audit> | null = null;

  /** Payments that never got a result, and payments of a whole balance that were not settled. */
  readonly unserved: Violation[] = [];
  /** Reports in which an account's balance, or a site's share of that balance, was negative. */
  readonly negative: Violation[] = [];
  /** Reports in which the sum of all balances differed from the initial sum. */
  readonly wrongSums: Violation[] = [];
  /** Decisions that differed from the first decision for the same id. */
  readonly contradictions: Violation[] = [];

  /** The numbers of completed calls of several kinds. They show whether the run has tested each case. */
  readonly counts = {
    /** Calls that received the same decision as an earlier call. */
    repeated: 0,
    /** Calls that were refused because their id belongs to a different content. */
    reused: 0,
    /** Calls whose id was so old that the site had forgotten it. */
    archived: 0,
    /** Calls that tried to spend the whole balance of an account. */
    wholeBalances: 0,
  };

  readonly #callTracker = new CallTracker();

  /** The first call that received a decision, for each id that has such a call. */
  get decided(): readonly Payment[] {
    return [...this.ids.values()].map(({ decidedCall }) => decidedCall).filter((call) => call !== undefined);
  }

  /** Takes the next entry of the history. */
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

    const completedCall = this.#callTracker.add(op);
    const payment = paymentOf(op, completedCall);
    if (payment !== null) this.#addPayment(payment);
  }

  /** Takes a payment when its call begins, and again when its call ends. */
  #addPayment(payment: Payment): void {
    const calls: TransferCalls = this.ids.get(payment.id) ?? {
      firstCall: payment,
      callsByContent: new Map(),
      refusedCallsByContent: new Map(),
    };
    this.ids.set(payment.id, calls);
    calls.callsByContent.set(contentOf(payment), payment);

    if (payment.purpose === 'steady') {
      this.startedAt = Math.min(this.startedAt, payment.invokedAt);
      this.sentUntil = Math.max(this.sentUntil, payment.invokedAt);
    }

    const hasEnded = payment.endedAt !== Infinity;
    if (hasEnded) this.#addResult(payment, calls);
  }

  #addResult(payment: Payment, calls: TransferCalls): void {
    const { outcome } = payment;
    const spendsWholeBalance = payment.purpose === 'whole-balance';
    if (spendsWholeBalance) this.counts.wholeBalances += 1;

    if (outcome === 'pending') {
      this.unserved.push(about(payment, 'has no outcome in the end'));
    } else if (spendsWholeBalance && outcome !== 'settled') {
      this.unserved.push(about(payment, `spends a whole balance while all is well, and is ${outcome}`));
    }

    if (outcome === 'archived') this.counts.archived += 1;
    if (outcome === 'id-reused') {
      this.counts.reused += 1;
      calls.refusedCallsByContent.set(contentOf(payment), payment);
    }

    const isDecided = payment.entry !== undefined;
    if (isDecided) this.#addDecision(payment, calls);
  }

  /** Remembers the first decision for an id, and compares each later decision with the first. */
  #addDecision(payment: Payment, calls: TransferCalls): void {
    if (calls.decidedCall === undefined) {
      calls.decidedCall = payment;
      return;
    }

    const firstDecision = summaryOf(calls.decidedCall);
    const newDecision = summaryOf(payment);
    if (newDecision === firstDecision) this.counts.repeated += 1;
    else this.contradictions.push(about(payment, `was first ${firstDecision}, and later ${newDecision}`));
  }

  #addReport(report: BalanceReport): void {
    const { process: processName, status, accounts, at } = report;
    this.reports.push({ process: processName, status, at });
    if (report.isFinal === true) this.finalReports.push(report);

    for (const [account, balance, smallestShare] of accounts) {
      const lowestAmount = Math.min(balance, smallestShare);
      if (lowestAmount < 0)
        this.negative.push({
          what: `${account} has a balance or share of ${lowestAmount}`,
          at,
          node: processName,
        });
    }

    // A report that is marked as inconsistent may count money twice while that money moves between two sites.
    const reportedTotal = accounts.reduce((sum, [_account, balance]) => sum + balance, 0);
    const initialTotal = [...this.issued.values()].reduce((sum, balance) => sum + balance, 0);
    if (report.isConsistent && reportedTotal !== initialTotal) {
      const description = `the balances add up to ${reportedTotal}, but ${initialTotal} were issued`;
      this.wrongSums.push({ what: description, at, node: processName });
    }
  }
}

/** Formats the content of a transfer. Two transfers have the same content exactly if the results are equal. */
export function contentOf({ from, to, amount }: Transfer): string {
  return `${from} → ${to} ${amount}`;
}

/** Formats a transfer's content, outcome and entry number. The number distinguishes two settlements of one id. */
export function summaryOf(
  transfer: Transfer & { readonly outcome: string; readonly entry?: number | undefined },
): string {
  return `${contentOf(transfer)} ${transfer.outcome} #${transfer.entry}`;
}

/**
 * Creates a violation that concerns one payment.
 *
 * @param description The rest of a sentence that begins with the payment's id.
 */
export function about({ id, endedAt }: Payment, description: string): Violation {
  return { what: `${id} ${description}`, at: endedAt, node: `ledger-${partsOf(id).site}` };
}
