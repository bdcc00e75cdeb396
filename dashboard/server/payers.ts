/**
 * The users of the ledger: payers at every site, and one cheat who tries to spend his money twice. A payer repeats a
 * pending id until it has an outcome. All answers and reports go into the tally.
 */
import type { Attempt, Layout, RoomEvent, SiteView, SpendTwice } from '../room/model.ts';
import type { Answer, Ledger, LedgerProcess, Transfer } from '../../chaos/lattice/ledger/sites.ts';
import { answerTimeoutMs, beatsPerRound, paymentsPerRound } from './pace.ts';
import { pause } from './patience.ts';
import { RoomRefusal } from './server.ts';
import { Tally } from './tally.ts';

export interface PayersModules {
  readonly ledger: Ledger;
  readonly layout: Layout;
  readonly apply: (event: RoomEvent) => void;
}

const HONEST = ['Aurora', 'Bonfim', 'Cerrado', 'Diamantina', 'Serra'] as const;
/** No other payer uses his account, so its balance stands still while he tries. */
const CHEAT = 'Zeca';
/** In centavos, as all amounts: R$ 1,000,000.00 for each honest account. */
export const ISSUED = { ...Object.fromEntries(HONEST.map((name) => [name, 100_000_000])), [CHEAT]: 0 };
const AMOUNT_MAX = 1_000_000;
const STAKE = 100_000;

/**
 * The payers work in beats: once a second they all pay, then they are quiet. Everything arrives between two beats, so
 * the page can show equal roots. With evenly spread payments, a write would always be in flight.
 */
const BEAT_MS = 1000;
/** Offsets within each second. A count per second covers one beat, and the reports come after its payments. */
const [PAY_AT_MS, READ_AT_MS] = [50, 900];
/** A payment without an outcome after this time counts as late. A site notices a cut within 4 s. */
const LATE_MS = 5000;
const REPEAT_AFTER_MS = 250;
/** A site gets no new payments while those of this many rounds are pending. */
const PENDING_ROUNDS_MAX = 3;
/** The rate is the mean of this many rounds. */
const RATE_ROUNDS = 4;

export class Payers {
  readonly tally = new Tally();
  readonly #modules: PayersModules;
  readonly #nodes: number;
  readonly #counts = new Map<string, { settled: number; pending: number }>();
  readonly #ended = new AbortController();
  #lastId = 0;
  #lastDecided: Transfer | null = null;
  #holds = 0;
  #isCheating = false;

  constructor(modules: PayersModules) {
    this.#modules = modules;
    this.#nodes = modules.layout.sides.flat().length;
  }

