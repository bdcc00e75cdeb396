/**
 * Promise P2 under load. The other random runs stop their clients before they check. Here clients overwrite a few hot
 * keys without a pause, so roots are hardly ever equal, and the cluster must still recover from random faults.
 */
import type { WriteEntry } from '../node/protocol/inputs-effects.ts';
import { CORE_DEFAULTS } from '../node/protocol/defaults.ts';
import { distantWorld } from '../test/support/distant-world.ts';
import { volume } from '../chaos/test/support/volume.ts';
import { createHosts } from './cluster.ts';
import type { DiskImage } from './disk.ts';
import type { Host } from './host.ts';
import { pickIntegerBelow, pick, createSeededRng, type Rng } from './rng.ts';
import { createTopology } from './topology.ts';
import type { DeliveryRule, World } from './world.ts';

/** Seed 80 fails without full comparisons (ADR 11). The seeds from 170 on have found other bugs. */
const SEEDS = volume([80], [1, 2, 4, 80, 170, 180, 235, 285, 375]);
const WRITE_EVERY_MS = 25;
const ROUNDS = 10;
/** Enough for one retry of refused records, one full comparison and a collection. */
const RECOVERY_MS = 120_000;
const COLD = Array.from({ length: 40 }, (_, i) => `cold/${i}`);
const BULKY = Array.from({ length: 20 }, (_, i) => `bulky/${i}`);
/** The bulky values of one host fit, but not those of two. */
const STORE_BYTES_MAX = 300_000;
const BULKY_VALUE = JSON.stringify('x'.repeat(10_000));

interface Run {
  readonly world: World;
  readonly hosts: readonly Host[];
  readonly rng: Rng;
  /** by host, from before the first delete */
  readonly backups: Map<Host, DiskImage>;
}

const FAULTS: Readonly<Record<string, (host: Host, run: Run) => void>> = {
  heal: (_host, run) => cut(run, () => false),
  partition: ({ number }, run) => cut(run, (from, to) => from <= number !== to <= number),
  oneWay: ({ number }, run) => cut(run, (from) => from === number),
  oneLung: (_host, run) => cut(run, (_from, _to, lung) => lung === 'p2p'),
  loss: (_host, run) => cut(run, () => run.rng() < 0.2),
  killOrStart: (host) => (host.isUp ? host.kill() : host.start()),
  restore: (host, { backups }) => {
    if (host.isUp) host.kill();
    host.restore(backups.get(host) ?? host.createBackup());
    host.start();
  },
  clockJump: (host, { rng }) => {
    host.clockOffsetMs = pick(rng, [-3_600_000, -5_000, 5_000]);
  },
  fill: (host, { hosts, rng }) => {
    for (const one of [host, pick(rng, hosts)]) write(one, BULKY, { value: BULKY_VALUE, ttlMs: 8_000 });
  },
};

const RECOVERED: Readonly<Record<string, (host: Host, run: Run) => boolean>> = {
  'has the same cold records': (host, { hosts }) => coldOf(host) === coldOf(hosts[0] ?? host),
  'is in mode P2P': ({ core }) => core.getModeReport().mode === 'P2P',
  'has collected its tombstones': (host) => !COLD.some((key) => isDeleted(host, key)),
  'has removed expired values': ({ core }) =>
    BULKY.every((key) => core.state.getLiveRecords(key).every(({ value }) => value === null)),
  'counts every member': ({ core }, { hosts }) => core.getMembersReport().counted === hosts.length,
  'refuses nothing': ({ core }) => !core.getSpaceUsage().lacksSpace && core.getClockReport().isSane,
};

it.each(SEEDS)(
  'recovers from random faults while writes go on (seed %i)',
  (seed) => {
    const run = underLoad(seed, 3 + (seed % 5));
    disturb(run);
    run.world.pollUntil(() => unmet(run).length === 0, run.world.now + RECOVERY_MS, 1_000);
    expect(unmet(run)).toEqual([]);
    expect(acksOfAll(run)).toBe(run.hosts.length);
  },
  120_000,
);

