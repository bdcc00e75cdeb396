/**
 * Starts the ledger, our sample payment system (see ledger/README.md), and runs the clients that pay through it. Chaos
 * scenarios and the demo's web page both use these clients.
 *
 * The ledger has two sites with two processes each. Each site holds a share of every account, and decides transfers by
 * appending entries to its own hash chain. The entries are stored on the cluster's nodes, and later move to an archive
 * on disk. All amounts are centavos. Every transfer has a deadline, which is part of its id.
 *
 * There are three kinds of traffic:
 *
 * - Honest payers send "steady" payments to every site at a fixed rate, even while the site does not respond.
 * - Cheaters try to spend the same money at all sites and processes at once. Some of their payments arrive after their
 *   deadline.
 * - Earlier transfer ids are repeated, sometimes with a different amount.
 */
import { FAULT_EVENT, LAB_EVENTS, LimitExceededError } from 'aethel-chaos/plugin';
import type { RunContext, InferOp } from 'aethel-chaos/plugin';
import { getTraits } from '../../cluster/backends.ts';
import { getLogTail } from '../../../chaos/core/util/log-tail.ts';
import { parseJsonOrKeepText } from '../../../chaos/core/util/json.ts';
import { pickRandom, toShuffled } from '../../../chaos/core/util/random.ts';
import { poll } from '../../../chaos/core/util/poll.ts';
import type { LatticeCluster } from '../../cluster/cluster.ts';
import { LoopGroup } from '../../run/loops.ts';
import type { Pacer } from '../../run/pacer.ts';
import { UnstarvedClock } from '../../run/unstarved-clock.ts';
import { FaultWindows } from '../../model/fault-windows.ts';
import { DrillTracker, type DrillResult } from './drill-tracker.ts';
import { Gateway } from './gateway.ts';
import { areFullyPartitioned } from './layout.ts';
import {
  formatTransferId,
  LEDGER_EVENTS,
  parseTransferId,
  type Payment,
  RecordedTransfer,
  type Transfer,
} from './operations.ts';
import type { LedgerProcess, AccountsReport, PaymentResultWithReceipt } from './ledger-process.ts';
import { Ledger } from './ledger.ts';
import { SiteLossDrill } from './site-loss-drill.ts';

export interface PayersOptions {
  /** The path of the ledger's main module. The default is ledger/main.ts of this repository. */
  readonly program?: string | undefined;
  /** The factor by which the intervals of the clients are lengthened. */
  readonly slowdown: number;
  /** Slows the payments down further while the machine is saturated. */
  readonly pacer: Pick<Pacer, 'slowdown'>;
}

/** The accounts of the honest payers, which have so much money that they never run out. */
export const HONEST_ACCOUNTS = ['Aurora', 'Bonfim', 'Cerrado', 'Serra'] as const;
const CHEATER_ACCOUNTS = ['Gil', 'Rita', 'Tom'];
/** An account that starts without money. The clients in this file never use it, so it is free for the demo. */
export const SPARE_ACCOUNT = 'Zeca';

const INITIAL_BALANCES = Object.fromEntries([
  ...HONEST_ACCOUNTS.map((name) => [name, 1e9] as const),
  ...CHEATER_ACCOUNTS.map((name) => [name, 1_000] as const),
  [SPARE_ACCOUNT, 0],
]);

/**
 * The intervals of the clients' loops. They are long so that the cluster is not overloaded. Each entry of the ledger
 * costs four writes, and five nodes on two slow cores manage only about sixty writes a second.
 */
const INTERVALS_MS = { steadyPayment: 400, overspend: 1_600, repeat: 800, retry: 400, report: 1_000 };

const STEADY_BATCH_SIZE = 4;
const MIN_STEADY_AMOUNT = 100;
/** The amount of a steady payment exceeds the minimum by a random value below this number. */
const STEADY_AMOUNT_RANGE = 20_000;
const WARM_UP_AMOUNT = 100;
const SMALL_PAYMENT = { from: HONEST_ACCOUNTS[2], to: HONEST_ACCOUNTS[3], amount: MIN_STEADY_AMOUNT };

