/** Reads a session's history as it is written, and tells the page what the payers experience and the checkers find. */
import { CallTracker, CheckerSet, type RunContext, type Op } from 'aethel-chaos/plugin';
import { LEDGER_CHECKERS } from '../../gate/ledger/checkers.ts';
import { layoutOf, type LedgerLayout, sidesOf } from '../../gate/ledger/layout.ts';
import { partsOf, type Payment, paymentOf } from '../../gate/ledger/ops.ts';
import { Pauses } from '../../gate/ledger/pauses.ts';
import type { Payers } from '../../gate/ledger/payers.ts';
import type { BooksView, CheckView, RoomEvent, SiteView } from '../room/model.ts';

/** A payment without an outcome is late after this time, and a site without a settlement does not pay. */
const LATE_MS = 2_000;
/** The checkers read the whole session each time. */
const CHECK_EVERY_MS = 3_000;
const RECENT = 3;

interface Flow {
  settled: number;
  /** on the history's clock; null: nothing yet */
  settledAt: number | null;
  recent: SiteView['recent'];
}

export class Books {
  readonly #lab: RunContext;
  readonly #apply: (event: RoomEvent) => void;
  readonly #calls = new CallTracker();
  readonly #pauses = new Pauses();
  readonly #checkers: CheckerSet;
  readonly #witnesses: LedgerLayout['witnesses'];
  readonly #flows = new Map<string, Flow>();
  /** steady payments without an outcome that are not late yet, by id */
  readonly #open = new Map<string, Payment>();
  /** by site; it outlives a session */
  readonly #longestMs: Map<string, number>;
  #checks = { at: -Infinity, views: [] as readonly CheckView[] };

  constructor(lab: RunContext, longestMs: Map<string, number>, apply: (event: RoomEvent) => void) {
    [this.#lab, this.#longestMs, this.#apply] = [lab, longestMs, apply];
    const nodes = lab.cluster.nodes.map(({ name }) => name);
    this.#checkers = new CheckerSet(LEDGER_CHECKERS, nodes);
    this.#witnesses = layoutOf(nodes).witnesses;
    lab.history.listen((op) => this.#add(op));
  }

  /** Steady payments so far. */
  settledAt(site: string): number {
    return this.#flows.get(site)?.settled ?? 0;
  }

  /** @returns a function that gives the longest pause at any site from now on */
  stopwatch(): () => number {
    const { history } = this.#lab;
    const from = history.now();
    return () =>
      Math.max(
        0,
        ...Array.from(this.#flows.keys(), (site) => this.#pauses.longestMs(site, from, history.now())),
      );
  }

  /** The verdicts so far. Most are `unknown` until the session is closed. */
  check(): readonly CheckView[] {
    const views = this.#checkers.evaluate().map(({ checker: name, verdict }) => ({ name, verdict }));
    this.#checks = { at: this.#lab.history.now(), views };
    return views;
  }

  /** Also reports the payments that have become late. */
  view({ ledger: { layout }, gateways, reports }: Payers): BooksView {
    const { history, cluster } = this.#lab;
    const now = history.now();
    for (const { id, invokedAt } of this.#open.values())
      if (now - invokedAt > LATE_MS && this.#open.delete(id)) this.#count(id, 'failed');
    const nodes = cluster.nodes.map(({ name }) => name);
    const sites = gateways.map(({ site: name, processes, open }): SiteView => {
      const { settledAt = null, recent = [] } = this.#flows.get(name) ?? {};
      const pauseMs = now - (settledAt ?? now);
      const [report] = processes.flatMap((one) => reports.get(one.name) ?? []);
      return {
        name,
        nodes: sidesOf(layout, name, nodes)[0],
        processes: processes.map((one) => ({
          name: one.name,
          isServing: reports.get(one.name)?.status === 'serving',
        })),
        money: report?.accounts.reduce((sum, { shares }) => sum + (shares[name] ?? 0), 0) ?? null,
        recent,
        waiting: open.length,
        isPaying: pauseMs < LATE_MS,
        pauseMs,
        longestPauseMs: Math.max(pauseMs, this.#longestMs.get(name) ?? 0),
      };
    });
    const checks = now - this.#checks.at > CHECK_EVERY_MS ? this.check() : this.#checks.views;
    const isFrozen = [...reports.values()].some((report) => report.sites.some(({ frozen }) => frozen));
    return { shared: layout.shared, sites, checks, isFrozen, isClosed: false };
  }

  #add(op: Op): void {
    this.#pauses.add(op);
    this.#checkers.add(op);
    const payment = paymentOf(op, this.#calls.add(op));
    if (payment?.purpose !== 'steady') return;
    const { id, from, to, amount, outcome, endedAt } = payment;
    if (endedAt === Infinity) return void this.#open.set(id, payment);
    this.#open.delete(id);
    if (outcome !== 'settled') return;
    const { site } = partsOf(id);
    const { settled = 0, settledAt = null, recent = [] } = this.#flows.get(site) ?? {};
    this.#longestMs.set(site, Math.max(endedAt - (settledAt ?? endedAt), this.#longestMs.get(site) ?? 0));
    this.#flows.set(site, {
      settled: settled + 1,
      settledAt: endedAt,
      recent: [{ id, from, to, amount }, ...recent].slice(0, RECENT),
    });
    this.#count(id, 'acknowledged');
  }

  #count(id: string, outcome: 'acknowledged' | 'failed'): void {
    const [node = ''] = this.#witnesses[partsOf(id).site] ?? [];
    this.#apply({ type: 'write', at: Date.now(), node, outcome });
  }
}
