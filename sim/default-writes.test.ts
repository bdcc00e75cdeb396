/** A write without `w=` waits for a majority of all members, and says so if it gets none. */
import { CORE_DEFAULTS } from '../node/protocol/defaults.ts';
import type { AckRequirement, WriteOutcome } from '../node/protocol/inputs-effects.ts';
import { createHosts, haveEqualRoots } from './cluster.ts';
import type { Host } from './host.ts';
import { createTopology } from './topology.ts';
import { World, WORLD_DEFAULTS } from './world.ts';

const DEFAULT_WAIT: AckRequirement = { need: 'majority', timeoutMs: 5_000, acceptsFewer: true };
const SETTLE_MS = 5_000;
const HOUR_MS = 3_600_000;
/** The failure detector's limit, with a heartbeat and a tick to spare. */
const DETECTION_MS = CORE_DEFAULTS.detector.suspicionMs + 350;

class Cluster {
  readonly world = new World({ ...WORLD_DEFAULTS, seed: 7 });
  readonly hosts: readonly Host[];
  #writeCount = 0;

  constructor(size: number, policy: { readonly graceMs?: number; readonly fullMeshMax?: number } = {}) {
    this.hosts = createHosts(this.world, {
      seed: 7,
      hosts: Array.from({ length: size }, () => ({ flushMs: 1, driftPpm: 0, offsetMs: 0 })),
      topology: createTopology(7, size, null),
      wire: false,
      core: { ...CORE_DEFAULTS, policy: { ...CORE_DEFAULTS.policy, admission: 'key', ...policy } },
      plantedBugs: {},
      observer: null,
      keepsEvents: false,
    });
    for (const host of this.hosts) host.start();
    this.pass(SETTLE_MS);
  }

  getHost(index: number): Host {
    const host = this.hosts[index];
    if (host === undefined) throw new Error(`there is no host ${index}`);
    return host;
  }

  pass(durationMs: number): void {
    this.world.runTo(this.world.now + durationMs);
  }

  /** Silently cuts the first `size` hosts off from the others. */
  split(size: number): void {
    this.world.decideDelivery = (from, to) => (from < size === to < size ? 'pass' : 'drop');
  }

  write(
    index: number,
    wait = DEFAULT_WAIT,
  ): { readonly outcome: WriteOutcome | null; readonly tookMs: number } {
    const startedAt = this.world.now;
    const result: { outcome: WriteOutcome | null; tookMs: number } = { outcome: null, tookMs: Infinity };
    this.#writeCount += 1;

    const onOutcome = (outcome: WriteOutcome): void => {
      Object.assign(result, { outcome, tookMs: this.world.now - startedAt });
    };
    this.getHost(index).write([{ key: `key ${this.#writeCount}`, value: '1' }], onOutcome, wait);
    this.world.runUntil(() => result.outcome !== null, startedAt + 2 * wait.timeoutMs);
    return result;
  }
}

it('is confirmed by a majority, and then counts as safe', () => {
  const cluster = new Cluster(5);

  const { outcome } = cluster.write(0);

  expect(outcome).toEqual({ ok: true, written: [expect.anything()], acks: 3 });
  expect(cluster.getHost(0).core.unconfirmedWrites.count).toBe(0);
});

it('is confirmed throughout a silent cut of P2P', () => {
  const cluster = new Cluster(5);
  cluster.world.decideDelivery = (_from, _to, lung) => (lung === 'p2p' ? 'drop' : 'pass');

  for (let count = 0; count < 60; count += 1) {
    expect(cluster.write(0).outcome).not.toHaveProperty('shortfall');
    cluster.pass(50);
  }
});

it('ends with the failure detector when a partition begins, and at once afterwards', () => {
  const cluster = new Cluster(5);
  cluster.split(2);

  const first = cluster.write(0);
  const second = cluster.write(0);

  const shortfall = { need: 3, reason: 'members' };
  expect(first.outcome).toMatchObject({ ok: true, acks: 2, shortfall });
  expect(first.tookMs).toBeLessThan(DETECTION_MS);
  expect(second.outcome).toMatchObject({ ok: true, acks: 1, shortfall });
  expect(second.tookMs).toBeLessThan(10);
});