// The ledger regularly takes a snapshot of its state, called a checkpoint. It then archives the entries whose deadlines
// have passed. The next two values are small, so that this happens even in a run of one minute.
const TIME_TO_DEADLINE_MS = 10_000;
const OPERATIONS_PER_CHECKPOINT = 400;

/** The probability that a cheater's payment has a deadline that has already passed. */
const LATE_PAYMENT_PROBABILITY = 0.2;
/** How long ago the deadline of such a payment has passed. */
const LATE_PAYMENT_OVERDUE_MS = 2_000;

/**
 * A cheater sends payments to several processes at once. This is the probability that a process gets one. The preferred
 * process of a site is the one that normally gets the site's payments.
 */
const OVERSPEND_PROBABILITY = { preferredProcess: 0.6, otherProcess: 0.25 };
/** An account can afford this fraction of its balance once, but not twice. */
const OVER_HALF_FRACTION = 0.6;

/** A site with this many pending payments gets no new payments. Steady payments reach this number in eight minutes. */
const MAX_PENDING_TRANSFERS = 5_000;

/** This many of the latest transfers are remembered, so that they can be repeated. */
const MAX_REMEMBERED_TRANSFERS = 2_000;
/** A repeated transfer is picked from the latest N transfers, where N is picked from this list. */
const REPEAT_WINDOW_SIZES = [10, 200, MAX_REMEMBERED_TRANSFERS];
/** The probability that a repeated transfer has a different amount than the original. */
const CHANGED_AMOUNT_PROBABILITY = 0.3;

const RECOVERY_LIMIT_MS = 45_000;
const RECOVERY_POLL_INTERVAL_MS = 200;
const FINAL_AGREEMENT_POLL_TIMING = { everyMs: 1_000, budgetMs: 8_000 };

/** The number of exported transfers that one event of the history contains. */
const TRANSFERS_PER_EVENT = 500;

export class Payers {
  readonly ledger: Ledger;
  /** One gateway for each site. A gateway sends payments to the site's processes, and records them in the history. */
  readonly gateways: readonly Gateway[];
  /** The latest report of each process, by its name. A process that has stopped responding has no entry. */
  readonly reports = new Map<string, AccountsReport>();
  readonly #lab: RunContext;
  /** The loops that send new payments and read balances. */
  readonly #clientLoops: LoopGroup;
  /** The loops that retry pending payments. They continue after the client loops have stopped. */
  readonly #retryLoops: LoopGroup;
  /** Measures time limits, without counting the time in which an overloaded machine gave the nodes no CPU. */
  readonly #clock = new UnstarvedClock();
  readonly #recentTransfers: Transfer[] = [];
  readonly #drillTracker = new DrillTracker();
  #drill: SiteLossDrill | null = null;
  #transferCount = 0;
  #hasReadFinalState = false;

  private constructor(lab: RunContext, ledger: Ledger) {
    this.#lab = lab;
    this.ledger = ledger;
    this.#clientLoops = new LoopGroup(lab.time);
    this.#retryLoops = new LoopGroup(lab.time);

    // The cast is safe, because `Map.groupBy` never creates an empty group.
    const processesBySite = Map.groupBy(ledger.processes, ({ site }) => site);
    this.gateways = [...processesBySite.values()].map(
      (siteProcesses) => new Gateway(lab.history, siteProcesses as [LedgerProcess, ...LedgerProcess[]]),
    );

    // When two nodes are partitioned, the ledger's processes must be partitioned in the same way.
    const faultWindows = new FaultWindows();
    const arePartitionedNow = (nodeA: string, nodeB: string): boolean =>
      // The last argument is the time to check. A time in the far future selects the faults that have not ended yet.
      areFullyPartitioned(faultWindows.all, nodeA, nodeB, Number.MAX_VALUE);
    lab.history.addListener((op) => {
      this.#clock.add(op);
      this.#drillTracker.add(op);
      faultWindows.add(op);
      if (FAULT_EVENT.is(op)) ledger.applyPartitions(arePartitionedNow);
    });
  }

