/** A member catches up while clients go on writing, and receives few records twice. */
import type { AckRequirement } from '../node/protocol/inputs-effects.ts';
import { CORE_DEFAULTS } from '../node/protocol/defaults.ts';
import { distantWorld } from '../test/support/distant-world.ts';
import { itInFull } from '../chaos/test/support/volume.ts';
import { createHosts } from './cluster.ts';
import { ReceivedRecordCounter } from './heal-measurement.ts';
import { createTopology } from './topology.ts';

const NODES = 6;
const WRITE_EVERY_MS = 25;
const VALUE = JSON.stringify('v'.repeat(25_000));

itInFull.each(['p2p', 'http'] as const)(
  'a returning member gets its backlog from one donor, over %s',
  (lung) => {
    const { world, late, writer, writeFor, copies } = cluster(lung);
    writeFor(1_000, 1);
    const { decideDelivery } = world;
    world.decideDelivery = (from, to, used) =>
      from === late.number || to === late.number ? 'drop' : decideDelivery(from, to, used);
    writeFor(6_000, 10);
    const missed = writer.core.state.countKeys();
    late.exchanges.bandwidthBytesPerMs = 20_000;
    world.decideDelivery = decideDelivery;
    writeFor(7_000, 1);
    expect(late.core.state.countKeys()).toBeGreaterThan(missed + 200);
    expect(copies()).toBeLessThan(1.1);
  },
  60_000,
);

it('a member that cannot ask gets its backlog, although newer records keep arriving', () => {
  const { world, late, writeFor } = cluster('http');
  const { decideDelivery } = world;
  world.isFirewalled = (host) => host !== late.number;
  world.decideDelivery = () => 'drop';
  writeFor(4_000, 3);
  world.decideDelivery = decideDelivery;
  let seconds = 0;
  for (; seconds < 20 && !late.core.state.hasValue('k200'); seconds += 1) writeFor(1_000, 2);
  expect(seconds).toBeLessThanOrEqual(4);
}, 60_000);

it('a member that cannot ask gets lost pushes soon, because later ones are no sign of another donor', () => {
  const { world, late, writeFor } = cluster('http', { value: '1', latencyMs: 30 });
  const { decideDelivery } = world;
  const request = world.sendRequest.bind(world);
  world.sendRequest = (from, ...rest) => (from === late.number ? undefined : request(from, ...rest));
  world.runTo(world.now + 11_000);
  writeFor(1_000, 10);
  world.decideDelivery = (from, to, used) => (to === late.number ? 'drop' : decideDelivery(from, to, used));
  writeFor(150, 30);
  world.decideDelivery = decideDelivery;
  let ms = 0;
  for (; ms < 9_000 && !late.core.state.hasValue('k400'); ms += 100) writeFor(100, 10);
  expect(ms).toBeLessThan(1_500);
});

it('a write that asks for acknowledgements over HTTP is not pushed as well', () => {
  const { writeFor, copies } = cluster('http');
  writeFor(1_000, 1, { need: 'majority', timeoutMs: 1_000 });
  expect(copies()).toBe(1);
});

function cluster(lung: 'p2p' | 'http', { value = VALUE, latencyMs = 2 } = {}) {
  const world = distantWorld(1, latencyMs);
  const counter = new ReceivedRecordCounter(NODES);
  const hosts = createHosts(world, {
    seed: 1,
    hosts: Array.from({ length: NODES }, () => ({ flushMs: 1, driftPpm: 0, offsetMs: 0 })),
    topology: createTopology(1, NODES, null),
    wire: false,
    core: CORE_DEFAULTS,
    plantedBugs: {},
    observer: counter,
    keepsEvents: false,
  });
  const [late, writer] = hosts;
  if (late === undefined || writer === undefined) throw new RangeError('two hosts are needed');
  world.decideDelivery = (_from, _to, used) => (used === 'p2p' && lung === 'http' ? 'drop' : 'pass');
  for (const host of hosts) host.start();
  world.runTo(5_000);
  counter.startCounting(hosts);
  let written = 0;
  const writeFor = (ms: number, keysPerWrite: number, acks?: AckRequirement): void => {
    for (let n = 0; n < ms / WRITE_EVERY_MS; n += 1) {
      const entries = Array.from({ length: keysPerWrite }, () => ({ key: `k${written++}`, value }));
      writer.write(entries, () => {}, acks);
      world.runTo(world.now + WRITE_EVERY_MS);
    }
  };
  return {
    world,
    late,
    writer,
    writeFor,
    copies: () => (counter.receivedCounts[late.number] ?? 0) / written,
  };
}
