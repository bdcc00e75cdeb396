/**
 * The ledger's clients, in a scenario and in the control room. Honest payers pay at a fixed rate at every site, also
 * while it does not answer. Cheats try to spend the same money at all sites and processes at once. Ids are repeated,
 * also with other content, and some come after their deadline.
 */
import { FAULT_EVENT, LAB_EVENTS, LimitExceededError } from 'aethel-chaos/plugin';
import type { RunContext, InferOp } from 'aethel-chaos/plugin';
import { getLogTail } from '../util/errors.ts';
import { parseJsonOrText } from '../util/json.ts';
import { pickOne, shuffle } from '../util/random.ts';
import { poll } from '../util/poll.ts';
import type { LatticeCluster } from '../cluster/cluster.ts';
import { LoopGroup } from '../loops.ts';
import { UnstarvedClock } from '../unstarved-clock.ts';
import { FaultWindows } from '../fault-windows.ts';
import { Gateway } from './gateway.ts';
import { areApart } from './layout.ts';
import { idOf, LEDGER, partsOf, type Payment, Recorded, type Transfer } from './ops.ts';
import type { LedgerProcess, Report, Told } from './process.ts';
import { Ledger } from './sites.ts';

export interface PayersOptions {
  /** see `LedgerOptions` */
  readonly program?: string | undefined;
  /** all clients wait this many times as long; default 1 */
  readonly slowdown?: number;
}

export const HONEST = ['Aurora', 'Bonfim', 'Cerrado', 'Serra'] as const;
const CHEATS = ['Gil', 'Rita', 'Tom'];
/** It has no money, and no client of the lab uses it. */
export const SPARE = 'Zeca';
const ISSUED = Object.fromEntries([
  ...HONEST.map((name) => [name, 1e9] as const),
  ...CHEATS.map((name) => [name, 1_000] as const),
  [SPARE, 0],
]);
/** An entry costs four writes, and five nodes on two slow cores carry about sixty a second. */
const EVERY_MS = { pay: 400, overspend: 1_600, repeat: 800, retry: 400, report: 1_000 };
const STEADY_BATCH = 4;
/** So short that a run of a minute has checkpoints, forgotten ids and an archive. */
const [DEADLINE_MS, CHECKPOINT_EVERY] = [10_000, 400];
/** Then a site gets no new payments: eight minutes' worth. */
const OPEN_MAX = 5_000;
/** Repeats are drawn from this many. */
const SENT_KEPT = 2_000;
const RECOVERY_LIMIT_MS = 45_000;
const LAST_AGREEMENT = { everyMs: 1_000, budgetMs: 8_000 };
const RECORDED_PER_LINE = 500;

export class Payers {
  readonly ledger: Ledger;
  readonly gateways: readonly Gateway[];
  /** the latest of each process that answers */
  readonly reports = new Map<string, Report>();
  readonly #lab: RunContext;
  readonly #loops: LoopGroup;
  readonly #retries: LoopGroup;
  readonly #clock = new UnstarvedClock();
  readonly #sent: Transfer[] = [];
  #ids = 0;
  #isRead = false;

