/** A liar signs records with contexts that no honest author writes. The others must agree, and keep their writes. */
import { hash } from 'node:crypto';
import { toNodeId } from '../../node/protocol/ids.ts';
import { computeExpiryTimestamp } from '../../node/protocol/state/expiry.ts';
import { ALL_AUTHORS } from '../../node/protocol/state/context.ts';
import type { Dot, VerifiedRecord } from '../../node/protocol/state/record.ts';
import { testIdentity, testRecord } from '../../test/support/records.ts';
import { haveEqualRoots, startHosts } from '../cluster.ts';
import type { Host } from '../host.ts';
import { createHostFalsifier } from '../malicious-member-trial.ts';
import { createSeededRng } from '../rng.ts';
import { World, WORLD_DEFAULTS } from '../world.ts';

const eve = testIdentity(91);
const mallory = testIdentity(92);
const oscar = testIdentity(93);
const trudy = testIdentity(94);

it.each([[[eve, mallory]], [[eve, mallory, oscar, trudy]]])(
  'members agree although records claim to replace each other in a circle (%#)',
  (authors) => {
    const circle = authors.map((author, n) =>
      testRecord({ author, value: `${n}`, context: firstOf(authors[n + 1] ?? eve), stamp: at(1_000) }),
    );
    // These use the same dots, so that each member seems to have had the whole circle.
    const decoys = authors.flatMap((author) => [
      testRecord({ author, key: 'decoy' }),
      testRecord({ author, key: 'decoy', sequence: 2, context: firstOf(author), stamp: at(2_000) }),
    ]);
    const sides = [0, 1].map((side) => [...decoys, ...circle.filter((_, n) => n % 2 === side)]);

    expect(agreeAfter(sides)).toBe(true);
  },
);

it('members agree although a record beyond the limit of its dot replaces those within it', () => {
  const context = [{ author: ALL_AUTHORS, sequence: 1_000 }];
  const replacing = testRecord({ author: eve, context, stamp: at(2_000) });
  const twins = Array.from({ length: 200 }, (_, n) => testRecord({ author: eve, value: `${n}` }));
  const lesser = twins.filter(({ id }) => id < replacing.id).slice(0, 8);

  expect(lesser).toHaveLength(8);
  expect(agreeAfter([lesser, [replacing]])).toBe(true);
});

it('members agree although a record replaces a collected tombstone, and not the value that it deleted', () => {
  const value = testRecord({ author: eve });
  const tombstone = testRecord({ author: mallory, value: null, context: [value.dot], stamp: at(2_000) });
  const unclosed = testRecord({ author: oscar, context: [tombstone.dot], stamp: at(3_000) });

  expect(agreeAfter([[], [value, unclosed]], tombstone)).toBe(true);
});

it('members agree although a collected tombstone returns to a dot that is full', () => {
  const value = testRecord({ author: mallory });
  const tombstone = testRecord({ author: eve, value: null, context: [value.dot], stamp: at(2_000) });
  const sibling = testRecord({ author: oscar });
  const twins = Array.from({ length: 200 }, (_, n) => testRecord({ author: eve, key: `${n}` }));
  const greater = twins.filter(({ id }) => id > tombstone.id).slice(0, 8);

  expect(greater).toHaveLength(8);
  expect(agreeAfter([[...greater, sibling, value], []], tombstone)).toBe(true);
});

it('the roots come to rest although the tombstone of an expiry names a newer value', () => {
  const world = new World({ ...WORLD_DEFAULTS, seed: 405 });
  const hosts = startHosts(world, 405, 3);
  const value = testRecord({ author: eve, stamp: at(5_000) });
  const stamp = computeExpiryTimestamp(at(1_000));
  const expiry = testRecord({ author: mallory, value: null, context: [value.dot], stamp });
  world.runTo(3_000);
  hosts[1]?.step({ type: 'gossip', peer: eve.id, records: [value, expiry] });
  world.runTo(60_000);

  const roots = new Set<string>();
  while (world.now < 120_000) {
    world.runTo(world.now + 50);
    for (const { core } of hosts) roots.add(core.state.getRoot());
  }

  expect(roots.size).toBe(1);
  for (const { core } of hosts) expect(core.state.get(value.key)?.winner.id).toBe(value.id);
});

it('no member drops a write on a liar’s word, although the write’s context includes its own time', () => {
  const world = new World({ ...WORLD_DEFAULTS, seed: 42 });
  const hosts = startHosts(world, 42, 3);
  const [liar, writer, other] = hosts as readonly [Host, Host, Host];
  world.runTo(3_000);
  // A full context makes the next write replace by time. A stamp that is ahead gives that write the same time.
  const context = Array.from({ length: 256 }, (_, n) => toNodeId(hash('sha256', `${n}`, 'buffer')))
    .toSorted()
    .map((author) => ({ author, sequence: 1 }));
  const bait = testRecord({ author: eve, context, stamp: at(writer.getWallClockMs() + 10_000) });
  writer.step({ type: 'gossip', peer: liar.id, records: [bait] });
  writer.write([{ key: bait.key, value: '"honest"' }], () => undefined);
  world.runTo(5_000);
  const values = () => [writer, other].map(({ core }) => core.state.get(bait.key)?.winner.value);
  expect(values()).toEqual(['"honest"', '"honest"']);

  liar.falsifier = createHostFalsifier(liar, hosts, 'covers', createSeededRng(42));

  while (world.now < 60_000) {
    world.runTo(world.now + 50);
    expect(values()).toEqual(['"honest"', '"honest"']);
  }
});

/**
 * @param sides the records that each of two members gets
 * @param collected a tombstone that both members collect; the second loses it in a restore
 */
function agreeAfter(sides: readonly (readonly VerifiedRecord[])[], collected?: VerifiedRecord): boolean {
  const world = new World({ ...WORLD_DEFAULTS, seed: 42 });
  const honest = startHosts(world, 42, 2);
  const [first, second] = honest as readonly [Host, Host];
  world.runTo(3_000);
  const backup = second.createBackup();
  if (collected !== undefined) first.step({ type: 'gossip', peer: eve.id, records: [collected] });
  world.runTo(120_000);
  expect(first.core.state.getLiveRecords('key')).toEqual([]);
  second.kill();
  second.restore(backup);
  second.start();
  world.runTo(123_000);
  for (const [side, records] of sides.entries())
    honest[side]?.step({ type: 'gossip', peer: eve.id, records });
  expect(haveEqualRoots(honest)).toBe(false);
  world.runTo(240_000);
  return haveEqualRoots(honest);
}

function firstOf({ id }: typeof eve): readonly Dot[] {
  return [{ author: id, sequence: 1 }];
}

function at(wallMs: number) {
  return { wallMs, counter: 0 };
}
