/** While only HTTP works, new records arrive promptly, and each record crosses the line once (case Q09). */
import { CORE_DEFAULTS } from '../node/protocol/defaults.ts';
import type { AckRequirement } from '../node/protocol/inputs-effects.ts';
import { signRecord } from '../node/protocol/state/record.ts';
import { createHosts, haveEqualRoots } from './cluster.ts';
import type { Host } from './host.ts';
import { createTopology } from './topology.ts';
import { World, WORLD_DEFAULTS } from './world.ts';

const DEFAULT_ACKS: AckRequirement = { need: 'majority', timeoutMs: 5_000, acceptsFewer: true };
const LARGE_VALUE = JSON.stringify('x'.repeat(60_000));
/** This is 128 kbit/s. */
const THIN_LINE_BYTES_PER_MS = 16;

describe.each([
  { kind: 'default writes', acks: DEFAULT_ACKS },
  { kind: 'writes with w=1', acks: null },
])('$kind', ({ acks }) => {
  it.each([0, 10, 1_000, 4_000])('cross a thin line once if they are %i ms apart', (intervalMs) => {
    const { world, hosts, writer, reader, countSentBytes } = startCluster(2);
    reader.exchanges.bandwidthBytesPerMs = THIN_LINE_BYTES_PER_MS;
    const startedAt = world.now;

    for (let index = 0; index < 5; index += 1) {
      writer.write([{ key: `large/${index}`, value: LARGE_VALUE }], () => undefined, acks);
      world.runTo(world.now + intervalMs);
    }
    writer.write([{ key: 'small', value: '1' }], () => undefined, acks);

    expect(world.runUntil(() => haveEqualRoots(hosts), startedAt + 21_000)).toBe(true);
    world.runTo(world.now + 30_000);
    expect(countSentBytes()).toBeLessThan(5.5 * LARGE_VALUE.length);
  });

  it('cross a thin line once if a later write overtakes those that have timed out in the queue', () => {
    const { world, hosts, writer, reader, countSentBytes } = startCluster(2);
    reader.exchanges.bandwidthBytesPerMs = 0.6 * THIN_LINE_BYTES_PER_MS;

    for (let index = 0; index < 5; index += 1)
      writer.write([{ key: `large/${index}`, value: LARGE_VALUE }], () => undefined, acks);
    world.runTo(world.now + 5_500);
    writer.write([{ key: 'small', value: '1' }], () => undefined, acks);

    expect(world.runUntil(() => haveEqualRoots(hosts), world.now + 30_000)).toBe(true);
    expect(countSentBytes()).toBeLessThan(5.5 * LARGE_VALUE.length);
  });

  it('cross a line once that is a little too thin for their time limit', () => {
    const { world, hosts, writer, reader, countSentBytes } = startCluster(2);
    reader.exchanges.bandwidthBytesPerMs = THIN_LINE_BYTES_PER_MS / 2;

    writer.write([{ key: 'large', value: LARGE_VALUE }], () => undefined, acks);
    world.runTo(world.now + 5_500);
    writer.write([{ key: 'small', value: '1' }], () => undefined, acks);
    world.runTo(world.now + 30_000);

    expect(haveEqualRoots(hosts)).toBe(true);
    expect(countSentBytes()).toBeLessThan(1.5 * LARGE_VALUE.length);
  });

  it('are readable everywhere within 20 ms at 50 a second', () => {
    const { world, hosts } = startCluster(5);

    for (let index = 0; index < 100; index += 1) {
      const key = `key/${index}`;
      hosts[index % hosts.length]?.write([{ key, value: '1' }], () => undefined, acks);
      world.runTo(world.now + 20);
      expect(hosts.filter((host) => host.core.state.hasValue(key))).toHaveLength(hosts.length);
    }
  });
});

it('repairs other differences although large writes keep a thin line busy', () => {
  const { world, writer, reader } = startCluster(2);
  reader.exchanges.bandwidthBytesPerMs = THIN_LINE_BYTES_PER_MS;
  const stamp = { wallMs: Math.floor(writer.getWallClockMs()), counter: 0 };
  const fields = {
    key: 'unsent',
    value: '1',
    dot: { author: reader.id, sequence: 1_000 },
    context: [],
    stamp,
  };

  for (let index = 0; index < 30; index += 1) {
    writer.write([{ key: `large/${index}`, value: LARGE_VALUE }], () => undefined);
    if (index === 0) writer.injectRecords([signRecord(fields, (bytes) => reader.sign(bytes))]);
    world.runTo(world.now + 3_700);
  }

  expect(reader.core.state.hasValue('unsent')).toBe(true);
});

it("serves one client's default writes beyond the rate limit for requests", () => {
  const { world, writer } = startCluster(3);
  let writeCount = 0;
  const writeNext = (): void => {
    writeCount += 1;
    writer.write([{ key: `key/${writeCount}`, value: '1' }], writeNext, DEFAULT_ACKS);
  };

  writeNext();
  world.runTo(world.now + 3_000);

  expect(writeCount).toBeGreaterThan(3 * 1.5 * CORE_DEFAULTS.policy.maxPeerRequestsPerSecond);
});

interface HttpCluster {
  readonly world: World;
  readonly hosts: readonly Host[];
  readonly writer: Host;
  readonly reader: Host;
  /** Returns the size of the writer's requests and responses since the cluster has settled. */
  readonly countSentBytes: () => number;
}

function startCluster(hostCount: number): HttpCluster {
  const seed = 1;
  const http = { ...WORLD_DEFAULTS.quality.http, latencyMs: [0.2, 0.5] } as const;
  const world = new World({ ...WORLD_DEFAULTS, seed, quality: { ...WORLD_DEFAULTS.quality, http } });
  world.decideDelivery = (_from, _to, lung) => (lung === 'p2p' ? 'drop' : 'pass');
  const hosts = createHosts(world, {
    seed,
    hosts: Array.from({ length: hostCount }, () => ({ flushMs: 0.2, driftPpm: 0, offsetMs: 0 })),
    topology: createTopology(seed, hostCount, null),
    wire: true,
    core: CORE_DEFAULTS,
    plantedBugs: {},
    observer: null,
    keepsEvents: false,
    // A real upload fails after a silence of this length.
    requestTimeoutMs: 10_000,
  });
  const [writer, reader] = hosts;
  if (writer === undefined || reader === undefined) throw new RangeError('two hosts are needed');
  for (const host of hosts) host.start();
  world.runTo(15_000);

  let sentBytes = 0;
  world.traffic.onMessage = (kind, bytes, from) => {
    if (from === writer.number && kind !== 'poll') sentBytes += bytes;
  };
  return { world, hosts, writer, reader, countSentBytes: () => sentBytes };
}
