/**
 * Gossip's duplicate filter, stored by batch instead of by host: two bytes per host say in which life (`Machine.life`)
 * it saw the batch. The same records in the same order are the same message, whoever announces them. This matches
 * gossipsub, which identifies a message by its hash.
 */
import { encodeBatch, type Awaited } from '../node/protocol/gossip/batch.ts';
import type { SignedRecord } from '../node/protocol/state/record.ts';
import type { Machine } from './machine.ts';
import type { Spread } from './traffic.ts';
import type { World } from './world.ts';

export interface Batch {
  readonly records: readonly SignedRecord[];
  readonly awaited: Awaited | null;
  readonly bytes: Uint8Array;
  readonly spread: Spread;
  readonly publishedAt: number;
  /** by host: the life in which it saw the batch, 0 for never */
  readonly seenIn: Uint16Array;
}

/** How long the duplicate filter remembers a batch, in ms; gossipsub's seenTTL is two minutes. */
const FORGET_MS = 120_000;
/** Number of new batches between two sweeps for expired ones. */
const SWEEP_EVERY = 1_000;

/** Interns gossip batches, so that each host receives a batch once. */
export class Batches {
  readonly #world: World;
  readonly #hosts: number;
  readonly #byName = new Map<string, Batch>();
  #untilSweep = SWEEP_EVERY;

  constructor(world: World, hosts: number) {
    this.#world = world;
    this.#hosts = hosts;
  }

  of(records: readonly SignedRecord[], awaited: Awaited | null): Batch {
    const ids = records.length === 1 ? (records[0]?.id ?? '') : records.map(({ id }) => id).join(' ');
    const name = awaited === null ? ids : `${awaited.by} ${awaited.number} ${ids}`;
    const known = this.#byName.get(name);
    if (known !== undefined) return known;
    const { now, traffic, rng } = this.#world;
    const batch: Batch = {
      records,
      awaited,
      bytes: encodeBatch(records, awaited),
      spread: traffic.published(now, rng),
      publishedAt: now,
      seenIn: new Uint16Array(this.#hosts),
    };
    this.#byName.set(name, batch);
    this.#untilSweep -= 1;
    if (this.#untilSweep <= 0) this.#sweep();
    return batch;
  }

  /** The map is in publication order, so the oldest batches come first. */
  #sweep(): void {
    this.#untilSweep = SWEEP_EVERY;
    for (const [name, { publishedAt }] of this.#byName) {
      if (this.#world.now - publishedAt < FORGET_MS) return;
      this.#byName.delete(name);
    }
  }
}

export function hasSeen(batch: Batch, machine: Machine): boolean {
  return batch.seenIn[machine.number] === machine.life;
}

/** @returns false if the machine has already seen the batch */
export function see(batch: Batch, machine: Machine): boolean {
  if (hasSeen(batch, machine)) return false;
  batch.seenIn[machine.number] = machine.life;
  return true;
}
