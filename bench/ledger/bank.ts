/**
 * Defines the interface `Bank` for a system that settles money transfers, and the clients with which the ledger
 * benchmark loads such a system and verifies its balances. sites.ts implements the interface for our ledger (the
 * payment system in ledger/), and etcd-bank.ts implements it for etcd.
 *
 * The benchmark divides its five servers into two sides, north and south, which a network partition can separate.
 */
import { randomInt } from 'node:crypto';
import { computeQuantile } from '../../chaos/core/util/quantile.ts';
import { poll } from '../../chaos/core/util/poll.ts';

/**
 * The names of all accounts. With this many accounts and 64 clients that send single transfers, 2 to 3 % of the
 * transfers use the same account as a concurrent transfer.
 */
export const ACCOUNTS = Array.from({ length: 10_000 }, (_, i) => `a${i}`);
/** The initial balance of each account, in centavos (Brazilian cents). It is so high that no account runs out. */
export const OPENING_BALANCE = 1_000_000_000;
export const SIDES = ['north', 'south'] as const;
export type Side = (typeof SIDES)[number];

const NORTH_SERVER_COUNT = 2;
const MAX_AMOUNT = 10_000;
const TRANSFER_DEADLINE_SECONDS = 30;
/** The number of clients on each side, depending on whether they send single transfers or batches. */
const CLIENTS_PER_SIDE = { single: 32, batches: 8 };
const POLL_OPTIONS = { everyMs: 200, budgetMs: 30_000 };

export interface Transfer {
  /** A unique id in the ledger's format `SITE.DEADLINE.NAME`, where the deadline is in Unix seconds. */
  readonly id: string;
  readonly from: string;
  readonly to: string;
  readonly amount: number;
}

export interface Bank {
  readonly name: string;
  /** The ids of all processes of the bank. */
  readonly pids: readonly (number | undefined)[];
  /**
   * Sends a batch of transfers to one side, and returns for each transfer whether it has settled.
   *
   * @throws If the outcome of a transfer is unknown.
   */
  pay(side: Side, batch: readonly Transfer[]): Promise<readonly boolean[]>;
  /** Fetches the balance of each account, as one side currently sees it. */
  fetchBalances(side: Side): Promise<ReadonlyMap<string, number>>;
}

/** The rate and the latencies of the settled transfers. The latencies are NaN if no transfer has settled. */
export interface TransferStatistics {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** Returns the side of a server. The first two servers are in the north, and the other three in the south. */
export function getServerSide(serverIndex: number): Side {
  return serverIndex < NORTH_SERVER_COUNT ? 'north' : 'south';
}

/**
 * A group of clients that send transfers between random accounts. Each client waits for a response before it sends its
 * next request. The settled transfers are recorded, so that the bank's balances can be verified afterwards.
 */
export class PaymentClients {
  readonly bank: Bank;
  readonly #settledTransfers: Record<Side, Transfer[]> = { north: [], south: [] };
  /** The number of transfers in each request. */
  readonly #batchSize: number;
  readonly #clientsPerSide: number;
  #createdTransferCount = 0;

  constructor(bank: Bank, batchSize = 1) {
    this.bank = bank;
    this.#batchSize = batchSize;
    this.#clientsPerSide = CLIENTS_PER_SIDE[batchSize > 1 ? 'batches' : 'single'];
  }