it('is confirmed on only one side of a partition, however long that lasts', () => {
  const cluster = new Cluster(5, { graceMs: 10_000 });
  cluster.split(2);
  cluster.pass(HOUR_MS / 10);

  expect(cluster.write(0).outcome).toHaveProperty('shortfall');
  expect(cluster.write(0, { need: 'majority', timeoutMs: 1_000 }).outcome).toMatchObject({
    reason: 'members',
  });
  expect(cluster.write(4).outcome).toEqual({ ok: true, written: [expect.anything()], acks: 3 });
});

it('counts as unconfirmed until a majority has it, also across a restart', () => {
  const cluster = new Cluster(5);
  const host = cluster.getHost(0);
  cluster.write(0);
  cluster.split(2);
  for (let count = 0; count < 7; count += 1) cluster.write(0);
  cluster.pass(SETTLE_MS);
  expect(host.core.unconfirmedWrites.count).toBe(7);

  const { confirmedSequence } = host.core.unconfirmedWrites;
  host.kill();
  host.start(null, { confirmedSequence });
  cluster.pass(SETTLE_MS);
  expect(host.core.unconfirmedWrites.count).toBe(7);

  cluster.world.decideDelivery = () => 'pass';
  cluster.pass(SETTLE_MS);
  expect(host.core.unconfirmedWrites.count).toBe(0);
  expect(haveEqualRoots(cluster.hosts)).toBe(true);
});

it('counts as unconfirmed in the minority of a large cluster, although its neighbours have it', () => {
  const cluster = new Cluster(14, { fullMeshMax: 8 });
  const host = cluster.getHost(0);
  cluster.split(6);
  for (let count = 0; count < 3; count += 1) cluster.write(0);
  cluster.pass(12 * SETTLE_MS);
  cluster.write(0);
  cluster.pass(SETTLE_MS);
  expect(host.core.unconfirmedWrites.count).toBe(4);

  cluster.world.decideDelivery = () => 'pass';
  cluster.pass(12 * SETTLE_MS);
  expect(host.core.unconfirmedWrites.count).toBe(0);
});

it('is not confirmed by a node that is catching up', () => {
  const cluster = new Cluster(3);
  const host = cluster.getHost(0);
  host.kill();
  host.start();

  expect(cluster.write(0).outcome).toMatchObject({ ok: true, acks: 1, shortfall: { need: 2 } });
});

it('does not wait for a member that refuses it', () => {
  const cluster = new Cluster(3);
  cluster.getHost(2).kill();
  const damaged = cluster.getHost(1);
  damaged.restartWithoutStore();
  cluster.pass(SETTLE_MS);
  expect(damaged.core.countsForQuorum).toBe(false);

  for (let count = 0; count < 20; count += 1) {
    const { outcome, tookMs } = cluster.write(0);
    expect(outcome).toMatchObject({ ok: true, acks: 1, shortfall: { need: 2, reason: 'members' } });
    expect(tookMs).toBeLessThan(500);
  }
  expect(cluster.write(1).outcome).toMatchObject({ ok: true, shortfall: { reason: 'catching-up' } });
});

it('is confirmed again once the operator has forgotten the members that are gone', () => {
  const cluster = new Cluster(5);
  const host = cluster.getHost(0);
  for (const other of cluster.hosts.slice(1)) other.kill();
  cluster.pass(SETTLE_MS);
  expect(cluster.write(0).outcome).toHaveProperty('shortfall');

  host.submitMemberVerdict({ action: 'forget', nodeIds: host.core.getMembersReport().unreachable });
  cluster.pass(SETTLE_MS);

  expect(cluster.write(0).outcome).toEqual({ ok: true, written: [expect.anything()], acks: 1 });
  expect(host.core.unconfirmedWrites.count).toBe(0);
});
