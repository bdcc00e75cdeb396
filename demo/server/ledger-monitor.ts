/**
 * Monitors the payment ledger for the demo's page. The monitor follows the history of one session, which lasts from the
 * ledger's start to its end. It computes what payers experience at each of the ledger's two sites, and what the
 * ledger's checkers have found so far.
 *
 * The statistics of a site cover only steady payments, which simulated payers send at a regular pace. Times are
 * milliseconds on the history's own clock.
 */
import { CallTracker, CheckerSet, type RunContext, type Op } from 'aethel-chaos/plugin';
import { LEDGER_CHECKERS } from '../../gate/workloads/ledger/checkers.ts';
import type { Gateway } from '../../gate/workloads/ledger/gateway.ts';
import {
  createLedgerLayout,
  type LedgerLayout,
  separateSiteNodes,
} from '../../gate/workloads/ledger/layout.ts';
import type { LedgerProcess } from '../../gate/workloads/ledger/ledger-process.ts';
import { parseTransferId, type Payment, toPayment } from '../../gate/workloads/ledger/operations.ts';
import { PauseTracker } from '../../gate/workloads/ledger/pause-tracker.ts';
import {
  AVAILABILITY_TARGET,
  LATENCY_LIMIT_MS,
  PaymentMeter,
} from '../../gate/workloads/ledger/payment-measures.ts';
import type { Payers } from '../../gate/workloads/ledger/payers.ts';
import type {
  LedgerView,
  CheckView,
  MeasuresView,
  MoneyView,
  ProcessState,
  RoomEvent,
  SiteView,
} from '../room/model.ts';
import { summarizeMoney } from './money-summary.ts';

/**
 * A payment counts as late if it has no outcome after this time. A site counts as not paying if it has settled nothing
 * for this time.
 */
const LATE_AFTER_MS = 2_000;
/** How often the checkers are evaluated. Each evaluation is expensive, because it reads the whole session. */
const CHECK_INTERVAL_MS = 3_000;
/** The number of recent payments that the page shows for each site. */
const MAX_RECENT_PAYMENTS = 3;

interface SiteStatistics {
  settledCount: number;
  lastSettledAt: number;
  longestPauseMs: number;
  recentPayments: SiteView['recent'];
}

export class LedgerMonitor {
  readonly #runContext: RunContext;
  readonly #applyEvent: (event: RoomEvent) => void;
  readonly #callTracker = new CallTracker();
  readonly #pauseTracker = new PauseTracker();
  readonly #paymentMeter = new PaymentMeter();
  readonly #checkers: CheckerSet;
  /** The witnesses of a site are the nodes that confirm its payments. */
  #witnessesBySite: LedgerLayout['witnesses'];
  /** A site has an entry once it has settled a payment. */
  readonly #statisticsBySite = new Map<string, SiteStatistics>();
  /** The payments that have no outcome and are not late yet, keyed by their id. */
  readonly #pendingPayments = new Map<string, Payment>();
  #lateCount = 0;
  #lastCheckedAt = -Infinity;
  #lastCheckResults: readonly CheckView[] = [];
  #lastMoney: MoneyView | null = null;

