/**
 * What a heal costs: a few nodes of a cluster are cut off while clients write on both sides, and come back. Counts what
 * each node receives against what it lacked, in virtual time.
 */
import type { Input } from '../node/protocol/inputs-effects.ts';
import { CORE_DEFAULTS } from '../node/protocol/defaults.ts';
import type { LatticeEvent } from '../node/protocol/events.ts';
import type { VerifiedRecord } from '../node/protocol/state/record.ts';
import { recordsOf } from '../node/protocol/sync/messages.ts';
import { makeHosts } from './cluster.ts';
import type { Host, HostWatch } from './host.ts';
import { topologyOf } from './topology.ts';
import { World, WORLD_DEFAULTS } from './world.ts';

export interface HealTrial {
  readonly seed: number;
  readonly nodes: number;
  /** nodes that were cut off, together */
  readonly returning: number;
  /** records written on the other side during the cut; each node writes as many */
  readonly missed: number;
  /** writes per second that go on after the heal, one node after the other */
  readonly writesPerSecond: number;
  /** P2P stays cut */
  readonly isHttpOnly: boolean;
  /** the first member that the first returning node asks stops at that moment, for good */
  readonly freezesDonor: boolean;
  /** of each value that is written during the cut, as JSON; default 100 */
  readonly valueBytes?: number;
  /** the speed at which a node receives anti-entropy; default: no limit */
  readonly lineBytesPerMs?: number | null;
}

export interface HealFindings {
  /** records that the worst returning node received for each that it lacked */
  readonly received: number;
  /** ms from the heal until every node has all that was written before it; null: not within the time limit */
  readonly tookMs: number | null;
}

const WARM_UP_MS = 4_000;
const CUT_MS = 10_000;
const LIMIT_MS = 30_000;
/** Traffic is counted for this long after all nodes have caught up. */
const AFTERMATH_MS = 3_000;
const POLL_MS = 5;
/** Records in one write. */
const PER_WRITE = 20;
const VALUE_BYTES = 100;
/** Keys written after the heal. */
const FRESH = 'fresh/';

export function measureHeal(trial: HealTrial): HealFindings {
  const { seed, nodes, returning, missed, writesPerSecond, isHttpOnly, freezesDonor } = trial;
  const { valueBytes = VALUE_BYTES, lineBytesPerMs = null } = trial;
  const world = new World({ ...WORLD_DEFAULTS, seed });
  const counter = new Counter(nodes);
  const hosts = makeHosts(world, {
    seed,
    hosts: Array.from({ length: nodes }, () => ({ flushMs: 1, driftPpm: 0, offsetMs: 0 })),
    topology: topologyOf(seed, nodes, null),
    wire: false,
    core: CORE_DEFAULTS,
    sabotage: {},
    watch: counter,
    keepsEvents: false,
  });
  for (const host of hosts) {
    host.exchanges.lineBytesPerMs = lineBytesPerMs;
    host.start();
  }
  world.runTo(WARM_UP_MS);

  world.rule = (from, to) => (from < returning === to < returning ? 'pass' : 'drop');
  const each = Math.round(missed / (nodes - returning) / PER_WRITE);
  for (const host of hosts)
    for (let i = 0; i < each; i += 1)
      world.after((i * CUT_MS) / 2 / each, () => write(host, `${host.number}/${i}`, PER_WRITE, valueBytes));
  world.runTo(world.now + CUT_MS);

  const healedAt = world.now;
  const total = each * nodes * PER_WRITE;
  counter.begin(hosts);
  let frozen: Host | undefined;
  if (freezesDonor)
    counter.onAsked = (peer) => {
      frozen ??= hosts.find(({ id }) => id === peer);
      frozen?.freeze();
    };
  world.rule = (_from, _to, lung) => (isHttpOnly && lung === 'p2p' ? 'drop' : 'pass');
  let isOver = false;
  let fresh = 0;
  const writeOn = (): void => {
    const host = hosts[fresh % nodes];
    if (isOver || host === undefined) return;
    write(host, `${FRESH}${fresh}`, 1, VALUE_BYTES);
    fresh += 1;
    world.after(1_000 / writesPerSecond, writeOn);
  };
  if (writesPerSecond > 0) writeOn();
  const hasAll = (): boolean => hosts.every((host) => host === frozen || counter.oldOf(host) >= total);
  const isHealed = world.pollUntil(hasAll, healedAt + LIMIT_MS, POLL_MS);
  const tookMs = isHealed ? world.now - healedAt : null;
  world.runTo(world.now + AFTERMATH_MS);
  isOver = true;
  const { lacked, received } = counter;
  const ratios = received.map((count, number) => count / (lacked[number] ?? 0));
  return { received: Math.max(...ratios.slice(0, returning)), tookMs };
}

function write(host: Host, key: string, count: number, valueBytes: number): void {
  const value = JSON.stringify('v'.repeat(valueBytes - 2));
  const entries = Array.from({ length: count }, (_, i) => ({ key: `${key}/${i}`, value }));
  host.write(entries, () => {});
}

/** Counts, by host, the records that it receives, including those that it already has. */
export class Counter implements HostWatch {
  readonly received: number[];
  /** by host: records that were new to it */
  readonly lacked: number[];
  /** called when the first host starts a session with this member */
  onAsked: (peer: string) => void = () => {};
  /** records that were written before the heal */
  readonly #old: number[];
  #isOn = false;

  constructor(nodes: number) {
    this.received = Array.from({ length: nodes }, () => 0);
    this.lacked = [...this.received];
    this.#old = [...this.received];
  }

  begin(hosts: readonly Host[]): void {
    this.#isOn = true;
    for (const host of hosts) this.#old[host.number] = host.core.state.size();
  }

  oldOf(host: Host): number {
    return this.#old[host.number] ?? 0;
  }

  stepped({ number }: Host, input: Input): void {
    if (this.#isOn) this.received[number] = (this.received[number] ?? 0) + recordsIn(input);
  }

  durable({ number, id }: Host, put: readonly VerifiedRecord[]): void {
    if (!this.#isOn) return;
    for (const { dot, key } of put) {
      if (dot.author === id) continue;
      this.lacked[number] = (this.lacked[number] ?? 0) + 1;
      if (!key.startsWith(FRESH)) this.#old[number] = (this.#old[number] ?? 0) + 1;
    }
  }

  emitted({ number }: Host, event: LatticeEvent): void {
    if (this.#isOn && number === 0 && event.type === 'divergence') this.onAsked(event.peer);
  }
}

function recordsIn(input: Input): number {
  if (input.type === 'gossip' || input.type === 'response-arriving') return input.records.length;
  return input.type === 'request-received' || input.type === 'response-received'
    ? recordsOf(input.message).length
    : 0;
}