  private constructor(lab: RunContext, ledger: Ledger) {
    [this.#lab, this.ledger] = [lab, ledger];
    [this.#loops, this.#retries] = [new LoopGroup(lab.time), new LoopGroup(lab.time)];
    this.gateways = [...Map.groupBy(ledger.processes, ({ site }) => site).values()].map(
      (processes) => new Gateway(lab.history, processes as [LedgerProcess]),
    );
    const windows = new FaultWindows();
    lab.history.addListener((op) => {
      this.#clock.add(op);
      windows.add(op);
      if (FAULT_EVENT.is(op)) ledger.cut((a, b) => areApart(windows.all, a, b, Number.MAX_VALUE));
    });
  }

  /** Resolves when every process has settled a payment. @throws NodeStartError, LimitExceededError */
  static async start(lab: RunContext, { program, slowdown = 1 }: PayersOptions = {}): Promise<Payers> {
    const { history, signal } = lab;
    const cluster = lab.cluster as LatticeCluster;
    lab.reportProgress('starting the ledger');
    const ledger = await Ledger.start({
      cluster,
      issued: ISSUED,
      checkpointEvery: Math.ceil(CHECKPOINT_EVERY / slowdown),
      program,
      hasLowPriority: cluster.backend === 'containers',
      signal,
      died: ({ node, ...death }) => history.add(LAB_EVENTS.died.createOp(death, node)),
    });
    history.add(
      LEDGER.genesis.createOp({
        issued: Object.entries(ISSUED),
        nodes: cluster.nodes.map(({ name }) => name),
        payEveryMs: slowdown * EVERY_MS.pay,
      }),
    );
    const payers = new Payers(lab, ledger);
    await payers.#warmUp().catch((error: unknown) => payers.close().then(() => Promise.reject(error)));
    payers.#begin(slowdown);
    return payers;
  }

  /** Pays under a new id. */
  async pay(
    site: string,
    content: Omit<Transfer, 'id'>,
    purpose?: Payment['purpose'],
    first?: LedgerProcess,
  ): Promise<Told & Transfer> {
    const transfer = this.#named(site, content);
    const [told = { outcome: 'pending' }] = await this.#gatewayOf(transfer).pay([transfer], purpose, first);
    return { ...transfer, ...told };
  }

  async stop(target: LedgerProcess, state: 'killed' | 'frozen'): Promise<void> {
    this.recordState(target, state);
    if (state === 'killed') await target.kill();
    else if (target.pid !== null) process.kill(target.pid, 'SIGSTOP');
  }

  async resume(target: LedgerProcess): Promise<void> {
    await target.start();
    this.recordState(target, 'started');
  }

  /** Notes in the history that the lab has disabled a process, or has ended that. */
  recordState({ name }: LedgerProcess, state: InferOp<typeof LEDGER.process>['value']['state']): void {
    this.#lab.reportProgress(`${name}: ${state}`);
    this.#lab.history.add(LEDGER.process.createOp({ name, state }));
  }

  /** Waits until every process serves and reaches the other site, and all payments so far have their last answer. */
  async recover(): Promise<void> {
    const earlier = new Set(this.gateways.flatMap(({ open }) => open));
    const late = (): number =>
      this.gateways.flatMap(({ open }) => open.filter((one) => earlier.has(one))).length;
    await this.#until(
      'every process of the ledger serves, and no earlier payment is pending',
      (reports) =>
        late() === 0 &&
        reports.every(({ status, sites }) => status === 'serving' && !sites.some(({ frozen }) => frozen)),
      () => `pending: ${late()}; `,
    );
  }

  async #waitBrieflyForAgreement(): Promise<void> {
    let previous = '';
    const isSettled = async (): Promise<true | null> => {
      const reports = await Promise.all(this.ledger.processes.map((one) => one.report()));
      const heads = reports.flatMap((report) => report?.sites.map(({ hash }) => hash).join() ?? []);
      const [current = '', ...others] = new Set(heads);
      const isUnchanged = others.length === 0 && current === previous;
      previous = current;
      return isUnchanged || null;
    };
    await poll(isSettled, LAST_AGREEMENT);
  }

