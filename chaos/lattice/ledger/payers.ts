/**
 * The ledger's clients in a scenario. Rich accounts pay small amounts at every site. Poor accounts try to spend the
 * same money at all sites at once. Ids are repeated at any site, also with other content, and until they have an
 * outcome.
 */
import {
  jsonOrText,
  LAB,
  LimitExceededError,
  oneOf,
  poll,
  ScenarioUnsupportedError,
  shuffled,
} from '../../plugin.ts';
import type { Hold } from '../../plugin.ts';
import { Loops } from '../loops.ts';
import { Ledger, TWO_SITES } from './sites.ts';
import type { LedgerProcess, Report, Transfer } from './sites.ts';
import { LEDGER, PAY, homeOf, completionOf } from './ops.ts';
import type { Payment } from './ops.ts';
import type { Context } from '../context.ts';

const RICH = ['rich1', 'rich2', 'rich3'];
const POOR = ['poor1', 'poor2', 'poor3'];
const ISSUED = Object.fromEntries([
  ...RICH.map((name) => [name, 1e9] as const),
  ...POOR.map((name) => [name, 1_000] as const),
]);
const EVERY_MS = { pay: 200, overspend: 400, repeat: 200, retry: 250, report: 250 };
/** Short, so that one pending transfer does not hold up a client. */
const WAIT_MS = 500;
const ANSWER_WAIT_MS = 10_000;
const RECOVERY_LIMIT_MS = 45_000;
const AT_ONCE = 32;

export function whyNoLedger({ cluster: { backend, nodes } }: Context): string | null {
  const hasNodes = backend !== 'simulated' && nodes.length >= Object.values(TWO_SITES).flat().length;
  return hasNodes ? null : 'the ledger needs four real nodes';
}

export class Payers {
  readonly #context: Context;
  readonly #ledger: Ledger;
  readonly #loops: Loops;
  /** every transfer that was sent; an id may have several contents */
  readonly #sent: Transfer[] = [];
  /** those without an outcome: where and when each was first sent */
  readonly #pending = new Map<Transfer, { readonly site: string; readonly since: number }>();
  /** the latest of each site */
  readonly #reports = new Map<string, Report>();
  #ids = 0;
  #isRead = false;

  private constructor(context: Context, ledger: Ledger) {
    this.#context = context;
    this.#ledger = ledger;
    this.#loops = new Loops(context.time);
  }

  /** @param program see `LedgerOptions`. @throws ScenarioUnsupportedError, NodeStartError */
  static async start(context: Context, program?: string): Promise<Payers> {
    const { cluster, history, signal } = context;
    const why = whyNoLedger(context);
    if (why !== null || cluster.backend === 'simulated') throw new ScenarioUnsupportedError(why ?? '');
    context.progress('starting the ledger');
    const ledger = await Ledger.start({
      cluster,
      sites: TWO_SITES,
      issued: ISSUED,
      program,
      signal,
      died: ({ node, ...death }) => history.add(LAB.died.op(death, node)),
    });
    history.add(LEDGER.genesis.op({ issued: Object.entries(ISSUED), witnesses: Object.entries(TWO_SITES) }));
    const payers = new Payers(context, ledger);
    payers.#begin();
    return payers;
  }

  /** Kills the process of this node's site and starts it again, or runs a second one beside it for a while. */
  async disturb(kind: 'kill' | 'clone', node: string, hold: Hold): Promise<void> {
    const { history, progress } = this.#context;
    const [site = 'north'] =
      Object.entries(TWO_SITES).find(([, nodes]) => nodes.some((name) => name === node)) ?? [];
    const from = history.now();
    progress(`${kind} of the ledger at ${site}`);
    const target = kind === 'clone' ? await this.#ledger.add(site) : this.#processOf(site);
    await (kind === 'clone' ? target.start() : target.kill());
    await hold();
    await (kind === 'clone' ? this.#ledger.remove(target) : target.start());
    // It cannot start while its nodes are down. The recovery waits for that.
    const { time, signal } = this.#context;
    await poll(() => this.#processOf(site).report(), {
      everyMs: 100,
      budgetMs: ANSWER_WAIT_MS,
      time,
      signal,
    });
    history.add(LEDGER.fault.op({ from, site, kind }));
  }

