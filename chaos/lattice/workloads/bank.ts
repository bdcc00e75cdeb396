/**
 * One account per node, and transfers between the accounts. Each transfer is one record that never changes. Only the
 * client on an account's own node spends from it. It spends at most the balance that it has read there, minus its
 * transfers with an unknown outcome.
 */
import { BANK_PREFIX } from '../keys.ts';
import type { Transfer } from '../transfer.ts';
import { oneOf } from '../../kernel/seeded.ts';
import { looping } from './workload.ts';
import type { Member } from './member.ts';
import type { Workload, WorkloadModules } from './workload.ts';

interface BankOptions {
  /** between two reads of all accounts at one node, each followed by a transfer */
  readonly everyMs: number;
}

/** What every account is opened with. */
const OPENED_WITH = 1_000;
const AMOUNT_MAX = 100;

export function bank(modules: WorkloadModules, { everyMs }: BankOptions): Workload {
  const accounts = new Accounts(modules);
  return {
    ...looping(modules.time, (loops) =>
      loops.everyMember(modules.members, everyMs, (member) => accounts.transferFrom(member)),
    ),
    prepare: () => accounts.open(),
  };
}

class Accounts {
  readonly #modules: WorkloadModules;
  /** by account: the number of transfers so far, and the sum of those with an unknown outcome */
  readonly #transfers = new Map<string, number>();
  readonly #unsure = new Map<string, number>();

  constructor(modules: WorkloadModules) {
    this.#modules = modules;
  }

  async open(): Promise<void> {
    for (const member of this.#modules.members) {
      const { name } = member.node;
      const opening: Transfer = { from: null, to: name, amount: OPENED_WITH };
      const { outcome } = await this.#modules.recorder.write(member, `${BANK_PREFIX}${name}/opened`, opening);
      if (outcome !== 'ok') throw new Error(`the account of ${name} could not be opened`);
    }
  }

  async transferFrom(member: Member): Promise<void> {
    const { recorder, random, members } = this.#modules;
    const { name } = member.node;
    const balances = await recorder.balances(member);
    const own = (balances?.get(name) ?? 0) - (this.#unsure.get(name) ?? 0);
    if (own <= 0) return;
    const { node } = oneOf(
      members.filter((other) => other !== member),
      random,
    );
    const amount = 1 + Math.floor(random() * Math.min(own, AMOUNT_MAX));
    const number = (this.#transfers.get(name) ?? 0) + 1;
    this.#transfers.set(name, number);
    const key = `${BANK_PREFIX}${name}/${String(number).padStart(8, '0')}`;
    const transfer: Transfer = { from: name, to: node.name, amount };
    const { outcome } = await recorder.write(member, key, transfer);
    // If the transfer shows up in a later read, it is subtracted twice. That errs on the safe side.
    if (outcome === 'info') this.#unsure.set(name, (this.#unsure.get(name) ?? 0) + amount);
  }
}