  /** Resolves after the signal. It does not wait for pending payments. */
  async run(signal: AbortSignal): Promise<void> {
    this.#cheat(() => this.#fundCheat());
    await Promise.all([this.#payInBeats(signal), this.#readInBeats(signal)]);
    this.#ended.abort();
  }

  settledAt(site: string): number {
    return this.#countsOf(site).settled;
  }

  /** No new beat begins while `work` runs. */
  async whileQuiet<T>(work: () => Promise<T>): Promise<T> {
    this.#holds += 1;
    return work().finally(() => (this.#holds -= 1));
  }

  get isCheating(): boolean {
    return this.#isCheating;
  }

  /** Sends the cheat's whole balance to two payees, at the first and the last site. Events show the outcomes. */
  spendTwice(): void {
    if (this.#isCheating)
      throw new RoomRefusal(
        'A payment of the last try is still pending.',
        'Um pagamento da última tentativa ainda está pendente.',
      );
    this.#cheat(async () => {
      this.#modules.apply({ type: 'twice', at: Date.now(), twice: null });
      await this.#attempt(await this.#fundCheat());
      // At once, so that all sites know of this money if a cut comes before the next try.
      await this.#fundCheat();
    });
  }

  #cheat(work: () => Promise<unknown>): void {
    this.#isCheating = true;
    void work().finally(() => (this.#isCheating = false));
  }

  /** Fills up the cheat's account at the first site. @returns his balance */
  async #fundCheat(): Promise<number> {
    const [site] = this.#modules.ledger.processes;
    const accounts = (await site?.report())?.accounts ?? [];
    const balance = accounts.find(({ name }) => name === CHEAT)?.balance ?? STAKE;
    if (site === undefined || balance >= STAKE) return balance;
    const [richest] = accounts.toSorted((a, b) => (b.shares[site.site] ?? 0) - (a.shares[site.site] ?? 0));
    await this.#pay(site, this.#transfer(site, richest?.name ?? HONEST[0], CHEAT, STAKE - balance));
    return STAKE;
  }

  async #attempt(amount: number): Promise<void> {
    const { ledger, apply } = this.#modules;
    const sites = ledger.processes.filter((_, i, all) => i === 0 || i === all.length - 1);
    const tries = sites.map((site, i) => ({
      site,
      transfer: this.#transfer(site, CHEAT, HONEST[i] ?? '', amount),
    }));
    let attempts: readonly Attempt[] = tries.map(({ site, transfer: { id, to } }) => ({
      site: site.site,
      id,
      to,
      outcome: 'pending',
      receipt: null,
    }));
    const show = (isOver: boolean): void => {
      const twice: SpendTwice = { from: CHEAT, amount, attempts, isOver };
      apply({ type: 'twice', at: Date.now(), twice });
    };
    const change = (id: string, fields: Partial<Attempt>): void => {
      attempts = attempts.map((one) => (one.id === id ? { ...one, ...fields } : one));
      show(false);
    };
    show(false);
    await Promise.all(
      tries.map(async ({ site, transfer }) => {
        const { outcome, receipt } = await this.#pay(site, transfer);
        change(transfer.id, { outcome: outcome === 'unknown' ? 'pending' : outcome });
        if (receipt === undefined) return;
        const json = JSON.stringify(receipt);
        const { exitCode, output } = await ledger.run(['receipt', '-'], json);
        const isValid = exitCode === 0 && output.includes(`${transfer.id} paid ${amount} `);
        change(transfer.id, { receipt: { json, isValid, output } });
      }),
    );
    if (attempts.every(({ outcome }) => outcome === 'settled')) this.tally.spentTwice();
    show(true);
  }

  async #payInBeats(signal: AbortSignal): Promise<void> {
    const { processes } = this.#modules.ledger;
    const count = paymentsPerRound(this.#nodes);
    while (await this.#nextRound(PAY_AT_MS, signal)) {
      if (this.#holds > 0) continue;
      this.#repeatElsewhere();
      for (const site of processes) {
        if (this.#countsOf(site.site).pending >= PENDING_ROUNDS_MAX * count) continue;
        for (let i = 0; i < count; i += 1) {
          const from = draw(HONEST.length);
          const to = (from + 1 + draw(HONEST.length - 1)) % HONEST.length;
          void this.#pay(
            site,
            this.#transfer(site, HONEST[from] ?? '', HONEST[to] ?? '', 1 + draw(AMOUNT_MAX)),
          );
        }
      }
    }
  }

  /** Sends a decided id to another site, which must give the same outcome or none. */
  #repeatElsewhere(): void {
    const transfer = this.#lastDecided;
    this.#lastDecided = null;
    if (transfer === null) return;
    const other = this.#modules.ledger.processes.find(({ site }) => !transfer.id.startsWith(`${site}.`));
    void other?.pay(transfer, 0).then(({ outcome }) => this.tally.record(transfer, outcome));
  }

  #transfer({ site }: LedgerProcess, from: string, to: string, amount: number): Transfer {
    this.#lastId += 1;
    return { id: `${site}.room-${this.#lastId}`, from, to, amount };
  }

  /** @returns `pending` only if the room has closed */
  async #pay(site: LedgerProcess, transfer: Transfer): Promise<Answer> {
    const { apply, layout } = this.#modules;
    const { signal } = this.#ended;
    const counts = this.#countsOf(site.site);
    const node = layout.sites[site.site]?.[0] ?? '';
    counts.pending += 1;
    this.tally.record(transfer, 'pending');
    for (let repeats = 0; !signal.aborted; repeats += 1) {
      const answer = await site.pay(transfer, Math.max(LATE_MS, answerTimeoutMs(this.#nodes)));
      this.tally.record(transfer, answer.outcome);
      if (answer.outcome === 'pending' || answer.outcome === 'unknown') {
        if (repeats === 0) apply({ type: 'write', at: Date.now(), node, outcome: 'failed' });
        await pause(REPEAT_AFTER_MS, signal);
        continue;
      }
      counts.pending -= 1;
      this.#lastDecided = transfer;
      if (answer.outcome === 'settled') {
        counts.settled += 1;
        apply({ type: 'write', at: Date.now(), node, outcome: 'acknowledged' });
      }
      return answer;
    }
    return { outcome: 'pending' };
  }

  async #readInBeats(signal: AbortSignal): Promise<void> {
    const { ledger, layout, apply } = this.#modules;
    const sample = () => ({
      at: Date.now(),
      settled: ledger.processes.map(({ site }) => this.settledAt(site)),
    });
    let samples = [sample()];
    while (await this.#nextRound(READ_AT_MS, signal)) {
      const now = sample();
      const [then = now] = samples;
      samples = [...samples, now].slice(-RATE_ROUNDS);
      const sites = await Promise.all(
        ledger.processes.map(async (site, i): Promise<SiteView> => {
          const report = await site.report();
          this.tally.reported(report?.accounts ?? []);
          return {
            name: site.site,
            status: report?.status ?? 'silent',
            settledPerSecond:
              (1000 * ((now.settled[i] ?? 0) - (then.settled[i] ?? 0))) / Math.max(1, now.at - then.at),
            frozen: report?.sites.flatMap(({ name, frozen }) => (frozen ? name : [])) ?? [],
            accounts: report?.accounts ?? [],
          };
        }),
      );
      apply({ type: 'books', at: Date.now(), books: { layout, sites, tally: this.tally.view } });
    }
  }

  /** Waits until the wall clock reaches this offset within a round. @returns false after the signal */
  async #nextRound(atMs: number, signal: AbortSignal): Promise<boolean> {
    const roundMs = BEAT_MS * beatsPerRound(this.#nodes);
    // A timer may fire a millisecond early, which must not start the same round again.
    await pause(roundMs - ((Date.now() + 5 - atMs) % roundMs) + 5, signal);
    return !signal.aborted;
  }

  #countsOf(site: string): { settled: number; pending: number } {
    const counts = this.#counts.get(site) ?? { settled: 0, pending: 0 };
    this.#counts.set(site, counts);
    return counts;
  }
}

function draw(below: number): number {
  return Math.floor(Math.random() * below);
}
