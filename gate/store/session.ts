/**
 * What one run of a script can do. It has keys of its own, and each step waits until its node runs. So a step may come
 * right after a restart. The run ends at the first write with an unknown outcome, which may still take effect later.
 */
import { waitForAll } from '../util/errors.ts';
import { shuffle } from '../util/random.ts';
import type { Range } from '../../client/index.ts';
import type { Member } from '../member.ts';
import type { BatchOptions, NotDone, WriteOptions, Written } from './recorder.ts';
import type { ClientDependencies } from '../loops.ts';

/** Ends a run early. The checkers judge what it has done so far. */
export class Abandoned extends Error {}

export interface SessionOptions {
  /** of its keys; ends with a slash */
  readonly prefix: string;
  /** leaves out all pauses */
  readonly isHurried: boolean;
  /** aborted when the clients stop */
  readonly signal: AbortSignal;
}

/** Clusters may be larger, but a node keeps only so many siblings of a key. */
const NODES_MAX = 5;
const LOOK_MS = 50;

export class Session {
  readonly modules: ClientDependencies;
  readonly prefix: string;
  readonly signal: AbortSignal;
  readonly isHurried: boolean;
  /** running nodes in a random order */
  readonly nodes: readonly Member[];
  /** two of them; the same if only one runs */
  readonly here: Member;
  readonly there: Member;

  /** @throws Abandoned if no node runs */
  constructor(modules: ClientDependencies, options: SessionOptions) {
    this.modules = modules;
    this.isHurried = options.isHurried;
    this.prefix = options.prefix;
    this.signal = options.signal;
    const running = modules.members.filter(({ node }) => node.state === 'running');
    this.nodes = shuffle(running, modules.random).slice(0, NODES_MAX);
    const [here, there = here] = this.nodes;
    if (here === undefined || there === undefined) throw new Abandoned();
    this.here = here;
    this.there = there;
  }

  key(name = 'key'): string {
    return this.prefix + name;
  }

  /** A write that the run cannot do without. */
  async put(member: Member, key: string, options?: WriteOptions): Promise<Written> {
    const written = await this.tryPut(member, key, options);
    if (written === 'fail') throw new Abandoned();
    return written;
  }

  tryPut(member: Member, key: string, options?: WriteOptions): Promise<Written | 'fail'> {
    return this.#write(member, () => this.modules.recorder.put(member, key, options));
  }

  delete(member: Member, key: string, options?: WriteOptions) {
    return this.#write(member, () => this.modules.recorder.delete(member, key, options));
  }

  batch(member: Member, keys: readonly string[], options?: BatchOptions) {
    return this.#write(member, () => this.modules.recorder.batch(member, keys, options));
  }

  deletePrefix(member: Member, prefix: string, keys: readonly string[]) {
    return this.#write(member, () => this.modules.recorder.deletePrefix(member, prefix, keys));
  }

  get(member: Member, key: string) {
    return this.#read(member, () => this.modules.recorder.get(member, key));
  }

  list(member: Member, range: Range, keys: readonly string[]) {
    return this.#read(member, () => this.modules.recorder.list(member, range, keys));
  }

  prove(member: Member, key: string) {
    return this.#read(member, () => this.modules.recorder.prove(member, key));
  }

  /** @param ms default: up to a second, so that faults come between the steps of a run */
  async pause(ms = 1_000 * this.modules.random()): Promise<void> {
    const { time } = this.modules;
    // Virtual time does not end a wait early.
    for (let left = this.isHurried ? 0 : ms; left > 0 && !this.signal.aborted; left -= 250)
      await time.wait(Math.min(left, 250), this.signal);
  }

  /** Does all at the same time, and waits for all of them in any case. */
  async together<T>(steps: readonly Promise<T>[]): Promise<readonly T[]> {
    return waitForAll(steps);
  }

  /** Waits until the node runs. */
  async reach({ node }: Member): Promise<void> {
    while (node.state !== 'running' && !this.signal.aborted)
      await this.modules.time.wait(LOOK_MS, this.signal);
    if (this.signal.aborted) throw new Abandoned();
  }

  async #write<T>(member: Member, act: () => Promise<T | NotDone>): Promise<T | 'fail'> {
    await this.reach(member);
    const result = await act();
    if (result === 'info') throw new Abandoned();
    return result;
  }

  async #read<T>(member: Member, act: () => Promise<T | NotDone>): Promise<T> {
    await this.reach(member);
    const result = await act();
    if (result === 'info' || result === 'fail') throw new Abandoned();
    return result;
  }
}
