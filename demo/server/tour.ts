/**
 * The demo's guided tour, a fixed series of steps that show how the cluster and its payment ledger cope with faults.
 *
 * Each step announces its hypothesis and leaves the audience time to read it. The step then acts, lets the audience
 * watch some payments, and reports its verdict together with the longest pause in the payments. A step fails if its
 * hypothesis does not come true in time, or if one of the ledger's checkers has found a violation. A step is
 * inconclusive if there is no evidence that its fault took effect.
 *
 * A ledger can lose only one site, so the tour uses two ledgers. The first goes through all faults, and then loses a
 * connected site. The second loses a site that was cut off. Each ledger ends with its own audit and evidence pack.
 *
 * The ledger runs at two sites. A lung is one of a node's two transports, P2P or HTTP, and a node's mode is the lung
 * that currently carries its data.
 */
import { getErrorMessage } from '../../chaos/core/util/error-message.ts';
import { groupNodesByState } from '../room/groups.ts';
import { splitNodesBySite, TOUR_STEPS } from '../room/model.ts';
import type {
  DrillView,
  FaultRequest,
  RoomEvent,
  RoomView,
  TourStep,
  TourStepName,
  SpendingView,
} from '../room/model.ts';
import type { LedgerMonitor } from './ledger-monitor.ts';
import type { DrillController } from './drill-controller.ts';
import type { FaultController } from './fault-controller.ts';
import { sleep, waitUntil } from './wait-helpers.ts';
import type { SessionResult } from './session-runner.ts';
import type { DemoPayer } from './demo-payer.ts';

interface TourLedger {
  readonly monitor: Pick<LedgerMonitor, 'getSettledCount' | 'startPauseMeasurement' | 'runCheckers'>;
  readonly payer: Pick<DemoPayer, 'isBusy' | 'spend'>;
  readonly drill: Pick<DrillController, 'loseSite' | 'takeOver'>;
}

export interface TourDependencies {
  /** Returns the ledger that has opened last. */
  readonly getLedger: () => TourLedger;
  readonly faults: FaultController;
  /** Returns the name of the ledger process that currently handles the payments of the first ledger's first site. */
  readonly getActiveProcessName: () => string;
  /** Closes the ledger, and returns what the checkers have found in its whole history. A new ledger then starts. */
  readonly runAudit: () => Promise<SessionResult>;
  readonly getView: () => RoomView;
  readonly applyEvent: (event: RoomEvent) => void;
}

export interface TourPace {
  /** The time that the audience gets to read a step's hypothesis, and again to read its verdict. */
  readonly readingTimeMs: number;
  /** How many payments each site must settle before a step ends, so that the audience has something to watch. */
  readonly paymentsPerStep: number;
  /** The timeout for each condition that a step waits for. The default is `DEFAULT_TIMEOUT_MS`. */
  readonly timeoutMs?: number;
}

/**
 * The pace for a live audience. Each site settles ten payments per second, so the audience watches a step for about
 * five seconds.
 */
export const PRESENTATION_PACE: TourPace = { readingTimeMs: 5000, paymentsPerStep: 50 };

export const TOUR_LEDGER_COUNT = 2;

/** A recovery usually takes a small fraction of this time, but the machine may be busy. */
const DEFAULT_TIMEOUT_MS = 30_000;
const POLL_INTERVAL_MS = 50;
/** The node that the `kill` step kills. It belongs to the first site. */
const NODE_TO_KILL = 'node1';
/** After the cut between the sites has healed, the tour waits for at most this many payments of each site. */
const MAX_PAYMENTS_AFTER_HEAL = 10;

type StepOutcome = Pick<TourStep, 'detail'> & { readonly state: 'pass' | 'fail' | 'inconclusive' };