  /**
   * Starts the ledger and its clients. The promise resolves when every process has settled a payment.
   *
   * @throws NodeStartError if the ledger does not start, or LimitExceededError if it does not settle payments in time.
   */
  static async start(lab: RunContext, { program, slowdown, pacer }: PayersOptions): Promise<Payers> {
    const { history, signal } = lab;
    const cluster = lab.cluster as LatticeCluster;

    lab.reportProgress('starting the ledger');
    const ledger = await Ledger.start({
      cluster,
      initialBalances: INITIAL_BALANCES,
      checkpointEvery: Math.ceil(OPERATIONS_PER_CHECKPOINT / slowdown),
      program,
      hasLowPriority: getTraits(cluster).sharesOneCpuQuota,
      signal,
      onDeath: ({ node: processName, ...details }) =>
        history.add(LAB_EVENTS.died.createOp(details, processName)),
    });
    history.add(
      LEDGER_EVENTS.genesis.createOp({
        issued: Object.entries(INITIAL_BALANCES),
        nodes: cluster.nodes.map(({ name }) => name),
        payEveryMs: slowdown * INTERVALS_MS.steadyPayment,
      }),
    );

    const payers = new Payers(lab, ledger);
    try {
      await payers.#warmUp();
    } catch (error) {
      await payers.close();
      throw error;
    }
    payers.#startClientLoops(slowdown, pacer);
    return payers;
  }

  /**
   * Sends a payment with a new id to a site, and returns the transfer together with its result.
   *
   * @param purpose Marks the payment in the history, for the checkers.
   * @param firstProcess The process that gets the first request. The default is the gateway's preferred process.
   */
  async pay(
    site: string,
    content: Omit<Transfer, 'id'>,
    purpose?: Payment['purpose'],
    firstProcess?: LedgerProcess,
  ): Promise<PaymentResultWithReceipt & Transfer> {
    const transfer = this.#createTransfer(site, content);
    const results = await this.getGateway(site).pay([transfer], purpose, firstProcess);
    const result: PaymentResultWithReceipt = results[0] ?? { outcome: 'pending' };
    return { ...transfer, ...result };
  }

  /** @throws RangeError if the ledger has no such site. */
  getGateway(site: string): Gateway {
    const gateway = this.gateways.find((candidate) => candidate.site === site);
    if (gateway === undefined) throw new RangeError(`the ledger has no site named ${site}`);
    return gateway;
  }

  /** The site-loss drill of this ledger, or null if none has begun. */
  get drill(): SiteLossDrill | null {
    return this.#drill;
  }

  /** The figures of that drill so far, or null if none has begun. */
  get drillResult(): DrillResult | null {
    return this.#drillTracker.result;
  }

