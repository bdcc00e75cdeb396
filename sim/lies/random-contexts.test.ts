/**
 * Liars send records of one key with random stamps and contexts, while members write, are cut off and are restored.
 * Afterwards the roots must come to rest, and an honest write must win everywhere.
 */
import { computeExpiryTimestamp } from '../../node/protocol/state/expiry.ts';
import { ALL_AUTHORS } from '../../node/protocol/state/context.ts';
import type { VerifiedRecord } from '../../node/protocol/state/record.ts';
import { testIdentity, testRecord } from '../../test/support/records.ts';
import { volume } from '../../chaos/test/support/volume.ts';
import { haveEqualRoots, startHosts } from '../cluster.ts';
import type { Host } from '../host.ts';
import { pickIntegerBelow, pick, createSeededRng, type Rng } from '../rng.ts';
import { World, WORLD_DEFAULTS } from '../world.ts';

const KEY = 'key';
const LIARS = [91, 92, 93, 94].map(testIdentity);
const STEPS = 16;
/** Virtual ms: several rounds of tombstone collection. */
const REST_MS = 45_000;
const BUDGET_MS = 300_000;

it('members come to rest, and the key stays writable', () => {
  const seeds = Array.from({ length: volume(10, 300) }, (_, n) => n + 1);

  expect(seeds.filter((seed) => !isWithstood(seed))).toEqual([]);
}, 300_000);

function isWithstood(seed: number): boolean {
  const rng = createSeededRng(seed);
  const world = new World({ ...WORLD_DEFAULTS, seed });
  const hosts = startHosts(world, seed, 3);
  world.runTo(3_000);
  disturb(world, hosts, rng);
  world.decideDelivery = () => 'pass';
  if (!comesToRest(world, hosts)) return false;
  const value = pick(rng, ['"last"', null]);
  pick(rng, hosts).write([{ key: KEY, value }], () => undefined);
  return (
    comesToRest(world, hosts) &&
    hosts.every(({ core }) => (core.state.get(KEY)?.winner.value ?? null) === value)
  );
}

function disturb(world: World, hosts: readonly Host[], rng: Rng): void {
  const members = hosts.map((host) => ({ host, backup: host.createBackup() }));
  const records = Array.from({ length: 5 }, () => drawRecord(rng, pick(rng, hosts).getWallClockMs()));
  for (let step = 0; step < STEPS; step += 1) {
    const { host, backup } = pick(rng, members);
    const action = rng() < 0.75 ? 'lie' : pick(rng, ['write', 'cut', 'restore'] as const);
    if (action === 'lie')
      host.step({ type: 'gossip', peer: pick(rng, LIARS).id, records: [pick(rng, records)] });
    else if (action === 'write') host.write([{ key: KEY, value: pick(rng, ['0', null]) }], () => undefined);
    else if (action === 'cut')
      world.decideDelivery = (from, to) => ([from, to].includes(host.number) ? 'drop' : 'pass');
    else {
      host.kill();
      host.restore(backup);
      host.start();
    }
    world.runTo(world.now + pick(rng, [5, 5, 100, 2_000, 30_000]));
  }
}

/** Two of them may have the same dot. */
function drawRecord(rng: Rng, nowMs: number): VerifiedRecord {
  const drawTime = (): number => nowMs + pick(rng, [-2_000, -1_000, 1_000, 20_000]);
  const author = pick(rng, LIARS);
  const context = [ALL_AUTHORS, ...LIARS.map(({ id }) => id)]
    .filter((id) => id !== author.id && pickIntegerBelow(rng, 3) === 0)
    .toSorted()
    .map((id) => ({ author: id, sequence: id === ALL_AUTHORS ? drawTime() : 1 }));
  const kind = pick(rng, ['value', 'value', 'delete', 'expiry'] as const);
  const stamp = { wallMs: drawTime(), counter: 0 };
  return testRecord({
    author,
    key: KEY,
    context,
    value: kind === 'value' ? '1' : null,
    stamp: kind === 'expiry' ? computeExpiryTimestamp(stamp) : stamp,
  });
}

/** Whether all members keep one and the same root for `REST_MS`. */
function comesToRest(world: World, hosts: readonly Host[]): boolean {
  const rootNow = (): string | undefined => hosts[0]?.core.state.getRoot();
  let rest = { root: rootNow(), since: world.now };
  for (const until = world.now + BUDGET_MS; world.now < until;) {
    world.runTo(world.now + 100);
    if (rootNow() !== rest.root || !haveEqualRoots(hosts)) rest = { root: rootNow(), since: world.now };
    if (world.now - rest.since >= REST_MS) return true;
  }
  return false;
}
