/**
 * A cluster with liars in it (liar.ts): clients write, overwrite and delete on honest members, while links are cut, and
 * members die or go back to a backup. Nothing that an honest member acknowledged may be lost, no deleted value may come
 * back, and `w=` may count no honest member whose disk lacks the write. In the end the honest members must have equal
 * roots, and take writes that wait for as many members as are honest.
 */
import type { WriteOutcome } from '../node/protocol/inputs-effects.ts';
import { CORE_DEFAULTS } from '../node/protocol/defaults.ts';
import { verifyRecord } from '../node/protocol/state/record.ts';
import { haveEqualRoots, makeHosts } from './cluster.ts';
import type { DiskImage } from './disk.ts';
import type { Host, HostWatch } from './host.ts';
import { Liar, type LiarModules } from './liar.ts';
import { LIES, type LieName } from './lies/table.ts';
import { below, pick, rngOf, type Rng } from './rng.ts';
import { topologyOf } from './topology.ts';
import { World, WORLD_DEFAULTS } from './world.ts';

export interface LiarsTrial {
  readonly seed: number;
  readonly nodes: number;
  readonly liars: number;
  readonly lie: LieName;
}

/** Virtual ms. A session that the liars spoil is repeated after up to half a minute. */
const START_MS = 3_000;
const ROUND_MS_MAX = 300;
const CONVERGE_MS = 90_000;
/** The liars continue this long after the last write, so that an honest node cannot simply outwait them. */
const AFTER_MS = 70_000;
const WRITE_MS = 2_000;
const ROUNDS = 80;
/** Share of rounds in which a liar spreads records */
const PLANTED_SHARE = 0.3;
/** What a write waits for; most wait for nobody. */
const NEEDS = [1, 1, 1, 2, 'majority', 'all'] as const;

/** @returns what is wrong in the end; empty: every promise was kept */
export function playTrial({ seed, nodes, liars, lie }: LiarsTrial): readonly string[] {
  const world = new World({ ...WORLD_DEFAULTS, seed });
  const disks = new HonestDisks(liars);
  const hosts = makeHosts(world, {
    seed,
    hosts: Array.from({ length: nodes }, () => ({ flushMs: 1, driftPpm: 0, offsetMs: 0 })),
    topology: topologyOf(seed, nodes, null),
    wire: false,
    core: { ...CORE_DEFAULTS, policy: { ...CORE_DEFAULTS.policy, admission: 'key' } },
    sabotage: {},
    watch: disks,
    keepsEvents: false,
  });
  const honest = hosts.slice(liars);
  for (const host of hosts.slice(0, liars))
    host.liar = liarOn(host, hosts, lie, rngOf(seed * 1_000 + host.number));
  for (const host of hosts) host.start();
  world.runTo(START_MS);
  const clients = new Clients(honest, disks, world.rng);
  const backups = new Map<Host, DiskImage>();
  for (let round = 0; round < ROUNDS; round += 1) {
    clients.act(round);
    disturb(world, honest, backups);
    const liar = hosts[below(world.rng, liars)];
    if (world.rng() < PLANTED_SHARE) {
      const spread = liar?.liar?.records(liar.disk.records()) ?? [];
      pick(world.rng, honest).plant(spread.flatMap((record) => verifyRecord(record) ?? []));
    }
    world.runTo(world.now + ROUND_MS_MAX * world.rng());
  }
  world.rule = () => 'pass';
  for (const host of honest) if (!host.isUp) host.start();
  world.runTo(world.now + AFTER_MS);
  const isOver = (): boolean => haveEqualRoots(honest) && clients.mistakes().length === 0;
  world.pollUntil(isOver, world.now + CONVERGE_MS, 500);
  const wrong = [...clients.mistakes(), ...disks.overcounted];
  if (!haveEqualRoots(honest)) wrong.push('honest members have unlike roots');
  for (const host of honest)
    if (!acceptsWrites(world, host, honest.length)) wrong.push(`host ${host.number} takes no writes`);
  return wrong;
}

export function liarOn(host: Host, hosts: readonly Host[], lie: LieName, rng: Rng): Liar {
  const members = (): ReturnType<LiarModules['members']> =>
    hosts.map(({ id, core }) => ({ id, root: core.state.root(), seen: core.state.vector.last(id) }));
  const sign = (bytes: Uint8Array): Uint8Array => host.signAs(bytes);
  const wallMs = (): number => host.wallMs();
  return new Liar(LIES[lie]({ self: host.id, sign, rng, members, wallMs, keys: 'liar/' }));
}

