/**
 * Two clients write the same key on two nodes at the same moment, each time a new key. Across a partition this makes a
 * conflict. Later, one client reads and overwrites every second key, which resolves its conflict.
 */
import { SHARED_PREFIX } from '../keys.ts';
import { oneOf } from '../../kernel/seeded.ts';
import { looping } from './workload.ts';
import type { Workload, WorkloadModules } from './workload.ts';

interface SharedKeysOptions {
  /** between two keys */
  readonly everyMs: number;
}

/** A key is read and overwritten this many turns after its first writes. */
const RESOLVED_AFTER = 8;

export function sharedKeys(modules: WorkloadModules, { everyMs }: SharedKeysOptions): Workload {
  const pairs = new Pairs(modules);
  return looping(modules.time, (loops) => loops.every(everyMs, 0, () => pairs.write()));
}

class Pairs {
  readonly #modules: WorkloadModules;
  #turns = 0;

  constructor(modules: WorkloadModules) {
    this.#modules = modules;
  }

  async write(): Promise<void> {
    const { members, random, recorder } = this.#modules;
    const up = members.filter(({ node }) => node.state === 'running');
    if (up.length < 2) return;
    this.#turns += 1;
    const turn = this.#turns;
    const one = oneOf(up, random);
    const other = oneOf(
      up.filter((member) => member !== one),
      random,
    );
    const key = keyOf(turn);
    await Promise.all([
      ...[one, other].map((member) => recorder.write(member, key, `${member.node.name} in turn ${turn}`)),
      ...(turn % 2 === 0 && turn > RESOLVED_AFTER ? [this.#resolve(turn - RESOLVED_AFTER, turn)] : []),
    ]);
  }

  /** Reads the key on one node, and replaces the versions found with a write on the same node. */
  async #resolve(earlier: number, turn: number): Promise<void> {
    const { members, random, recorder } = this.#modules;
    const up = members.filter(({ node }) => node.state === 'running');
    const member = oneOf(up, random);
    const found = await recorder.read(member, keyOf(earlier));
    if (found === null || found === undefined) return;
    const knew = [found.version, ...found.siblings.map(({ version }) => version)];
    await recorder.write(member, keyOf(earlier), `resolved at ${member.node.name} in turn ${turn}`, knew);
  }
}

function keyOf(turn: number): string {
  return `${SHARED_PREFIX}${String(turn).padStart(8, '0')}`;
}