  /**
   * Runs the clients of the given sides.
   *
   * @param shouldContinue Each client calls this function before each request, and stops if it returns false.
   */
  async runLoad(sides: readonly Side[], shouldContinue: () => boolean): Promise<TransferStatistics> {
    const startedAt = performance.now();
    const latenciesMs: number[] = [];

    const runClient = async (side: Side, clientIndex: number): Promise<void> => {
      const accounts = this.#listClientAccounts(side, clientIndex);
      while (shouldContinue()) {
        const batch = Array.from({ length: this.#batchSize }, () => this.#createTransfer(side, accounts));
        const sentAt = performance.now();
        const isSettledByIndex = await this.bank.pay(side, batch);

        const settledTransfers = batch.filter((_, index) => isSettledByIndex[index]);
        for (const transfer of settledTransfers) {
          latenciesMs.push(performance.now() - sentAt);
          this.#settledTransfers[side].push(transfer);
        }
      }
    };
    const startClients = (side: Side): Promise<void>[] =>
      Array.from({ length: this.#clientsPerSide }, (_, clientIndex) => runClient(side, clientIndex));
    await Promise.all(sides.flatMap(startClients));

    const elapsedMs = performance.now() - startedAt;
    const perSecond = (1_000 * latenciesMs.length) / elapsedMs;
    if (perSecond === 0) return { perSecond, p50Ms: NaN, p99Ms: NaN };
    return { perSecond, p50Ms: computeQuantile(latenciesMs, 0.5), p99Ms: computeQuantile(latenciesMs, 0.99) };
  }

  /** Returns whether the balances on `side` reflect exactly the transfers that have settled on `connectedSides`. */
  async hasExpectedBalances(side: Side, connectedSides: readonly Side[]): Promise<boolean> {
    const transfers = connectedSides.flatMap((connectedSide) => this.#settledTransfers[connectedSide]);
    const expectedBalances = new Map(ACCOUNTS.map((account) => [account, OPENING_BALANCE]));
    for (const { from, to, amount } of transfers) {
      expectedBalances.set(from, (expectedBalances.get(from) ?? 0) - amount);
      expectedBalances.set(to, (expectedBalances.get(to) ?? 0) + amount);
    }

    const actualBalances = await this.bank.fetchBalances(side);
    return ACCOUNTS.every((account) => actualBalances.get(account) === expectedBalances.get(account));
  }

  /**
   * Waits until the balances on each of the sides match the settled transfers.
   *
   * @param connectedSides Sides that can reach each other, and must therefore see each other's transfers.
   * @throws If the balances do not match in time.
   */
  async verifyBalances(connectedSides: readonly Side[], signal: AbortSignal): Promise<void> {
    for (const side of connectedSides) {
      const description = `the balances of ${this.bank.name} in the ${side} match the settled transfers`;
      await waitForCondition(description, () => this.hasExpectedBalances(side, connectedSides), signal);
    }
  }

  /**
   * Lists the accounts that a client uses. Clients that send single transfers share all accounts. Batches on shared
   * accounts would nearly always conflict on etcd, so each client that sends batches has its own accounts.
   */
  #listClientAccounts(side: Side, clientIndex: number): readonly string[] {
    if (this.#batchSize === 1) return ACCOUNTS;

    const totalClientCount = SIDES.length * this.#clientsPerSide;
    const globalClientIndex = SIDES.indexOf(side) * this.#clientsPerSide + clientIndex;
    return ACCOUNTS.filter((_, accountIndex) => accountIndex % totalClientCount === globalClientIndex);
  }

  /** Creates a transfer of a random amount between two different, random accounts. */
  #createTransfer(side: Side, accounts: readonly string[]): Transfer {
    const fromIndex = randomInt(accounts.length);
    // Adding between 1 and `length - 1` positions reaches every account except `fromIndex`.
    const toIndex = (fromIndex + randomInt(1, accounts.length)) % accounts.length;
    const from = accounts[fromIndex] ?? '';
    const to = accounts[toIndex] ?? '';

    this.#createdTransferCount += 1;
    const deadline = Math.ceil(Date.now() / 1_000) + TRANSFER_DEADLINE_SECONDS;
    const id = `${side}.${deadline}.t${this.#createdTransferCount}`;
    return { id, from, to, amount: randomInt(1, MAX_AMOUNT) };
  }
}

/**
 * Waits until a condition is true, and throws if that takes too long.
 *
 * @param description Describes the condition in the error message.
 */
export async function waitForCondition(
  description: string,
  isSatisfied: () => Promise<boolean>,
  signal: AbortSignal,
): Promise<void> {
  // `poll` repeats this check for as long as it returns null.
  const checkCondition = async (): Promise<true | null> => {
    const isTrue = await isSatisfied();
    return isTrue ? true : null;
  };

  const pollResult = await poll(checkCondition, { ...POLL_OPTIONS, signal });
  if (pollResult === null)
    throw new Error(
      `timed out after ${POLL_OPTIONS.budgetMs / 1_000} s while waiting until ${description}. ` +
        'Check that the machine is not overloaded, and run the benchmark again',
    );
}