/** Which honest members have had each record on their disks. */
class HonestDisks implements HostWatch {
  readonly overcounted: string[] = [];
  readonly #liars: number;
  readonly #holders = new Map<string, Set<Host>>();

  /** @param liars the number of liars; they are the first hosts */
  constructor(liars: number) {
    this.#liars = liars;
  }

  durable(host: Host, put: Parameters<HostWatch['durable']>[1]): void {
    if (host.number < this.#liars) return;
    for (const { id } of put) this.#holders.set(id, (this.#holders.get(id) ?? new Set<Host>()).add(host));
  }

  /** Each liar may add one acknowledgement, whether it has the write or not. */
  judge(key: string, version: string, acks: number): void {
    const held = this.#holders.get(version)?.size ?? 0;
    if (held < acks - this.#liars)
      this.overcounted.push(`${key} was acknowledged by ${acks} members, and was on ${held} honest disks`);
  }

  stepped(): void {}

  emitted(): void {}
}

/**
 * Each key has one client, which waits for its answer. A key must hold the last accepted value, or one sent after it.
 */
class Clients {
  readonly #honest: readonly Host[];
  readonly #disks: HonestDisks;
  readonly #rng: Rng;
  readonly #right = new Map<string, ReadonlySet<string | null>>();

  constructor(honest: readonly Host[], disks: HonestDisks, rng: Rng) {
    this.#disks = disks;
    this.#honest = honest;
    this.#rng = rng;
  }

  act(round: number): void {
    const host = pick(this.#rng, this.#honest);
    if (!host.isUp) return;
    this.#send(host, `k${round}`, `${round}`);
    const key = pick(this.#rng, [...this.#right.keys()]);
    const right = this.#right.get(key);
    const value = valueOf(host, key);
    // The host must have the value that it replaces. Otherwise there is a conflict, and both values are valid.
    if (right?.size === 1 && value !== null && right.has(value))
      this.#send(host, key, this.#rng() < 0.6 ? null : `${round}`);
  }

  mistakes(): readonly string[] {
    return [...this.#right].flatMap(([key, right]) =>
      this.#honest
        .filter((host) => !right.has(valueOf(host, key)))
        .map(
          (host) =>
            `host ${host.number} shows ${valueOf(host, key)} of ${key}, not ${[...right].join(' or ')}`,
        ),
    );
  }

  #send(host: Host, key: string, value: string | null): void {
    this.#right.set(key, new Set([...(this.#right.get(key) ?? [null]), value]));
    const need = pick(this.#rng, NEEDS);
    const answered = (outcome: WriteOutcome): void => {
      if (outcome.ok) this.#disks.judge(key, outcome.written[0]?.version ?? '', outcome.acks);
      // A write with too few acknowledgements is still stored.
      if (outcome.ok || outcome.reason === 'acks') this.#right.set(key, new Set([value]));
    };
    host.write([{ key, value }], answered, need === 1 ? null : { need, timeoutMs: WRITE_MS });
  }
}

function disturb(world: World, honest: readonly Host[], backups: Map<Host, DiskImage>): void {
  const host = pick(world.rng, honest);
  const { number } = host;
  const chance = world.rng();
  if (chance < 0.1) world.rule = () => 'pass';
  else if (chance < 0.17) world.rule = (from, to) => (from === number || to === number ? 'drop' : 'pass');
  else if (chance < 0.2) world.rule = (_from, _to, lung) => (lung === 'p2p' ? 'drop' : 'pass');
  else if (chance < 0.25 && host.isUp) host.kill();
  else if (chance < 0.4 && !host.isUp) host.start();
  else if (chance > 0.8 && !backups.has(host)) backups.set(host, host.backup());
  else if (chance > 0.8 && haveAllOnDisk(honest)) restore(host, backups);
}

/** If this holds, restoring one member from its backup loses no data. */
function haveAllOnDisk(honest: readonly Host[]): boolean {
  return honest.every(({ isUp, disk }) => isUp && disk.isIdle) && haveEqualRoots(honest);
}

function restore(host: Host, backups: Map<Host, DiskImage>): void {
  host.kill();
  host.restore(backups.get(host) ?? host.backup());
  backups.delete(host);
  host.start();
}

function valueOf(host: Host, key: string): string | null {
  return host.core.state.get(key)?.winner.value ?? null;
}

function acceptsWrites(world: World, host: Host, need: number): boolean {
  let isOk = false;
  host.write([{ key: `last of ${host.number}`, value: '1' }], ({ ok }) => (isOk = ok), {
    need,
    timeoutMs: WRITE_MS,
  });
  return world.runUntil(() => isOk, world.now + WRITE_MS);
}
