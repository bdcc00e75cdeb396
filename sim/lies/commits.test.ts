import type { WriteOutcome } from '../../node/protocol/inputs-effects.ts';
import { CORE_DEFAULTS } from '../../node/protocol/defaults.ts';
import { hashCommitStatement } from '../../node/protocol/state/log/commit.ts';
import { readRecordSeal, getSignedStatement, type SignedRecord } from '../../node/protocol/state/record.ts';
import { haveEqualRoots, createHosts } from '../cluster.ts';
import type { Host } from '../host.ts';
import { createHostFalsifier } from '../malicious-member-trial.ts';
import { createSeededRng } from '../rng.ts';
import { createTopology } from '../topology.ts';
import { World, WORLD_DEFAULTS } from '../world.ts';
import type { LieName } from './table.ts';

const SEED = 42;
/** Virtual ms: enough for several sessions with each member. */
const SETTLE_MS = 5_000;

it.each([
  ['forges-path', 'path'],
  ['miscounts', 'count'],
] as const)('%s: honest members take the genuine record of a commit, and not the forged one', (lie, how) => {
  const { honest, spread } = clusterWith(lie);

  const keys = spread().map(({ key }) => key);

  expect(keys).toContain(`liar/${how}/forged/0`);
  expect(holders(honest, `liar/${how}/genuine/0`)).toBe(3);
  expect(holders(honest, `liar/${how}/forged/0`)).toBe(0);
  expect(haveEqualRoots(honest)).toBe(true);
});

it('reorders: honest members keep all commits of a backward, forked chain, and the newest write wins', () => {
  const { honest, spread } = clusterWith('reorders');

  spread();

  for (const host of honest) {
    const newest = hashOf(recordOf(host, 'liar/chain/2'));
    expect(previousOf(recordOf(host, 'liar/chain/1'))).toBe(newest);
    expect(previousOf(recordOf(host, 'liar/chain/0'))).toBe(newest);
    expect(host.core.state.getLiveRecords('liar/chain').map(({ value }) => value)).toEqual(['2']);
  }
  expect(haveEqualRoots(honest)).toBe(true);
});

it('withholds: a commit that one member was shown reaches all, although the one before it never comes', () => {
  const { world, liar, honest, spread } = clusterWith('withholds');
  world.decideDelivery = (from, to) => (from === liar.number || to === liar.number ? 'pass' : 'drop');
  // Over P2P, the liar's lung would forward the gossip of the others.
  for (const host of honest) host.forceMode('HTTP');
  world.runTo(world.now + SETTLE_MS);
  expect(holders(honest, 'liar/confided')).toBe(1);

  world.decideDelivery = () => 'pass';
  for (const host of honest) host.forceMode(null);
  spread();

  for (const host of honest) {
    const confided = recordOf(host, 'liar/confided');
    expect(previousOf(recordOf(host, 'liar/public'))).toBe(hashOf(confided));
    expect(previousOf(confided)).not.toMatch(/^0+$/);
    expect(host.core.state.vector.has({ ...confided.dot, sequence: confided.dot.sequence - 1 })).toBe(false);
  }
  expect(holders(honest, 'liar/withheld')).toBe(0);
  expect(haveEqualRoots(honest)).toBe(true);
});

it('omits: a member gets the commits that the liar claimed and left out, once it reaches the others', () => {
  const { world, liar, honest } = clusterWith('omits');
  const [author, , away] = honest;
  const keys = ['a', 'b', 'c', 'd'];
  const keysOn = (host: Host): readonly string[] => keys.filter((key) => holders([host], key) === 1);
  away.kill();
  for (const key of keys) written(world, author, key, 3);
  world.decideDelivery = (from, to) => (from === liar.number || to === liar.number ? 'pass' : 'drop');
  away.start();
  world.runTo(world.now + SETTLE_MS);
  expect(keysOn(liar)).toEqual(keys);
  expect(keysOn(away)).toHaveLength(2);

  world.decideDelivery = () => 'pass';
  world.runTo(world.now + SETTLE_MS);

  expect(keysOn(away)).toEqual(keys);
  expect(haveEqualRoots(honest)).toBe(true);
});

it('replays: an acknowledgement counts for the write that it was signed for, and for no later one', () => {
  const { world, liar, honest } = clusterWith('replays');
  const [writer] = honest;

  expect(written(world, writer, 'first', 4)).toMatchObject({ ok: true, acks: 4 });
  expect(written(world, writer, 'second', 4)).toMatchObject({ ok: false, reason: 'acks', acks: 3 });

  const refused = writer.events.find(({ event }) => event.type === 'refused');
  expect(refused?.event).toMatchObject({ peer: liar.id, reason: 'bad_acknowledgement' });
  expect(holders(honest, 'second')).toBe(3);
});

/** Three honest members and one that has just begun to lie. All messages are encoded, and all records verified. */
function clusterWith(lie: LieName) {
  const world = new World({ ...WORLD_DEFAULTS, seed: SEED });
  const hosts = createHosts(world, {
    seed: SEED,
    hosts: Array.from({ length: 4 }, () => ({ flushMs: 1, driftPpm: 0, offsetMs: 0 })),
    topology: createTopology(SEED, 4, null),
    wire: true,
    core: CORE_DEFAULTS,
    plantedBugs: {},
    observer: null,
    keepsEvents: true,
  });
  for (const host of hosts) host.start();
  world.runTo(3_000);
  const [liar, ...honest] = hosts as readonly [Host, Host, Host, Host];
  const lies = createHostFalsifier(liar, hosts, lie, createSeededRng(SEED));
  liar.falsifier = lies;
  /** Gossips the liar's records, message by message. */
  const spread = (): readonly SignedRecord[] => {
    const sent: SignedRecord[] = [];
    world.runTo(world.now + SETTLE_MS);
    for (let records = lies.forgeRecords([]); records.length > 0; records = lies.forgeRecords([])) {
      liar.p2p.publish(records, null);
      sent.push(...records);
      world.runTo(world.now + 100);
    }
    world.runTo(world.now + SETTLE_MS);
    return sent;
  };
  return { world, liar, honest, spread };
}

function written(world: World, writer: Host, key: string, need: number): WriteOutcome | null {
  let outcome: WriteOutcome | null = null;
  writer.write(
    [{ key, value: '1' }],
    (one) => {
      outcome = one;
    },
    { need, timeoutMs: 1_000 },
  );
  world.runTo(world.now + 2_000);
  return outcome;
}

function holders(hosts: readonly Host[], key: string): number {
  return hosts.filter(({ core }) => core.state.get(key) !== null).length;
}

function recordOf({ core, number }: Host, key: string): SignedRecord {
  const [record] = core.state.getLiveRecords(key);
  if (record === undefined) throw new RangeError(`host ${number} lacks ${key}`);
  return record;
}

function hashOf(record: SignedRecord): string {
  return Buffer.from(hashCommitStatement(getSignedStatement(record).message)).toString('hex');
}

function previousOf(record: SignedRecord): string {
  return Buffer.from(readRecordSeal(record).previousHash).toString('hex');
}