/** The last host is a newcomer, and has not started yet. */
function underLoad(seed: number, nodes: number): Run {
  const rng = createSeededRng(seed);
  const latencyMs = 20 + pickIntegerBelow(rng, 70);
  const world = distantWorld(seed, latencyMs);
  const hosts = createHosts(world, {
    seed,
    hosts: Array.from({ length: nodes }, () => ({ flushMs: 1, driftPpm: 0, offsetMs: 0 })),
    topology: createTopology(seed, nodes, null),
    wire: false,
    core: { ...CORE_DEFAULTS, maxStoreBytes: STORE_BYTES_MAX },
    plantedBugs: {},
    observer: null,
    keepsEvents: false,
  });
  const founders = hosts.slice(0, -1);
  for (const host of founders) host.start();
  world.runTo(5_000);
  const writer = pick(rng, founders);
  write(writer, COLD, { value: '0' });
  world.runTo(10_000);
  const backups = new Map(hosts.map((host) => [host, host.createBackup()]));
  // These tombstones are collected before the faults begin, so a restore brings back values that no vector shows.
  write(writer, COLD.slice(COLD.length / 2), { value: null });
  world.runTo(30_000);
  const overwrite = (): void => {
    write(pick(rng, hosts), [`hot/${pickIntegerBelow(rng, 8)}`], { value: '1' });
    world.scheduleAfter(WRITE_EVERY_MS, overwrite);
  };
  overwrite();
  return { world, hosts, rng, backups };
}

/** Mixes faults with writes of cold keys, then ends all faults. */
function disturb(run: Run): void {
  const { world, hosts, rng } = run;
  for (let round = 0; round < ROUNDS; round += 1) {
    pick(rng, Object.values(FAULTS))(pick(rng, hosts), run);
    const key = pick(rng, COLD);
    for (const host of hosts.filter(() => rng() < 0.5))
      write(host, [key], pick(rng, [{ value: '1' }, { value: null }, { value: '2', ttlMs: 3_000 }]));
    world.runTo(world.now + 4_000 * rng());
  }
  cut(run, () => false);
  for (const host of hosts) {
    host.clockOffsetMs = 0;
    if (!host.isUp) host.start();
  }
}

function unmet(run: Run): readonly string[] {
  return Object.entries(RECOVERED).flatMap(([claim, holds]) =>
    run.hosts.filter((host) => !holds(host, run)).map(({ number }) => `host ${number} ${claim}`),
  );
}

/** @returns how many members acknowledge a write with `w=all`; 0 if it fails */
function acksOfAll({ world, hosts, rng }: Run): number {
  let acks = 0;
  const demand = { need: 'all', timeoutMs: 2_000 } as const;
  pick(rng, hosts).write(
    [{ key: 'all', value: '1' }],
    (one) => {
      acks = one.ok ? (one.acks ?? 0) : 0;
    },
    demand,
  );
  world.runUntil(() => acks > 0, world.now + demand.timeoutMs);
  return acks;
}

function coldOf({ core }: Host): string {
  const ids = COLD.flatMap((key) => core.state.getLiveRecords(key).map(({ id }) => id));
  return ids.toSorted().join();
}

/** A tombstone that conflicts with a value stays, so it does not count. */
function isDeleted({ core }: Host, key: string): boolean {
  const live = core.state.getLiveRecords(key);
  return live.length > 0 && live.every(({ value }) => value === null);
}

function cut({ world }: Run, isDropped: (...packet: Parameters<DeliveryRule>) => boolean): void {
  world.decideDelivery = (...packet) => (isDropped(...packet) ? 'drop' : 'pass');
}

function write(host: Host, keys: readonly string[], entry: Omit<WriteEntry, 'key'>): void {
  const entries = keys.map((key) => ({ key, ...entry }));
  host.write(entries, () => {});
}