const PASSED: StepOutcome = { state: 'pass', detail: null };
const FAILED: StepOutcome = { state: 'fail', detail: null };
const FAILED_BY_VIOLATION: StepOutcome = { state: 'fail', detail: { type: 'violation' } };
const FAILED_BY_STALL: StepOutcome = { state: 'fail', detail: { type: 'stalled' } };
const FAILED_BY_LOSS: StepOutcome = { state: 'fail', detail: { type: 'lost-payment' } };

export class Tour {
  readonly #dependencies: TourDependencies;
  readonly #pace: TourPace;
  readonly #signal: AbortSignal;
  #steps = TOUR_STEPS.map((name): TourStep => ({
    name,
    state: 'waiting',
    node: name === 'kill' ? NODE_TO_KILL : null,
    detail: null,
  }));

  /** @param signal Stops the tour when it is aborted. */
  constructor(dependencies: TourDependencies, pace: TourPace, signal: AbortSignal) {
    this.#dependencies = dependencies;
    this.#pace = pace;
    this.#signal = signal;
  }

  /**
   * Runs all steps, and then heals all faults. If the tour is stopped, the remaining steps are skipped. A drill that
   * has begun then stays as it is, because a takeover is the decision of a person.
   */
  async run(): Promise<void> {
    const { applyEvent, getLedger, faults, getView } = this.#dependencies;
    const signal = this.#signal;
    this.#publishProgress({ isRunning: true });

    for (const stepName of TOUR_STEPS) {
      // The tour can be stopped during any wait, so the signal is checked before each phase of a step.
      if (!signal.aborted) {
        this.#updateStep(stepName, { state: 'announced' });
        await sleep(this.#pace.readingTimeMs, signal);
      }

      // This placeholder is never reported. `#runStep` replaces it, unless the tour is stopped and the step is skipped.
      let outcome = FAILED;
      if (!signal.aborted) this.#updateStep(stepName, { state: 'running' });
      if (!signal.aborted)
        outcome = await this.#runStep(stepName).catch((error: unknown) => this.#reportError(error));
      if (signal.aborted) {
        this.#updateStep(stepName, { state: 'skipped' });
        continue;
      }

      const { monitor } = getLedger();
      const hasViolation = monitor.runCheckers().some((result) => result.verdict === 'fail');
      if (hasViolation) outcome = FAILED_BY_VIOLATION;

      this.#updateStep(stepName, outcome);
      // A `fact` is a line of the page's event log.
      applyEvent({
        type: 'fact',
        at: Date.now(),
        fact: { type: 'tour', step: stepName, state: outcome.state },
      });
      await sleep(this.#pace.readingTimeMs, signal);
    }

    try {
      if (getView().drill === null) await faults.healAll();
    } finally {
      this.#publishProgress({ isRunning: false });
    }
  }

  async #runStep(stepName: TourStepName): Promise<StepOutcome> {
    const { getView, getActiveProcessName } = this.#dependencies;
    const allNodes = getView().cluster.nodes.map((node) => node.name);

    switch (stepName) {
      case 'cutP2p': {
        const fault: FaultRequest = { kind: 'cut', nodes: allNodes, everywhere: true, lung: 'p2p' };
        return this.#checkFaultAndRecovery(fault, () => this.#areAllNodesInMode('HTTP'));
      }
      case 'cutHttp': {
        const fault: FaultRequest = { kind: 'cut', nodes: allNodes, everywhere: true, lung: 'http' };
        return this.#checkFaultAndRecovery(fault, () => this.#areAllNodesInMode('P2P'));
      }
      case 'kill':
        return this.#checkFaultAndRecovery({ kind: 'kill', node: NODE_TO_KILL });
      case 'killLedger':
        return this.#checkFaultAndRecovery({ kind: 'kill-ledger', process: getActiveProcessName() });
      case 'split':
        return this.#checkSplit();
      case 'twice':
        return this.#checkDoubleSpending();
      case 'destroy':
        return this.#checkSiteLoss('connected');
      case 'takeOver':
        return this.#checkLosslessTakeover();
      case 'destroyCutOff':
        return this.#checkCutOffDrill();
      case 'audit':
        return this.#checkAudit();
    }
  }

  /**
   * Cuts the sites apart, and checks that both go on paying. The cut stays, because the next step needs it.
   *
   * The step also shows the price of safety. The demo's payer pays at the `far` site, which does not hold his money.
   * That site cannot reach the money during the cut, so it refuses the payment.
   */
  async #checkSplit(): Promise<StepOutcome> {
    const groups = splitNodesBySite(this.#dependencies.getView());
    const paymentsOutcome = await this.#checkPaymentsContinue({ kind: 'partition', groups, lung: 'both' });
    if (paymentsOutcome.state === 'fail') return paymentsOutcome;

    const refusalOutcome = await this.#checkSpending('far', ['funds-unreachable']);
    return refusalOutcome.state === 'pass' ? paymentsOutcome : refusalOutcome;
  }

  /**
   * Checks that of two payments with the same money, only the one at the site that holds the money settles. Then heals
   * the cut, because the next step needs a connected site.
   */
  async #checkDoubleSpending(): Promise<StepOutcome> {
    const spendingOutcome = await this.#checkSpending('twice', ['settled', 'funds-unreachable']);
    const healingOutcome = await this.#checkHealing();
    return spendingOutcome.state === 'pass' ? healingOutcome : spendingOutcome;
  }

  /** Heals all faults, and checks that the cluster becomes healthy and that both sites then settle payments. */
  async #checkHealing(): Promise<StepOutcome> {
    await this.#dependencies.faults.healAll();
    const isHealthy = await this.#waitForHealthyCluster();
    if (!isHealthy) return FAILED;

    const paymentCount = Math.min(this.#pace.paymentsPerStep, MAX_PAYMENTS_AFTER_HEAL);
    const arePaying = await this.#waitWhileSitesPay(paymentCount);
    return arePaying ? PASSED : FAILED_BY_STALL;
  }

  /** Checks that payments continue during a fault, and that the cluster is healthy before and after the fault. */
  async #checkFaultAndRecovery(
    request: FaultRequest,
    hasClusterReacted?: () => boolean,
  ): Promise<StepOutcome> {
    const isHealthy = await this.#waitForHealthyCluster();
    if (!isHealthy) return FAILED;

    let outcome: StepOutcome;
    try {
      outcome = await this.#checkPaymentsContinue(request, hasClusterReacted);
    } finally {
      await this.#dependencies.faults.healAll();
    }

    const hasRecovered = await this.#waitForHealthyCluster();
    return hasRecovered ? outcome : FAILED;
  }

  /**
   * Injects a fault, and checks that all sites continue to settle payments. The fault stays active afterwards.
   *
   * @param hasClusterReacted Must become true after the injection, before the payments are counted.
   */
  async #checkPaymentsContinue(
    request: FaultRequest,
    hasClusterReacted = (): boolean => true,
  ): Promise<StepOutcome> {
    const { getLedger, faults } = this.#dependencies;
    const getLongestPauseMs = getLedger().monitor.startPauseMeasurement();
    const fault = await faults.inject(request);

    const hasReactedInTime = await this.#waitFor(hasClusterReacted);
    if (!hasReactedInTime) return FAILED;

    const arePaying = await this.#waitWhileSitesPay(this.#pace.paymentsPerStep);
    if (!arePaying) return FAILED_BY_STALL;

    // The check that the fault took effect is retried. Nodes in P2P mode rarely use HTTP, so a cut of HTTP may have
    // nothing to block at first.
    const isVerified = await this.#waitFor(() => faults.verify(fault.id));
    return {
      state: isVerified ? 'pass' : 'inconclusive',
      detail: { type: 'pause', ms: getLongestPauseMs() },
    };
  }

  /**
   * Makes the demo's payer spend his whole balance, and checks the outcomes.
   *
   * @param expectedOutcomes The outcome that each of his payments must have, in the order of the sites.
   */
  async #checkSpending(
    kind: SpendingView['kind'],
    expectedOutcomes: readonly string[],
  ): Promise<StepOutcome> {
    const { getLedger, getView } = this.#dependencies;
    const { payer } = getLedger();
    // The demo's payer is called Zeca. This field of the view shows his latest attempt to spend money.
    const getSpending = (): SpendingView | null => getView().zeca;

    await this.#waitFor(() => !payer.isBusy);
    payer.spend(kind);
    const hasFinished = await this.#waitFor(() => getSpending()?.isOver === true);
    if (!hasFinished) return FAILED;

    // An outcome counts only if it comes with a valid receipt.
    const outcomes = getSpending()?.attempts.map(({ outcome, receipt }) =>
      receipt?.isValid === true ? outcome : 'unproven',
    );
    const areAsExpected = outcomes?.join() === expectedOutcomes.join();
    return areAsExpected ? PASSED : FAILED;
  }

  /** Destroys the first site, and checks that it stops paying while the other site goes on. */
  async #checkSiteLoss(how: Exclude<DrillView['how'], 'isolated'>): Promise<StepOutcome> {
    const { getLedger, getView } = this.#dependencies;
    await getLedger().drill.loseSite(how);

    const isFirstSiteDown = await this.#waitFor(() => getView().books?.sites[0]?.isPaying === false);
    if (!isFirstSiteDown) return FAILED;

    const otherSites = getView().books?.sites.slice(1);
    const haveOthersPaid = await this.#waitForMorePayments(1, otherSites);
    return haveOthersPaid ? PASSED : FAILED_BY_STALL;
  }

  /**
   * Takes over the site that was destroyed while it was connected, and checks that it pays again and has lost no
   * settled payment. The audit checks the ledger's list of losses against the history, and makes way for the second
   * ledger.
   */
  async #checkLosslessTakeover(): Promise<StepOutcome> {
    const { getLedger, getView } = this.#dependencies;
    const result = await getLedger().drill.takeOver();
    const haveBothPaid = await this.#waitForMorePayments(1);

    const auditOutcome = await this.#checkAudit();
    if (auditOutcome.state === 'fail') return auditOutcome;

    // A payer may repeat a lost payment at the new site, so the audit's list can be shorter than the first list.
    const auditedLostCount = getView().closedSession?.drill?.result?.lostCount ?? 0;
    if (result.lostCount > 0 || auditedLostCount > 0) return FAILED_BY_LOSS;
    if (!haveBothPaid) return FAILED_BY_STALL;
    return auditOutcome.state === 'pass'
      ? { state: 'pass', detail: { type: 'takeover', result } }
      : auditOutcome;
  }

  /**
   * On the second ledger, destroys a site that has paid behind a cut, takes it over, and checks that it pays again. The
   * step is inconclusive if no payment is lost, because it has then not shown the price of the cut.
   */
  async #checkCutOffDrill(): Promise<StepOutcome> {
    const { getLedger, getView } = this.#dependencies;
    const hasNewLedger = await this.#waitFor(
      () => getView().drill === null && getView().books?.isClosed === false,
    );
    if (!hasNewLedger) return this.#reportError('the second ledger has not started in time');

    const arePaying = await this.#waitForMorePayments(1);
    if (!arePaying) return FAILED_BY_STALL;

    const lossOutcome = await this.#checkSiteLoss('destroyed');
    if (lossOutcome.state !== 'pass') return lossOutcome;

    const result = await getLedger().drill.takeOver();
    const haveBothPaid = await this.#waitForMorePayments(1);
    if (!haveBothPaid) return FAILED_BY_STALL;
    return { state: result.lostCount > 0 ? 'pass' : 'inconclusive', detail: { type: 'takeover', result } };
  }

  async #checkAudit(): Promise<StepOutcome> {
    const { runAudit, getView } = this.#dependencies;
    const { results } = await runAudit();
    if (results.verdict === 'fail') return FAILED_BY_VIOLATION;
    if (results.verdict !== 'pass') {
      this.#reportError(results.reasons.join('; '));
      return { state: 'inconclusive', detail: { type: 'undecided' } };
    }

    const settledCount = getView().closedSession?.books?.measures?.settledCount ?? 0;
    return { state: 'pass', detail: { type: 'audited', transfers: settledCount } };
  }

  /** Logs an error, unless stopping the tour has caused it. Returns the outcome of a step that has thrown the error. */
  #reportError(error: unknown): StepOutcome {
    const fact = { type: 'error', detail: getErrorMessage(error) } as const;
    if (!this.#signal.aborted) this.#dependencies.applyEvent({ type: 'fact', at: Date.now(), fact });
    return { state: 'inconclusive', detail: { type: 'error' } };
  }

  /**
   * Lets the audience watch this many payments of each site, and returns false if a site has stalled. A large cluster
   * may settle fewer payments before the timeout. One more payment is then enough to show that no site has stalled.
   */
  async #waitWhileSitesPay(paymentCount: number): Promise<boolean> {
    const hasSettledEnough = await this.#waitForMorePayments(paymentCount);
    return hasSettledEnough || this.#waitForMorePayments(1);
  }

  /**
   * Waits until each site has settled this many further payments. Returns false after a timeout.
   *
   * @param sites The default is all sites of the ledger.
   */
  #waitForMorePayments(
    paymentCount: number,
    sites = this.#dependencies.getView().books?.sites ?? [],
  ): Promise<boolean> {
    const { monitor } = this.#dependencies.getLedger();
    const goals = sites.map(({ name }) => ({
      siteName: name,
      targetCount: monitor.getSettledCount(name) + paymentCount,
    }));

    const hasReachedGoals = (): boolean =>
      goals.every(({ siteName, targetCount }) => monitor.getSettledCount(siteName) >= targetCount);
    return this.#waitFor(() => goals.length > 0 && hasReachedGoals());
  }

  /**
   * Waits until all ledger processes are serving, and all nodes use P2P and hold the same records. Returns false after
   * a timeout.
   */
  #waitForHealthyCluster(): Promise<boolean> {
    return this.#waitFor(() => {
      const { cluster, books: ledger } = this.#dependencies.getView();
      if (ledger === null) return false;

      const ledgerProcesses = ledger.sites.flatMap((site) => site.processes);
      const areAllProcessesServing = ledgerProcesses.every(({ state }) => state === 'serving');
      const groups = groupNodesByState(cluster);
      const areAllNodesInSync = groups.length === 1 && groups[0]?.nodes.length === cluster.nodes.length;
      return areAllProcessesServing && this.#areAllNodesInMode('P2P') && areAllNodesInSync;
    });
  }

  #areAllNodesInMode(mode: 'P2P' | 'HTTP'): boolean {
    const { nodes } = this.#dependencies.getView().cluster;
    return nodes.every(({ reach, said: status }) => reach === 'up' && status?.mode === mode);
  }

  /** Polls a condition until it is true. Returns false after a timeout, and throws if the tour is stopped. */
  async #waitFor(isConditionMet: () => boolean | Promise<boolean>): Promise<boolean> {
    const timeoutMs = this.#pace.timeoutMs ?? DEFAULT_TIMEOUT_MS;
    const elapsedMs = await waitUntil(isConditionMet, {
      budgetMs: timeoutMs,
      everyMs: POLL_INTERVAL_MS,
      signal: this.#signal,
    });
    return elapsedMs !== null;
  }

  #updateStep(stepName: TourStepName, changes: Partial<TourStep>): void {
    this.#steps = this.#steps.map((step) => (step.name === stepName ? { ...step, ...changes } : step));
    this.#publishProgress({ isRunning: true });
  }

  #publishProgress({ isRunning }: { readonly isRunning: boolean }): void {
    this.#dependencies.applyEvent({
      type: 'tour',
      at: Date.now(),
      tour: { running: isRunning, steps: this.#steps },
    });
  }
}
