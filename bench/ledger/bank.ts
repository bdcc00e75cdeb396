/** A system that settles transfers, ours (sites.ts) or etcd (etcd.ts), and the clients that load it and check it. */
import { randomInt } from 'node:crypto';
import { quantile } from '../../chaos/core/util/quantile.ts';
import { poll } from '../../chaos/core/util/poll.ts';

/** With 64 clients, two or three of 100 transfers meet another one on an account. */
export const ACCOUNTS = Array.from({ length: 10_000 }, (_, i) => `a${i}`);
/** Of each account, in centavos. No run exhausts it. */
export const OPENING_BALANCE = 1_000_000_000;
export const SIDES = ['north', 'south'] as const;
export type Side = (typeof SIDES)[number];

const AMOUNT_MAX = 10_000;
const CLIENTS_PER_SIDE = 32;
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
  /** @returns whether the answer says settled. @throws if the outcome is unknown */
  pay(side: Side, transfer: Transfer): Promise<boolean>;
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
  #sent = 0;

  constructor(bank: Bank) {
    this.bank = bank;
  }

  /** Runs 32 clients on each of these sides. @param goesOn is asked before each transfer */
  async drive(sides: readonly Side[], goesOn: () => boolean): Promise<Figures> {
    const startedAt = performance.now();
    const latenciesMs: number[] = [];
    const client = async (side: Side): Promise<void> => {
      while (goesOn()) {
        const [transfer, sentAt] = [this.#newTransfer(side), performance.now()];
        if (!(await this.bank.pay(side, transfer))) continue;
        latenciesMs.push(performance.now() - sentAt);
        this.#settled[side].push(transfer);
      }
    };
    await Promise.all(sides.flatMap((side) => Array.from({ length: CLIENTS_PER_SIDE }, () => client(side))));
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

  #newTransfer(side: Side): Transfer {
    const from = randomInt(ACCOUNTS.length);
    const to = (from + randomInt(1, ACCOUNTS.length)) % ACCOUNTS.length;
    this.#sent += 1;
    return { id: `${side}.t${this.#sent}`, from: `a${from}`, to: `a${to}`, amount: randomInt(1, AMOUNT_MAX) };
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
