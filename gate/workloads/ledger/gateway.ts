/**
 * Simulates a bank's payment gateway to one site of the ledger, our sample payment system (see ledger/README.md). The
 * gateway repeats each payment until one of the site's processes returns a final result, which is any outcome other
 * than `pending`. The test run's history records all attempts of a payment as one call.
 *
 * A "steady" payment belongs to the test's background load, which is sent at a fixed rate.
 */
import type { History } from 'aethel-chaos/plugin';
import { PAYMENT_DELAY_GOAL_MS } from './availability.ts';
import { toCallOutcome, PAY_CALL, type Payment, type Transfer } from './operations.ts';
import type { LedgerProcess, PaymentResultWithReceipt } from './ledger-process.ts';

export interface KeptReceipt {
  readonly transfer: Transfer;
  readonly outcome: Payment['outcome'];
  readonly receipt: object;
}

/** A payment that has no final result yet. */
interface PendingPayment {
  readonly transfer: Transfer;
  /** Passes the result to the caller of `pay`. */
  readonly resolve: (result: PaymentResultWithReceipt) => void;
  /** The number of requests in flight that contain this payment. */
  activeRequestCount: number;
}

// To hedge is to send a request to another process as well, because the first process is slow. The gateway hedges
// after a multiple of the average latency, but never before the minimum delay.
const HEDGE_LATENCY_FACTOR = 3;
const MIN_HEDGE_DELAY_MS = 300;
/** On a busy machine, that multiple alone would exceed the pause that ./liveness-checker.ts allows. */
const MAX_HEDGE_DELAY_MS = 2 * PAYMENT_DELAY_GOAL_MS;

/** The initial estimate is high, because a process that has just started is slow. */
const INITIAL_LATENCY_MS = 500;
/** Each new sample moves the average latency one fifth of the way towards that sample. */
const LATENCY_SMOOTHING_DIVISOR = 5;

/** How long a process may wait for the outcomes of a request before it responds with `pending`. */
const OUTCOME_WAIT_MS = 4_000;
/** The largest number of transfers that the ledger accepts in one request. */
const MAX_BATCH_SIZE = 1_000;

export class Gateway {
  readonly site: string;
  processes: readonly LedgerProcess[];
  /** The process to which new payments and retries go by default. */
  preferredProcess: LedgerProcess;
  /** The signed receipts of all settled and rejected payments, each with its transfer. */
  readonly receipts: KeptReceipt[] = [];
  readonly #history: History;
  readonly #pendingPayments = new Set<PendingPayment>();
  /** The exponential moving average of the latency of steady payments. */
  #averageLatencyMs = INITIAL_LATENCY_MS;

  /** @param processes All processes of the site. */
  constructor(history: History, processes: readonly [LedgerProcess, ...LedgerProcess[]]) {
    this.#history = history;
    this.processes = processes;
    this.preferredProcess = processes[0];
    this.site = this.preferredProcess.site;
  }