  /** Waits until every archive works again. Before that, an audit would lack the entries that wait on the nodes. */
  async #waitForArchives(): Promise<void> {
    let alarms: readonly string[] = [];
    const haveEnded = async (): Promise<true | null> => {
      const responses = await Promise.all(this.ledger.processes.map((one) => one.ask('/health')));
      alarms = responses.filter((text) => Reflect.get(Object(parseJsonOrText(text)), 'alarm') !== undefined);
      return alarms.length === 0 || null;
    };
    const patience = { everyMs: 200, budgetMs: RECOVERY_LIMIT_MS, signal: this.#lab.signal };
    if ((await poll(haveEnded, { ...patience, time: this.#clock.createStopwatch(this.#lab) })) === null)
      throw new LimitExceededError("the ledger's alarms to end", RECOVERY_LIMIT_MS, alarms.join('; '));
  }

  /** Stops the clients. Each site then spends a whole balance. */
  async finish(): Promise<void> {
    await this.#loops.stop();
    await this.recover();
    for (const [i, { site }] of this.gateways.entries()) {
      const [from = '', to = ''] = HONEST.slice(i);
      const amount = (await this.#untilAgreed()).accounts.find(({ name }) => name === from)?.balance ?? 1;
      void this.pay(site, { from, to, amount }, 'whole-balance');
      await this.recover();
    }
    await this.#untilAgreed();
    await this.#waitForArchives();
    await this.readLast();
  }

  /** Reads the balances, and every outcome in the exports and archives. Also for a run that ends early. */
  async readLast(): Promise<void> {
    if (this.#isRead) return;
    this.#isRead = true;
    const { history, reportProgress } = this.#lab;
    await this.#halt();
    reportProgress('last reads of the ledger');
    // After an early end, votes may still be under way. Balances from before them would contradict the exports.
    await this.#waitBrieflyForAgreement();
    await Promise.all(this.ledger.processes.map((one) => this.#report(one, true)));
    const { exitCode, output } = await this.ledger.run(['find', ...(await this.ledger.export())]);
    const recorded = output
      .split('\n')
      .flatMap((line) => Recorded.safeParse(parseJsonOrText(line)).data ?? []);
    for (let at = 0; at < recorded.length; at += RECORDED_PER_LINE)
      history.add(LEDGER.recorded.createOp(recorded.slice(at, at + RECORDED_PER_LINE)));
    history.add(LEDGER.audit.createOp({ problem: exitCode === 0 ? null : getLogTail(output) }));
  }

  async close(): Promise<void> {
    await this.#halt();
    await this.ledger.close();
  }

  async #halt(): Promise<void> {
    await Promise.all([this.#loops.stop(), this.#retries.stop()]);
    for (const gateway of this.gateways) gateway.giveUp();
  }

  /** The first payments of a process are slow, which is no failure's pause. */
  async #warmUp(): Promise<void> {
    for (const gateway of this.gateways)
      this.#retries.startLoop(EVERY_MS.retry, 0, async () => gateway.retry());
    for (const turn of [1, 0]) {
      for (const { site, processes } of this.gateways)
        void this.pay(site, { from: HONEST[0], to: HONEST[1], amount: 100 }, undefined, processes[turn]);
      await this.recover();
    }
  }

  #begin(slowdown: number): void {
    const { random } = this.#lab;
    const every = (ms: number, turn: () => unknown): void =>
      this.#loops.startLoop(slowdown * ms, 0, async () => {
        if (this.gateways.every(({ open }) => open.length < OPEN_MAX)) turn();
      });
    for (const gateway of this.gateways) {
      this.#loops.startLoop(slowdown * EVERY_MS.pay, 0, async () => {
        if (gateway.open.length >= OPEN_MAX) return;
        const batch = Array.from({ length: STEADY_BATCH }, () => {
          const [from = '', to = ''] = shuffle(HONEST, random);
          return this.#named(gateway.site, { from, to, amount: 100 + Math.floor(random() * 20_000) });
        });
        void gateway.pay(batch, 'steady');
      });
    }
    for (const one of this.ledger.processes)
      this.#loops.startLoop(slowdown * EVERY_MS.report, 0, async () => void (await this.#report(one)));
    every(EVERY_MS.overspend, () => this.#overspend());
    every(EVERY_MS.repeat, () => this.#repeat());
  }

  #named(site: string, content: Omit<Transfer, 'id'>): Transfer {
    const isLate = CHEATS.includes(content.from) && this.#lab.random() < 0.2;
    const transfer = {
      id: idOf(site, Date.now() + (isLate ? -2_000 : DEADLINE_MS), (this.#ids += 1)),
      ...content,
    };
    if (this.#sent.push(transfer) > SENT_KEPT) this.#sent.shift();
    return transfer;
  }

  #overspend(): void {
    const { random } = this.#lab;
    const [from = '', to = ''] = shuffle(CHEATS, random);
    const preferred = this.gateways.map((gateway) => gateway.preferred);
    for (const one of this.ledger.processes.filter(
      (it) => random() < (preferred.includes(it) ? 0.6 : 0.25),
    )) {
      const account = this.reports.get(one.name)?.accounts.find(({ name }) => name === from);
      const [balance, share] = [account?.balance ?? 0, account?.shares[one.site] ?? 0];
      const amount = pickOne([balance, Math.ceil(0.6 * balance), share, share + 1], random);
      void this.pay(one.site, { from, to, amount: Math.max(1, amount) }, undefined, one);
    }
  }

  #repeat(): void {
    const { random } = this.#lab;
    if (this.#sent.length === 0) return;
    const earlier = pickOne(this.#sent.slice(-pickOne([10, 200, SENT_KEPT], random)), random);
    // Other content must not get ahead of an honest payment.
    const gateway = this.#gatewayOf(earlier);
    const mayDiffer = CHEATS.includes(earlier.from) || !gateway.open.includes(earlier);
    const transfer = mayDiffer && random() < 0.3 ? { ...earlier, amount: earlier.amount + 1 } : earlier;
    void gateway.pay([transfer], undefined, pickOne(gateway.processes, random));
  }

  /** @returns a report, once all processes have the same entries */
  async #untilAgreed(): Promise<Report> {
    const headsOf = ({ sites }: Report): string => sites.map(({ hash }) => hash).join();
    const isAgreed = (reports: readonly Report[]): boolean => new Set(reports.map(headsOf)).size === 1;
    return this.#until('all processes of the ledger have the same entries', isAgreed);
  }

  /** @throws LimitExceededError unless all processes give reports for which this holds */
  async #until(
    what: string,
    holds: (reports: readonly Report[]) => boolean,
    more = () => '',
  ): Promise<Report> {
    const { processes } = this.ledger;
    const look = async (): Promise<Report | null> => {
      const reports = (await Promise.all(processes.map((one) => this.#report(one)))).filter(
        (one) => one !== null,
      );
      return reports.length === processes.length && holds(reports) ? (reports[0] ?? null) : null;
    };
    const { signal } = this.#lab;
    const report = await poll(look, {
      everyMs: 200,
      budgetMs: RECOVERY_LIMIT_MS,
      signal,
      time: this.#clock.createStopwatch(this.#lab),
    });
    if (report !== null) return report;
    const seen = await Promise.all(processes.map(async (one) => `${one.name} ${await one.ask('/health')}`));
    throw new LimitExceededError(what, RECOVERY_LIMIT_MS, more() + seen.join('; '));
  }

  async #report(at: LedgerProcess, isFinal?: true): Promise<Report | null> {
    const { name } = at;
    const [{ history }, report] = [this.#lab, await at.report()];
    if (report === null) return (this.reports.delete(name), null);
    this.reports.set(name, report);
    const accounts = report.accounts.map(
      (one) => [one.name, one.balance, Math.min(...Object.values(one.shares))] as const,
    );
    history.add(
      LEDGER.balances.createOp({
        process: name,
        status: report.status,
        accounts,
        isConsistent: report.is_consistent,
        isFinal,
      }),
    );
    return report;
  }

  #gatewayOf({ id }: Transfer): Gateway {
    const gateway = this.gateways.find(({ site }) => site === partsOf(id).site);
    if (gateway === undefined) throw new RangeError(`no site decides ${id}`);
    return gateway;
  }
}
