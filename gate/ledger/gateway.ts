/** A bank's gateway to one site: it sends each payment until a process gives a last answer, and records that call. */
import type { History } from 'aethel-chaos/plugin';
import { completionOf, PAY, type Payment, type Transfer } from './ops.ts';
import type { LedgerProcess, Told } from './process.ts';

interface Open {
  readonly transfer: Transfer;
  readonly end: (told: Told) => void;
  /** under way */
  tries: number;
}

/** A process gets this long, or three times its usual latency, before the other is asked too. */
const HEDGE_MS_MIN = 300;
const WAIT_MS = 4_000;
const BATCH_MAX = 1_000;

export class Gateway {
  readonly site: string;
  readonly processes: readonly LedgerProcess[];
  /** the one that gets new payments */
  preferred: LedgerProcess;
  readonly #history: History;
  readonly #open = new Set<Open>();
  /** a process that has just started is slow */
  #latencyMs = 500;

  constructor(history: History, processes: readonly [LedgerProcess, ...LedgerProcess[]]) {
    [this.#history, this.processes, [this.preferred]] = [history, processes, processes];
    this.site = this.preferred.site;
  }

  /** Payments without a last answer. */
  get open(): readonly Transfer[] {
    return Array.from(this.#open, ({ transfer }) => transfer);
  }

  /** Sends them in one request. @returns their answers; `pending` only after `giveUp` */
  pay(
    transfers: readonly Transfer[],
    purpose?: Payment['purpose'],
    first = this.preferred,
  ): Promise<readonly Told[]> {
    const batch: Open[] = [];
    const answers = transfers.map(async (transfer) => {
      const value = { ...transfer, sentMs: Date.now(), purpose };
      const call = this.#history.invoke({ f: PAY.f, value, node: `ledger-${this.site}` });
      const told = await new Promise<Told>((end) => batch.push({ transfer, end, tries: 0 }));
      const { receipt: _, ...answer } = told;
      call.complete(completionOf(told.outcome), answer);
      return told;
    });
    for (const one of batch) this.#open.add(one);
    // Only the steady payments need no other site, so only their delay says something about the process.
    void (purpose === 'steady' ? this.#hedge(first, batch) : this.#try(first, batch));
    return Promise.all(answers);
  }

  /** Sends the payments whose tries have all ended again, as one batch. */
  retry(): void {
    const idle = [...this.#open].filter(({ tries }) => tries === 0).slice(0, BATCH_MAX);
    if (idle.length > 0) void this.#try(this.preferred, idle);
  }

  giveUp(): void {
    for (const { end } of this.#open) end({ outcome: 'pending' });
    this.#open.clear();
  }

  /** If the first process fails or is slow, the others are asked too. Whichever answers first becomes preferred. */
  async #hedge(first: LedgerProcess, batch: readonly Open[]): Promise<void> {
    const [sentAt, slow] = [performance.now(), Promise.withResolvers<false>()];
    const timer = setTimeout(slow.resolve, Math.max(HEDGE_MS_MIN, 3 * this.#latencyMs), false);
    const tried = this.#try(first, batch);
    void tried.then(() => (this.#latencyMs += (performance.now() - sentAt - this.#latencyMs) / 5));
    const isDone = await Promise.race([tried, slow.promise]);
    clearTimeout(timer);
    for (const other of isDone ? [] : this.processes.filter((one) => one !== first))
      if (await this.#try(other, batch)) this.preferred = other;
  }

  /** @returns whether it got the first last answer of any of them */
  async #try(process: LedgerProcess, batch: readonly Open[]): Promise<boolean> {
    for (const one of batch) one.tries += 1;
    const answers = await process.pay(
      batch.map(({ transfer }) => transfer),
      WAIT_MS,
    );
    const before = this.#open.size;
    for (const [i, one] of batch.entries()) {
      const told = answers[i];
      one.tries -= 1;
      if (told !== undefined && told.outcome !== 'pending' && this.#open.delete(one)) one.end(told);
    }
    return this.#open.size < before;
  }
}
