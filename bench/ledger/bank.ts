/** A system that settles transfers, ours (sites.ts) or etcd (etcd.ts), and the clients that load it and check it. */
import { randomInt } from 'node:crypto';
import { quantile } from '../../chaos/core/util/quantile.ts';
import { poll } from '../../chaos/core/util/poll.ts';

/** With 64 single clients, two or three of 100 transfers meet another one on an account. */
export const ACCOUNTS = Array.from({ length: 10_000 }, (_, i) => `a${i}`);
/** Of each account, in centavos. No run exhausts it. */
export const OPENING_BALANCE = 1_000_000_000;
export const SIDES = ['north', 'south'] as const;
export type Side = (typeof SIDES)[number];

const AMOUNT_MAX = 10_000;
/** With single transfers, and with batches. */
const CLIENTS_PER_SIDE = { single: 32, batches: 8 };
const WAITING = { everyMs: 200, budgetMs: 30_000 };

export interface Transfer {
  readonly id: string;
  readonly from: string;
  readonly to: string;
  readonly amount: number;
}

export interface Bank {
  readonly name: string;
  /** of all its processes */
  readonly pids: readonly (number | undefined)[];
  /** @returns for each whether the answer says settled. @throws if an outcome is unknown */
  pay(side: Side, batch: readonly Transfer[]): Promise<readonly boolean[]>;
  /** By account, as this side has them now. */
  balances(side: Side): Promise<ReadonlyMap<string, number>>;
}

/** The times are NaN if nothing was settled. */
export interface Figures {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** The first two of the five servers are the north. */
export function sideOf(server: number): Side {
  return server < 2 ? 'north' : 'south';
}

/** Clients that pay between random accounts, wait for each answer, and remember what was settled. */
export class Payers {
  readonly bank: Bank;
  readonly #settled: Record<Side, Transfer[]> = { north: [], south: [] };
  readonly #batch: number;
  #sent = 0;

  /** @param batch transfers in one request */
  constructor(bank: Bank, batch = 1) {
    [this.bank, this.#batch] = [bank, batch];
  }

  /** Runs the clients of these sides. @param goesOn is asked before each request */
  async drive(sides: readonly Side[], goesOn: () => boolean): Promise<Figures> {
    const startedAt = performance.now();
    const latenciesMs: number[] = [];
    const length = CLIENTS_PER_SIDE[this.#batch > 1 ? 'batches' : 'single'];
    const client = async (side: Side, number: number): Promise<void> => {
      // Batches on shared accounts would nearly always conflict on etcd. So each of their clients has its own.
      const place = SIDES.indexOf(side) * length + number;
      const accounts = ACCOUNTS.filter((_, i) => this.#batch === 1 || i % (SIDES.length * length) === place);
      while (goesOn()) {
        const batch = Array.from({ length: this.#batch }, () => this.#newTransfer(side, accounts));
        const sentAt = performance.now();
        const settled = await this.bank.pay(side, batch);
        for (const transfer of batch.filter((_, i) => settled[i])) {
          latenciesMs.push(performance.now() - sentAt);
          this.#settled[side].push(transfer);
        }
      }
    };
    await Promise.all(sides.flatMap((side) => Array.from({ length }, (_, i) => client(side, i))));
    const perSecond = (1_000 * latenciesMs.length) / (performance.now() - startedAt);
    const msAt = (share: number): number => (perSecond === 0 ? NaN : quantile(latenciesMs, share));
    return { perSecond, p50Ms: msAt(0.5), p99Ms: msAt(0.99) };
  }

  /** Whether the balances at `side` follow from the transfers that `sides` have settled, and from no others. */
  async matches(side: Side, sides: readonly Side[]): Promise<boolean> {
    const expected = new Map(ACCOUNTS.map((account) => [account, OPENING_BALANCE]));
    for (const { from, to, amount } of sides.flatMap((one) => this.#settled[one]))
      expected.set(from, (expected.get(from) ?? 0) - amount).set(to, (expected.get(to) ?? 0) + amount);
    const balances = await this.bank.balances(side);
    return ACCOUNTS.every((account) => balances.get(account) === expected.get(account));
  }

  /** @param sides those that reach each other. @throws unless the balances of each come to match */
  async verify(sides: readonly Side[], signal: AbortSignal): Promise<void> {
    for (const side of sides) {
      const claim = `the balances of ${this.bank.name} in the ${side} match the settled transfers`;
      await until(claim, () => this.matches(side, sides), signal);
    }
  }

  #newTransfer(side: Side, accounts: readonly string[]): Transfer {
    const at = randomInt(accounts.length);
    const [from = '', to = ''] = [
      accounts[at],
      accounts[(at + randomInt(1, accounts.length)) % accounts.length],
    ];
    this.#sent += 1;
    const id = `${side}.${Math.ceil(Date.now() / 1_000) + 30}.t${this.#sent}`;
    return { id, from, to, amount: randomInt(1, AMOUNT_MAX) };
  }
}

/** @throws with the claim if it does not become true */
export async function until(
  claim: string,
  holds: () => Promise<boolean>,
  signal: AbortSignal,
): Promise<void> {
  if ((await poll(async () => (await holds()) || null, { ...WAITING, signal })) === null)
    throw new Error(`not true within ${WAITING.budgetMs / 1_000} s: ${claim}`);
}
