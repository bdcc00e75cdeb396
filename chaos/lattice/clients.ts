/** The workloads of a schedule, started and stopped together. Unique facts are part of every run. */
import { bank } from './workloads/bank.ts';
import { bulk } from './workloads/bulk.ts';
import { Registers } from './workloads/registers.ts';
import { sharedKeys } from './workloads/shared-keys.ts';
import type { Workload, WorkloadModules } from './workloads/workload.ts';
import type { Workloads } from './settings.ts';

export class Clients implements Workload {
  readonly #facts: Workload;
  readonly #others: readonly Workload[];

  constructor(facts: Workload, modules: WorkloadModules, wanted: Workloads) {
    this.#facts = facts;
    this.#others = [
      new Registers(modules, wanted.registers),
      ...(wanted.bank === undefined ? [] : [bank(modules, wanted.bank)]),
      ...(wanted.shared === undefined ? [] : [sharedKeys(modules, wanted.shared)]),
      ...(wanted.bulk === undefined ? [] : [bulk(modules, wanted.bulk)]),
    ];
  }

  async prepare(): Promise<void> {
    for (const one of [this.#facts, ...this.#others]) await one.prepare();
  }

  start(): void {
    for (const one of [this.#facts, ...this.#others]) one.start();
  }

  async pause(): Promise<void> {
    await Promise.all([this.#facts, ...this.#others].map((one) => one.pause()));
  }

  /** Only pauses the facts workload. The nemesis waits until all facts have arrived, and then stops it. */
  async stop(): Promise<void> {
    await Promise.all([this.#facts.pause(), ...this.#others.map((one) => one.stop())]);
  }
}