  /** @param applyEvent Receives a `write` event for each payment that is settled or becomes late. */
  constructor(runContext: RunContext, applyEvent: (event: RoomEvent) => void) {
    this.#runContext = runContext;
    this.#applyEvent = applyEvent;

    const nodeNames = runContext.cluster.nodes.map((node) => node.name);
    this.#checkers = new CheckerSet(LEDGER_CHECKERS, nodeNames);
    this.#witnessesBySite = createLedgerLayout(nodeNames).witnesses;
    runContext.history.addListener((operation) => this.#handleOperation(operation));
  }

  /** Returns the number of payments that the site has settled in this session. */
  getSettledCount(siteName: string): number {
    return this.#statisticsBySite.get(siteName)?.settledCount ?? 0;
  }

  /**
   * Returns the ledger's last view, with the figures that the payers' final payments have changed. The evidence pack
   * computes its measures from the same history with the same meter.
   */
  finishView(lastView: LedgerView): LedgerView {
    return { ...lastView, measures: this.#computeMeasures(), isClosed: true };
  }

  /**
   * Starts to measure the pauses between settled payments.
   *
   * @returns A function that returns the longest pause at any site since the start of the measurement, in milliseconds.
   */
  startPauseMeasurement(): () => number {
    const { history } = this.#runContext;
    const startedAt = history.now();
    return () => {
      const siteNames = [...this.#statisticsBySite.keys()];
      const pausesMs = siteNames.map((siteName) =>
        this.#pauseTracker.computeLongestPauseMs(siteName, startedAt, history.now()),
      );
      return Math.max(0, ...pausesMs);
    };
  }

  /** Evaluates the checkers on the history so far. Most verdicts are `unknown` until the session is closed. */
  runCheckers(): readonly CheckView[] {
    const findings = this.#checkers.evaluate();
    const results = findings.map(({ checker, verdict, violations }) => ({
      name: checker,
      verdict,
      violation: violations[0]?.what,
    }));
    this.#lastCheckedAt = this.#runContext.history.now();
    this.#lastCheckResults = results;
    return results;
  }

  /** Reports the payments that have become late, and returns the current state of the ledger for the page. */
  refreshView(payers: Payers): LedgerView {
    const now = this.#runContext.history.now();
    // A takeover moves a site to other witnesses.
    this.#witnessesBySite = payers.ledger.layout.witnesses;
    this.#reportLatePayments(now);

    const sites = payers.gateways.map((gateway) => this.#createSiteView(gateway, payers, now));
    const isCheckDue = now - this.#lastCheckedAt > CHECK_INTERVAL_MS;
    const checks = isCheckDue ? this.runCheckers() : this.#lastCheckResults;

    // A site is "frozen" if it has not responded to the other site's request for money.
    const processReports = [...payers.reports.values()];
    const isFrozen = processReports.some((report) => report.sites.some((site) => site.frozen));

    this.#lastMoney = summarizeMoney(processReports) ?? this.#lastMoney;

    // `shared` names the node that is a witness of both sites. The ledger is still running, so it is not closed.
    return {
      shared: payers.ledger.layout.sharedWitness,
      sites,
      money: this.#lastMoney,
      measures: this.#computeMeasures(now),
      checks,
      isFrozen,
      isClosed: false,
    };
  }

  /** @param now The default is the time of the latest operation. */
  #computeMeasures(now?: number): MeasuresView | null {
    const { total } = this.#paymentMeter.measure(now);
    const { availability, latency, paymentCount } = total;
    if (availability === null || latency === null) return null;

    return {
      settledCount: total.settledCount,
      lateCount: this.#lateCount,
      availability: availability.fraction,
      availabilityTarget: AVAILABILITY_TARGET,
      latency,
      latencyLimitMs: LATENCY_LIMIT_MS,
      overLimitShare: total.overLimitCount / paymentCount,
      systemRefusalShare: total.systemRefusalCount / paymentCount,
      payerRefusalShare: total.payerRefusalCount / paymentCount,
      inDoubtCount: total.inDoubtCount,
      expiredCount: total.refusals.expired,
    };
  }

  #reportLatePayments(now: number): void {
    for (const payment of this.#pendingPayments.values()) {
      const isLate = now - payment.invokedAt > LATE_AFTER_MS;
      if (!isLate) continue;

      this.#pendingPayments.delete(payment.id);
      this.#lateCount += 1;
      this.#reportPayment(payment.id, 'failed');
    }
  }

  /** Describes the site to which a gateway belongs. A gateway is the client through which payers reach one site. */
  #createSiteView(gateway: Gateway, payers: Payers, now: number): SiteView {
    const siteName = gateway.site;
    const statistics = this.#statisticsBySite.get(siteName);
    const pauseMs = statistics === undefined ? 0 : now - statistics.lastSettledAt;

    const allNodeNames = this.#runContext.cluster.nodes.map((node) => node.name);
    const [siteNodeNames] = separateSiteNodes(payers.ledger.layout, siteName, allNodeNames);
    const processes = gateway.processes.map((ledgerProcess) => ({
      name: ledgerProcess.name,
      state: getProcessState(ledgerProcess, payers),
    }));

    return {
      name: siteName,
      nodes: siteNodeNames,
      processes,
      recent: statistics?.recentPayments ?? [],
      waiting: gateway.pendingTransfers.length,
      isPaying: pauseMs < LATE_AFTER_MS,
      pauseMs,
      longestPauseMs: Math.max(pauseMs, statistics?.longestPauseMs ?? 0),
    };
  }

  #handleOperation(operation: Op): void {
    this.#pauseTracker.add(operation);
    this.#paymentMeter.add(operation);
    this.#checkers.add(operation);
    const call = this.#callTracker.add(operation);

    const payment = toPayment(operation, call);
    if (payment?.purpose !== 'steady') return;

    const isPending = payment.endedAt === Infinity;
    if (isPending) {
      this.#pendingPayments.set(payment.id, payment);
      return;
    }

    this.#pendingPayments.delete(payment.id);
    if (payment.outcome === 'settled') this.#recordSettlement(payment);
  }

  #recordSettlement({ id, from, to, amount, endedAt }: Payment): void {
    const siteName = parseTransferId(id).site;
    const statistics = this.#statisticsBySite.get(siteName);

    const pauseMs = statistics === undefined ? 0 : endedAt - statistics.lastSettledAt;
    const earlierPayments = statistics?.recentPayments ?? [];
    this.#statisticsBySite.set(siteName, {
      settledCount: (statistics?.settledCount ?? 0) + 1,
      lastSettledAt: endedAt,
      longestPauseMs: Math.max(pauseMs, statistics?.longestPauseMs ?? 0),
      recentPayments: [{ id, from, to, amount }, ...earlierPayments].slice(0, MAX_RECENT_PAYMENTS),
    });
    this.#reportPayment(id, 'acknowledged');
  }

  /** Reports a payment to the page as a write on the first node of the payment's site. */
  #reportPayment(paymentId: string, outcome: 'acknowledged' | 'failed'): void {
    const siteName = parseTransferId(paymentId).site;
    const nodeName = this.#witnessesBySite[siteName]?.[0] ?? '';
    this.#applyEvent({ type: 'write', at: Date.now(), node: nodeName, outcome });
  }
}

function getProcessState({ name, pid }: LedgerProcess, payers: Payers): ProcessState {
  if (pid === null) return 'stopped';
  return payers.reports.get(name)?.status === 'serving' ? 'serving' : 'waiting';
}