  /** Waits until the sites agree that all of them work, and all that was sent before the heal has an outcome. */
  async recover(healedAt: number): Promise<void> {
    const isLate = ([{ id }, { since }]: [Transfer, { since: number }]): boolean =>
      since <= healedAt && !this.#isForked(id);
    const isOver = async (): Promise<true | null> => {
      const reports = await Promise.all(this.#ledger.processes.map((one) => this.#report(one)));
      const isWell = reports.every((one) =>
        one?.sites.every(({ name, frozen }) => !frozen || this.#isForked(name)),
      );
      return (isWell && ![...this.#pending].some(isLate)) || null;
    };
    const { time, signal } = this.#context;
    if (await poll(isOver, { everyMs: 200, budgetMs: RECOVERY_LIMIT_MS, time, signal })) return;
    const sites = Array.from(this.#reports, ([site, { status }]) => `${site}: ${status}`);
    const seen = `pending: ${[...this.#pending].filter(isLate).length}; ${sites.join('; ')}`;
    throw new LimitExceededError(
      'every site of the ledger serves, and no earlier transfer is pending',
      RECOVERY_LIMIT_MS,
      seen,
    );
  }

  /** Stops the clients. Each site then spends a whole balance, and is asked for every outcome and its balances. */
  async finish(): Promise<void> {
    await this.#loops.stop();
    this.#loops.every(EVERY_MS.retry, 0, () => this.#retry());
    await this.recover(Infinity);
    const { processes } = this.#ledger;
    for (const [i, one] of processes.entries()) {
      if (processes.some(({ site }) => this.#isForked(site))) break;
      const [from = '', to = ''] = RICH.slice(i);
      const amount = await this.#untilAgreed(from);
      await this.#send(one, this.#draw(one, from, to, amount), ANSWER_WAIT_MS, 'whole-balance');
    }
    await this.readLast(ANSWER_WAIT_MS);
  }

  /** Also for a run that ends early. */
  async readLast(waitMs = 0): Promise<void> {
    if (this.#isRead) return;
    this.#isRead = true;
    await this.#loops.stop();
    this.#context.progress('last reads of the ledger');
    const { processes } = this.#ledger;
    // If a site has stopped answering, a wait for each transfer would take hours.
    const until = this.#context.history.now() + RECOVERY_LIMIT_MS;
    for (let from = 0; from < this.#sent.length; from += AT_ONCE) {
      this.#context.signal.throwIfAborted();
      const ms = this.#context.history.now() < until || from + AT_ONCE >= this.#sent.length ? waitMs : 0;
      const transfers = this.#sent.slice(from, from + AT_ONCE);
      await Promise.all(
        transfers.flatMap((transfer) => processes.map((one) => this.#send(one, transfer, ms, 'final'))),
      );
    }
    await Promise.all(processes.map((one) => this.#report(one, true)));
  }

  async close(): Promise<void> {
    await this.#loops.stop();
    await this.#ledger.close();
  }

  #begin(): void {
    const { random } = this.#context;
    const { processes } = this.#ledger;
    const loops = this.#loops;
    for (const site of Object.keys(TWO_SITES)) {
      const atSite = async (work: (one: LedgerProcess) => Promise<unknown>): Promise<void> =>
        void (await Promise.all(processes.filter((one) => one.site === site).map(work)));
      loops.every(EVERY_MS.report, 0, () => atSite((one) => this.#report(one)));
      loops.every(EVERY_MS.pay, 0, () =>
        atSite((one) => {
          const [from = '', to = ''] = shuffled(RICH, random);
          return this.#send(one, this.#draw(one, from, to, 1 + Math.floor(random() * 10_000)));
        }),
      );
    }
    loops.every(EVERY_MS.overspend, 100, () => this.#overspend());
    loops.every(EVERY_MS.repeat, 300, () => this.#repeat());
    loops.every(EVERY_MS.retry, 0, () => this.#retry());
  }

  async #overspend(): Promise<void> {
    const { random } = this.#context;
    const [from = '', to = ''] = shuffled(POOR, random);
    const tries = this.#ledger.processes.map((one) => {
      const account = this.#reports.get(one.site)?.accounts.find(({ name }) => name === from);
      const [balance, share] = [account?.balance ?? 0, account?.shares[one.site] ?? 0];
      const amount = oneOf([balance, Math.ceil(0.6 * balance), share, share + 1], random);
      return this.#send(one, this.#draw(one, from, to, Math.max(1, amount)));
    });
    await Promise.all(tries);
  }

  async #repeat(): Promise<void> {
    const { random } = this.#context;
    if (this.#sent.length === 0) return;
    const earlier = oneOf(random() < 0.5 ? this.#sent : this.#sent.slice(-5), random);
    const transfer = random() < 0.8 ? earlier : { ...earlier, amount: earlier.amount + 1 };
    if (transfer !== earlier) this.#sent.push(transfer);
    await this.#send(oneOf(this.#ledger.processes, random), transfer);
  }

  /** The oldest of each site, so that a site that is down does not hold up the others. */
  async #retry(): Promise<void> {
    const bySite = Map.groupBy(this.#pending, ([{ id }, { site }]) => `${site} ${homeOf(id)}`);
    const oldest = [...bySite.values()].flatMap((pending) => pending.slice(0, AT_ONCE / 4));
    await Promise.all(oldest.map(([transfer, { site }]) => this.#send(this.#processOf(site), transfer)));
  }

  /** @returns the account's balance, once the sites have applied the same transfers. @throws LimitExceededError */
  async #untilAgreed(account: string): Promise<number> {
    const balances = async (): Promise<readonly (number | undefined)[]> => {
      const reports = await Promise.all(this.#ledger.processes.map((one) => this.#report(one)));
      return reports.map((report) => report?.accounts.find(({ name }) => name === account)?.balance);
    };
    const agreed = async (): Promise<number | null> => {
      const [first, ...others] = await balances();
      return others.every((other) => other === first) ? (first ?? null) : null;
    };
    const { time, signal } = this.#context;
    const balance = await poll(agreed, { everyMs: 100, budgetMs: ANSWER_WAIT_MS, time, signal });
    if (balance !== null) return balance;
    const seen = `balances: ${(await balances()).map(String).join('; ')}`;
    throw new LimitExceededError(`all sites report the same balance of ${account}`, ANSWER_WAIT_MS, seen);
  }

  #draw({ site }: LedgerProcess, from: string, to: string, amount: number): Transfer {
    const transfer = { id: `${site}.${(this.#ids += 1)}`, from, to, amount };
    this.#sent.push(transfer);
    return transfer;
  }

  async #send(
    at: LedgerProcess,
    transfer: Transfer,
    waitMs = WAIT_MS,
    purpose?: Payment['purpose'],
  ): Promise<void> {
    const { history } = this.#context;
    const { site } = at;
    const call = history.invoke({ f: PAY.f, value: { site, ...transfer, purpose }, node: `ledger-${site}` });
    const { outcome, receipt } = await at.pay(transfer, waitMs);
    const entry = receipt && Number(Reflect.get(Object(jsonOrText(receipt.payload)), 'sequence'));
    call.complete(completionOf(outcome), { outcome, entry });
    if (completionOf(outcome) !== 'info') this.#pending.delete(transfer);
    else if (!this.#pending.has(transfer)) this.#pending.set(transfer, { site, since: call.invokedAt });
  }

  async #report(at: LedgerProcess, isFinal?: true): Promise<Report | null> {
    const report = await at.report();
    if (report === null) return null;
    const { site } = at;
    if (at === this.#processOf(site)) this.#reports.set(site, report);
    const accounts = report.accounts.map(
      ({ name, balance, shares }) => [name, balance, Math.min(...Object.values(shares))] as const,
    );
    this.#context.history.add(LEDGER.balances.op({ site, status: report.status, accounts, isFinal }));
    return report;
  }

  /** @param name of a site, or an id */
  #isForked(name: string): boolean {
    return this.#reports.get(homeOf(name))?.status === 'forked';
  }

  #processOf(site: string): LedgerProcess {
    const found = this.#ledger.processes.find((one) => one.site === site);
    if (found === undefined) throw new RangeError(`there is no site ${site}`);
    return found;
  }
}