  /** The transfers that have no final result yet. */
  get pendingTransfers(): readonly Transfer[] {
    return Array.from(this.#pendingPayments, ({ transfer }) => transfer);
  }

  /**
   * Sends the transfers in one request, and waits until each has a final result.
   *
   * @param purpose Why the test makes these payments, for example `steady`. It is recorded in the history.
   * @param firstProcess The process that gets the first request.
   * @returns One result for each transfer. An outcome is `pending` only if `abandonPendingPayments` was called.
   */
  pay(
    transfers: readonly Transfer[],
    purpose?: Payment['purpose'],
    firstProcess = this.preferredProcess,
  ): Promise<readonly PaymentResultWithReceipt[]> {
    const batch: PendingPayment[] = [];
    const recordedResults: Promise<PaymentResultWithReceipt>[] = [];
    for (const transfer of transfers) {
      const { promise: pendingResult, resolve } = Promise.withResolvers<PaymentResultWithReceipt>();
      recordedResults.push(this.#recordCall(transfer, purpose, pendingResult));
      batch.push({ transfer, resolve, activeRequestCount: 0 });
    }
    for (const payment of batch) this.#pendingPayments.add(payment);

    // Only steady payments are hedged. Any other payment may be waiting for money from another site, so its delay does
    // not mean that the process is slow.
    if (purpose === 'steady') void this.#sendWithHedging(firstProcess, batch);
    else void this.#sendBatch(firstProcess, batch);

    return Promise.all(recordedResults);
  }

  /** Sends all further requests to these processes, which have taken over the site. */
  replaceProcesses(processes: readonly [LedgerProcess, ...LedgerProcess[]]): void {
    this.processes = processes;
    this.preferredProcess = processes[0];
  }

  /** Retries the pending payments for which no request is in flight, in one batch. */
  retryPendingPayments(): void {
    const idlePayments = [...this.#pendingPayments].filter((payment) => payment.activeRequestCount === 0);
    if (idlePayments.length === 0) return;

    void this.#sendBatch(this.preferredProcess, idlePayments.slice(0, MAX_BATCH_SIZE));
  }

  /** Ends all pending payments with the outcome `pending`. */
  abandonPendingPayments(): void {
    for (const payment of this.#pendingPayments) payment.resolve({ outcome: 'pending' });
    this.#pendingPayments.clear();
  }

  /** Records the start of a payment in the history now, and records its end when the result arrives. */
  async #recordCall(
    transfer: Transfer,
    purpose: Payment['purpose'],
    pendingResult: Promise<PaymentResultWithReceipt>,
  ): Promise<PaymentResultWithReceipt> {
    const request = { ...transfer, sentMs: Date.now(), purpose };
    // In the history, `f` names the kind of call.
    const call = this.#history.invoke({ f: PAY_CALL.f, value: request, node: `ledger-${this.site}` });

    const result = await pendingResult;
    const { receipt, ...resultWithoutReceipt } = result;
    if (receipt !== undefined) this.receipts.push({ transfer, outcome: result.outcome, receipt });
    call.complete(toCallOutcome(result.outcome), resultWithoutReceipt);
    return result;
  }

  /**
   * Sends the batch to the first process. If that process fails or is slow, the batch also goes to the site's other
   * processes. A process that then returns a final result before the first process becomes the preferred process.
   */
  async #sendWithHedging(firstProcess: LedgerProcess, batch: readonly PendingPayment[]): Promise<void> {
    const sentAt = performance.now();
    const usualDelayMs = HEDGE_LATENCY_FACTOR * this.#averageLatencyMs;
    const hedgeDelayMs = Math.min(MAX_HEDGE_DELAY_MS, Math.max(MIN_HEDGE_DELAY_MS, usualDelayMs));
    const timeout = Promise.withResolvers<false>();
    const timer = setTimeout(() => timeout.resolve(false), hedgeDelayMs);

    const firstAttempt = this.#sendBatch(firstProcess, batch);
    void firstAttempt.then(() => this.#addLatencySample(performance.now() - sentAt));

    const hasSucceededInTime = await Promise.race([firstAttempt, timeout.promise]);
    clearTimeout(timer);
    if (hasSucceededInTime) return;

    const otherProcesses = this.processes.filter((candidate) => candidate !== firstProcess);
    for (const otherProcess of otherProcesses) {
      const hasCompletedPayment = await this.#sendBatch(otherProcess, batch);
      if (hasCompletedPayment && this.processes.includes(otherProcess)) this.preferredProcess = otherProcess;
    }
  }

  #addLatencySample(latencyMs: number): void {
    this.#averageLatencyMs += (latencyMs - this.#averageLatencyMs) / LATENCY_SMOOTHING_DIVISOR;
  }

  /**
   * Sends one request, and completes the payments for which the response has a final result.
   *
   * @returns Whether the response has completed at least one payment that was still pending.
   */
  async #sendBatch(target: LedgerProcess, batch: readonly PendingPayment[]): Promise<boolean> {
    for (const payment of batch) payment.activeRequestCount += 1;
    const transfers = batch.map(({ transfer }) => transfer);
    const results = await target.pay(transfers, OUTCOME_WAIT_MS);

    let hasCompletedPayment = false;
    for (const [i, payment] of batch.entries()) {
      payment.activeRequestCount -= 1;

      const result = results[i];
      const isFinal = result !== undefined && result.outcome !== 'pending';
      // The response to another request may have completed the payment in the meantime.
      if (isFinal && this.#pendingPayments.has(payment)) {
        this.#pendingPayments.delete(payment);
        payment.resolve({ ...result, responder: target.name });
        hasCompletedPayment = true;
      }
    }
    return hasCompletedPayment;
  }
}

/** Formats receipts as lines of JSON, which the ledger's commands `receipt` and `lost` read. */
export function formatReceiptLines(receipts: readonly KeptReceipt[]): string {
  return receipts.map(({ receipt }) => JSON.stringify(receipt)).join('\n');
}