  /**
   * Begins the drill in which this site is lost. Call this just before the site is cut off or destroyed.
   *
   * @throws If a drill has already begun. After a takeover both sites share their nodes, so no second site can be lost.
   */
  beginDrill(site: string): SiteLossDrill {
    if (this.#drill !== null) throw new Error(`the ledger has already lost the site ${this.#drill.site}`);
    this.#drill = new SiteLossDrill(this.#lab, this, site);
    return this.#drill;
  }

  /** Directs the payers of a lost site to the processes that have taken it over. */
  switchToSuccessors(site: string, successors: readonly [LedgerProcess, ...LedgerProcess[]]): void {
    for (const oldProcess of this.ledger.processes) {
      if (oldProcess.site === site) this.reports.delete(oldProcess.name);
    }
    this.ledger.adoptSuccessors(site, successors);
    this.getGateway(site).replaceProcesses(successors);
  }

  /** Starts an honest payer who sends each payment to this process first, and retries through the site's gateway. */
  startPayingAt(target: LedgerProcess): void {
    this.#clientLoops.startLoop(INTERVALS_MS.steadyPayment, 0, async () => {
      if (this.gateways.every(canTakePayments)) void this.pay(target.site, SMALL_PAYMENT, undefined, target);
    });
  }

  /** Sends one honest payment to a site, and does not wait for its result. */
  sendOnePayment(site: string): void {
    void this.pay(site, SMALL_PAYMENT);
  }

  /**
   * Repeats a check until it returns something other than null, and returns that result.
   *
   * @param description Names what is awaited, for the error message.
   * @throws LimitExceededError, with the result of `describeState`, if the time for a recovery has passed.
   */
  async waitFor<T>(
    description: string,
    check: () => Promise<T | null>,
    describeState: () => string,
    intervalMs = RECOVERY_POLL_INTERVAL_MS,
  ): Promise<T> {
    const result = await this.#pollWithRecoveryLimit(check, intervalMs);
    if (result === null) throw new LimitExceededError(description, RECOVERY_LIMIT_MS, describeState());
    return result;
  }

  /** Kills or freezes a process, and records that in the history. */
  async stopProcess(target: LedgerProcess, state: 'killed' | 'frozen'): Promise<void> {
    this.recordProcessState(target, state);
    if (state === 'killed') await target.kill();
    else if (target.pid !== null) process.kill(target.pid, 'SIGSTOP');
  }

  /** Restarts a killed process or resumes a frozen process, and records that in the history. */
  async resumeProcess(target: LedgerProcess): Promise<void> {
    await target.start();
    this.recordProcessState(target, 'started');
  }

  /** Records in the history that a fault has disabled a process, or that the process runs normally again. */
  recordProcessState(
    { name }: LedgerProcess,
    state: InferOp<typeof LEDGER_EVENTS.process>['value']['state'],
  ): void {
    this.#lab.reportProgress(`${name}: ${state}`);
    this.#lab.history.add(LEDGER_EVENTS.process.createOp({ name, state }));
  }

  /**
   * Waits until every process serves requests and reaches the other site, and all payments that are pending now have a
   * final result.
   *
   * @throws LimitExceededError if that takes too long.
   */
  async waitForRecovery(): Promise<void> {
    const listPendingTransfers = (): readonly Transfer[] =>
      this.gateways.flatMap((gateway) => gateway.pendingTransfers);
    const initiallyPending = new Set(listPendingTransfers());
    const countStillPending = (): number =>
      listPendingTransfers().filter((transfer) => initiallyPending.has(transfer)).length;

    await this.#waitForReports(
      'every process of the ledger serves, and no earlier payment is pending',
      (processReports) => countStillPending() === 0 && processReports.every(isHealthy),
      () => `pending: ${countStillPending()}; `,
    );
  }

  /** Ends a complete run. It stops the clients, spends one whole balance at each site, and reads the final state. */
  async finish(): Promise<void> {
    await this.#clientLoops.stop();
    await this.waitForRecovery();

    for (const [i, { site }] of this.gateways.entries()) {
      const from = HONEST_ACCOUNTS[i] ?? '';
      const to = HONEST_ACCOUNTS[i + 1] ?? '';
      const report = await this.#waitForAgreement();
      const balance = report.accounts.find(({ name }) => name === from)?.balance ?? 1;

      // The payment is not awaited, because it has no time limit. The next line waits for its result with a limit.
      void this.pay(site, { from, to, amount: balance }, 'whole-balance');
      await this.waitForRecovery();
    }

    await this.#waitForAgreement();
    await this.#waitForArchives();
    await this.readFinalState();
  }

  /**
   * Stops the clients, and records the final balances and every outcome in the ledger's exports and archives. A run
   * that ends early calls this method instead of `finish`. Only the first call has an effect.
   */
  async readFinalState(): Promise<void> {
    if (this.#hasReadFinalState) return;
    this.#hasReadFinalState = true;

    await this.#stopClients();
    this.#lab.reportProgress('last reads of the ledger');

    // After an early end, the ledger may still be deciding entries. The balances would then lack payments that the
    // later export contains.
    await this.#waitBrieflyForStableEntries();
    await Promise.all(
      this.ledger.processes.map((target) => this.#fetchAndRecordReport(target, { isFinal: true })),
    );
    await this.#recordExportedTransfers();
  }

  /** Stops the clients and the ledger. */
  async close(): Promise<void> {
    await this.#stopClients();
    await this.ledger.close();
  }

  async #stopClients(): Promise<void> {
    await Promise.all([this.#clientLoops.stop(), this.#retryLoops.stop()]);
    for (const gateway of this.gateways) gateway.abandonPendingPayments();
  }

  /**
   * Starts the retries, and sends one payment through each process. The first payments of a process are slow, and the
   * checkers must not mistake that delay for the effect of a fault.
   */
  async #warmUp(): Promise<void> {
    for (const gateway of this.gateways)
      // The argument 0 starts the loop without an initial delay.
      this.#retryLoops.startLoop(INTERVALS_MS.retry, 0, async () => gateway.retryPendingPayments());

    // Each site has two processes. The loop ends with process 0, because that process gets the later payments.
    const content = { from: HONEST_ACCOUNTS[0], to: HONEST_ACCOUNTS[1], amount: WARM_UP_AMOUNT };
    for (const processIndex of [1, 0]) {
      for (const { site, processes } of this.gateways)
        void this.pay(site, content, undefined, processes[processIndex]);
      await this.waitForRecovery();
    }
  }

  #startClientLoops(slowdown: number, pacer: Pick<Pacer, 'slowdown'>): void {
    const startLoop = (intervalMs: number, action: () => Promise<void>): void =>
      this.#clientLoops.startLoop(() => Math.max(slowdown, pacer.slowdown) * intervalMs, 0, action);

    for (const gateway of this.gateways) {
      startLoop(INTERVALS_MS.steadyPayment, async () => {
        if (canTakePayments(gateway)) this.#sendSteadyPayments(gateway);
      });
    }
    // A takeover replaces processes, so each loop looks its process up by position.
    for (const index of this.ledger.processes.keys()) {
      this.#clientLoops.startLoop(slowdown * INTERVALS_MS.report, 0, async () => {
        const target = this.ledger.processes[index];
        if (target !== undefined) await this.#fetchAndRecordReport(target);
      });
    }
    startLoop(INTERVALS_MS.overspend, async () => {
      if (this.gateways.every(canTakePayments)) this.#tryToOverspend();
    });
    startLoop(INTERVALS_MS.repeat, async () => {
      if (this.gateways.every(canTakePayments)) this.#repeatEarlierTransfer();
    });
  }

  /** Sends one batch of payments between random honest accounts. */
  #sendSteadyPayments(gateway: Gateway): void {
    const { random } = this.#lab;
    const batch = Array.from({ length: STEADY_BATCH_SIZE }, () => {
      const [from = '', to = ''] = toShuffled(HONEST_ACCOUNTS, random);
      const amount = MIN_STEADY_AMOUNT + Math.floor(random() * STEADY_AMOUNT_RANGE);
      return this.#createTransfer(gateway.site, { from, to, amount });
    });
    void gateway.pay(batch, 'steady');
  }

  /** Picks a cheater, and sends large payments from that account to several processes at the same time. */
  #tryToOverspend(): void {
    const { random } = this.#lab;
    const [from = '', to = ''] = toShuffled(CHEATER_ACCOUNTS, random);

    const preferredProcesses = this.gateways.map((gateway) => gateway.preferredProcess);
    const targets = this.ledger.processes.filter((candidate) => {
      const isPreferred = preferredProcesses.includes(candidate);
      const probability = isPreferred
        ? OVERSPEND_PROBABILITY.preferredProcess
        : OVERSPEND_PROBABILITY.otherProcess;
      return random() < probability;
    });

    for (const target of targets) {
      const account = this.reports.get(target.name)?.accounts.find(({ name }) => name === from);
      const balance = account?.balance ?? 0;
      const siteShare = account?.shares[target.site] ?? 0;

      // The last two amounts are just within and just beyond what the site can pay without the other site.
      const candidateAmounts = [balance, Math.ceil(OVER_HALF_FRACTION * balance), siteShare, siteShare + 1];
      const amount = Math.max(1, pickRandom(candidateAmounts, random));
      void this.pay(target.site, { from, to, amount }, undefined, target);
    }
  }

  /** Sends a recent transfer again, to a random process of its site, and sometimes with a different amount. */
  #repeatEarlierTransfer(): void {
    const { random } = this.#lab;
    if (this.#recentTransfers.length === 0) return;

    const windowSize = pickRandom(REPEAT_WINDOW_SIZES, random);
    const original = pickRandom(this.#recentTransfers.slice(-windowSize), random);
    const gateway = this.getGateway(parseTransferId(original.id).site);

    // The amount of a pending honest payment is never changed. The ledger decides each id only once, so the changed
    // copy could settle in place of the original.
    const mayChangeAmount =
      CHEATER_ACCOUNTS.includes(original.from) || !gateway.pendingTransfers.includes(original);
    const shouldChangeAmount = mayChangeAmount && random() < CHANGED_AMOUNT_PROBABILITY;
    const transfer = shouldChangeAmount ? { ...original, amount: original.amount + 1 } : original;

    const target = pickRandom(gateway.processes, random);
    void gateway.pay([transfer], undefined, target);
  }

  /** Creates a transfer with a new id, and remembers the transfer so that it can be repeated. */
  #createTransfer(site: string, content: Omit<Transfer, 'id'>): Transfer {
    const isCheater = CHEATER_ACCOUNTS.includes(content.from);
    const isLate = isCheater && this.#lab.random() < LATE_PAYMENT_PROBABILITY;
    const deadlineMs = isLate ? Date.now() - LATE_PAYMENT_OVERDUE_MS : Date.now() + TIME_TO_DEADLINE_MS;

    this.#transferCount += 1;
    const transfer = { id: formatTransferId(site, deadlineMs, this.#transferCount), ...content };

    this.#recentTransfers.push(transfer);
    if (this.#recentTransfers.length > MAX_REMEMBERED_TRANSFERS) this.#recentTransfers.shift();
    return transfer;
  }

  /** Waits until all processes have the same entries, and returns the report of one process. */
  async #waitForAgreement(): Promise<AccountsReport> {
    const haveSameEntries = (processReports: readonly AccountsReport[]): boolean => {
      const distinctHeads = new Set(processReports.map(formatChainHeads));
      return distinctHeads.size === 1;
    };
    return this.#waitForReports('all processes of the ledger have the same entries', haveSameEntries);
  }

  /**
   * Waits until the processes that respond have the same entries in two consecutive polls. It gives up silently after a
   * few seconds.
   */
  async #waitBrieflyForStableEntries(): Promise<void> {
    let previousHeads = '';
    const checkStability = async (): Promise<true | null> => {
      const responses = await Promise.all(this.ledger.processes.map((target) => target.fetchReport()));
      const headsPerProcess = responses.filter((report) => report !== null).map(formatChainHeads);
      const currentHeads = headsPerProcess[0] ?? '';

      const haveSameEntries = headsPerProcess.every((heads) => heads === currentHeads);
      const isStable = haveSameEntries && currentHeads === previousHeads;
      previousHeads = currentHeads;
      return isStable ? true : null;
    };
    await poll(checkStability, FINAL_AGREEMENT_POLL_TIMING);
  }

  /**
   * Waits until no process reports an alarm about its archive. While a process cannot write its archive, it keeps the
   * old entries on the nodes instead. The final audit would not find them there.
   */
  async #waitForArchives(): Promise<void> {
    let responsesWithAlarm: readonly string[] = [];
    const checkAlarms = async (): Promise<true | null> => {
      const responses = await Promise.all(
        this.ledger.processes.map((target) => target.sendRequest('/health')),
      );
      responsesWithAlarm = responses.filter(hasAlarm);
      return responsesWithAlarm.length === 0 ? true : null;
    };
    await this.waitFor("the ledger's alarms to end", checkAlarms, () => responsesWithAlarm.join('; '));
  }

  /**
   * Waits until all processes respond, and their reports meet a condition.
   *
   * @param description Describes the condition, for the error message.
   * @param formatErrorPrefix Returns a text with which the details of the error message begin.
   * @returns The report of the first process.
   * @throws LimitExceededError if the condition is not met in time.
   */
  async #waitForReports(
    description: string,
    isConditionMet: (processReports: readonly AccountsReport[]) => boolean,
    formatErrorPrefix = () => '',
  ): Promise<AccountsReport> {
    const { processes } = this.ledger;
    const firstReport = await this.#pollWithRecoveryLimit(async () => {
      const responses = await Promise.all(processes.map((target) => this.#fetchAndRecordReport(target)));
      const processReports = responses.filter((report) => report !== null);

      const haveAllResponded = processReports.length === processes.length;
      if (!haveAllResponded || !isConditionMet(processReports)) return null;
      return processReports[0] ?? null;
    });
    if (firstReport !== null) return firstReport;

    const healthDescriptions = await Promise.all(
      processes.map(async (target) => {
        const health = await target.sendRequest('/health');
        return `${target.name} ${health}`;
      }),
    );
    throw new LimitExceededError(
      description,
      RECOVERY_LIMIT_MS,
      formatErrorPrefix() + healthDescriptions.join('; '),
    );
  }

  /** Repeats a check until it returns something other than null. Returns null if the time for a recovery has passed. */
  #pollWithRecoveryLimit<T>(
    check: () => Promise<T | null>,
    everyMs = RECOVERY_POLL_INTERVAL_MS,
  ): Promise<T | null> {
    return poll(check, {
      everyMs,
      budgetMs: RECOVERY_LIMIT_MS,
      signal: this.#lab.signal,
      time: this.#clock.createStopwatch(this.#lab),
    });
  }

  /** Fetches the balances from a process, and records them in the history. Returns null if there is no response. */
  async #fetchAndRecordReport(
    target: LedgerProcess,
    options: { readonly isFinal?: true } = {},
  ): Promise<AccountsReport | null> {
    const report = await target.fetchReport();
    // A takeover may have replaced the process during the request.
    if (report === null || !this.ledger.processes.includes(target)) {
      this.reports.delete(target.name);
      return null;
    }
    this.reports.set(target.name, report);

    const accounts = report.accounts.map(({ name, balance, shares }) => {
      const smallestShare = Math.min(...Object.values(shares));
      return [name, balance, smallestShare] as const;
    });
    this.#lab.history.add(
      LEDGER_EVENTS.balances.createOp({
        process: target.name,
        status: report.status,
        reason: report.reason,
        accounts,
        isConsistent: report.is_consistent,
        isFinal: options.isFinal,
      }),
    );
    return report;
  }

  /** Exports the ledger's entries, and records all decided transfers and the result of the ledger's own audit. */
  async #recordExportedTransfers(): Promise<void> {
    const { history } = this.#lab;

    // The ledger's command `find` audits the exported files, and prints each outcome as one line of JSON.
    const exportPaths = await this.ledger.exportEntries();
    const { exitCode, output } = await this.ledger.runCommand(['find', ...exportPaths]);
    const transfers = output
      .split('\n')
      .map((line) => RecordedTransfer.safeParse(parseJsonOrKeepText(line)).data)
      .filter((transfer) => transfer !== undefined);

    for (let start = 0; start < transfers.length; start += TRANSFERS_PER_EVENT) {
      const page = transfers.slice(start, start + TRANSFERS_PER_EVENT);
      history.add(LEDGER_EVENTS.recorded.createOp(page));
    }

    const problem = exitCode === 0 ? null : getLogTail(output);
    if (problem === null && this.#drill?.isTakenOver) await this.#drill.listLostPayments(exportPaths);
    history.add(LEDGER_EVENTS.audit.createOp({ problem }));
  }
}

function canTakePayments(gateway: Gateway): boolean {
  return gateway.pendingTransfers.length < MAX_PENDING_TRANSFERS;
}

/** Returns whether a process serves requests and reaches all sites. `frozen` marks an unreachable site. */
function isHealthy(report: AccountsReport): boolean {
  return report.status === 'serving' && report.sites.every((site) => !site.frozen);
}

/** Joins the hashes of the latest entries of all sites. Processes with the same result have the same entries. */
function formatChainHeads(report: AccountsReport): string {
  return report.sites.map(({ hash }) => hash).join();
}

/** Returns whether the text of a response to `GET /health` is a JSON object with an alarm. */
function hasAlarm(responseText: string): boolean {
  const body = parseJsonOrKeepText(responseText);
  return typeof body === 'object' && body !== null && 'alarm' in body;
}
