/** The parts of `npm run sim -- scale` that measure bounded views (ADR 67): their cost, churn, and a partition. */
import { haveEqualRoots } from './cluster.ts';
import type { Host } from './host.ts';
import { areUnited, CALM_AFTER_MS, msUntil, split, startLattice, writeAndWait } from './large.ts';
import { below } from './rng.ts';
import { difference, mean, totals } from './scale-measure.ts';
import { one, table, whole, type Part, type ReportProgress } from './scale-part.ts';

const SEED = 1;
const SIZES = [30, 100, 300, 1_000];
const IDLE_MS = 10_000;
const WRITES = 10;
const WRITE_GAP_MS = 200;
const LIMIT_MS = 120_000;
/** Asking all hosts whom they reach takes n² steps. */
const LOOK_MS = 500;

export interface ViewCosts {
  readonly nodes: number;
  /** the most that any node has */
  readonly links: number;
  readonly contacts: number;
  /** per node and second */
  readonly beats: number;
  readonly polls: number;
  /** per write: means of the hops to the last node, and of the messages per node */
  readonly hops: number;
  readonly copies: number;
  /** of one write with w=majority; `toWriter`: messages with acknowledgements that its node got */
  readonly majority: {
    readonly acks: number;
    readonly ms: number;
    readonly toWriter: number;
    readonly asks: number;
  };
  /** ms from a kill until all nodes consider that member down; null: they never did */
  readonly deathMs: number | null;
  readonly isEverywhere: boolean;
}

export function viewCosts(nodes: number): ViewCosts {
  const { world, hosts } = startLattice(SEED, nodes);
  const [victim, writer] = hosts;
  if (victim === undefined || writer === undefined) throw new RangeError('too few nodes');
  world.runTo(CALM_AFTER_MS);
  const atRest = totals(world);
  world.runTo(world.now + IDLE_MS);
  const idle = difference(totals(world), atRest);
  const links = Math.max(...hosts.map(({ p2p }) => p2p.linkCount));
  const contacts = Math.max(...hosts.map(({ core }) => core.peers().length));

  for (let i = 0; i < WRITES; i += 1) {
    hosts[below(world.rng, nodes)]?.write([{ key: `key/${i}`, value: '1' }], () => undefined);
    world.runTo(world.now + WRITE_GAP_MS);
  }
  const spreads = [...world.traffic.spreads];
  const isEverywhere = haveEqualRoots(hosts) && writer.core.state.size() === WRITES;

  let toWriter = 0;
  const asked = world.traffic.counts.ask.messages;
  world.traffic.tap = (kind, _bytes, _from, to) =>
    void (toWriter += Number(kind === 'ack' && to === writer.number));
  const { outcome, tookMs } = writeAndWait(world, writer, 'majority');
  const asks = world.traffic.counts.ask.messages - asked;
  const majority = { acks: outcome?.ok === true ? outcome.acks : 0, ms: tookMs, toWriter, asks };

  victim.kill();
  return {
    nodes,
    links,
    contacts,
    beats: (1_000 * idle.beat.messages) / nodes / IDLE_MS,
    polls: (1_000 * idle.poll.messages) / nodes / IDLE_MS,
    hops: mean(spreads.map(({ hops }) => hops)),
    copies: mean(spreads.map(({ carried }) => carried)) / nodes,
    majority,
    deathMs: msUntil(world, () => areUnited(hosts.slice(1)), LIMIT_MS, LOOK_MS),
    isEverywhere,
  };
}

export function views(most: number, tell: ReportProgress): Part {
  const costs = SIZES.filter((nodes) => nodes <= most).map((nodes) => {
    tell(`${nodes} nodes`);
    return viewCosts(nodes);
  });
  const rows: readonly (readonly [string, (found: ViewCosts) => number])[] = [
    ['P2P links of a node, at most', ({ links }) => links],
    ['members that a tick looks at, at most', ({ contacts }) => contacts],
    ['idle: heartbeats per node and second', ({ beats }) => beats],
    ['idle: HTTP polls per node and second', ({ polls }) => polls],
    ['a write: hops to the last node', ({ hops }) => hops],
    ['a write: copies per node', ({ copies }) => copies],
    ['`w=majority`: acknowledgements', ({ majority }) => majority.acks],
    ['`w=majority`: messages to the writer', ({ majority }) => majority.toWriter],
    ['`w=majority`: questions by the writer', ({ majority }) => majority.asks],
    ['`w=majority`: time, ms', ({ majority }) => Math.round(majority.ms)],
    ['a kill → all take it for down, s', ({ deathMs }) => (deathMs ?? NaN) / 1_000],
  ];
  return {
    text: table(
      ['nodes', ...costs.map(({ nodes }) => whole(nodes))],
      rows.map(([name, of]) => [name, ...costs.map((found) => one(of(found)))]),
    ),
    failures: costs.flatMap(({ nodes, isEverywhere, majority, deathMs }) =>
      isEverywhere && majority.acks > nodes / 2 && deathMs !== null
        ? []
        : `${nodes} nodes: a write or a death was missed`,
    ),
  };
}

const CHURN_NODES = 100;
const CHURN_WRITE_EVERY_MS = 10_000;

/** Every minute one member is replaced by a new one. Graceful leaves alternate with kills. */
export function churn(most: number, tell: ReportProgress, minutes = 60): Part {
  const nodes = Math.min(most, CHURN_NODES);
  const { world, hosts, join } = startLattice(SEED, nodes, { admission: 'key' }, minutes);
  const running = (): readonly Host[] => hosts.filter(({ isUp }) => isUp);
  const anyOf = (some: readonly Host[]): Host => {
    const host = some[below(world.rng, some.length)];
    if (host === undefined) throw new RangeError('nobody runs');
    return host;
  };
  world.runTo(CALM_AFTER_MS);
  const times: number[] = [];
  let [failed, links] = [0, 0];
  for (let minute = 0; minute < minutes; minute += 1) {
    if (minute % 10 === 0) tell(`minute ${minute}`);
    const leaver = anyOf(running());
    const stayers = running().filter((host) => host !== leaver);
    if (minute % 2 === 0) leaver.stop('left');
    else leaver.kill();
    join();
    for (const endsAt = world.now + 60_000; world.now < endsAt;) {
      const { outcome, tookMs } = writeAndWait(world, anyOf(stayers), 'majority');
      if (outcome?.ok === true) times.push(tookMs);
      else failed += 1;
      world.runTo(Math.min(endsAt, world.now + CHURN_WRITE_EVERY_MS));
      links = Math.max(links, ...running().map(({ p2p }) => p2p.linkCount));
    }
  }
  const isUnited = msUntil(world, () => areUnited(running()), LIMIT_MS, LOOK_MS) !== null;
  const lost = Math.max(0, ...running().map(({ core }) => times.length - core.state.size()));
  const text = table(
    [
      'nodes',
      'minutes',
      'writes with `w=majority`',
      'failed',
      'lost',
      'mean, ms',
      'slowest, ms',
      'links, at most',
    ],
    [
      [nodes, minutes, times.length + failed, failed, lost, mean(times), Math.max(...times), links].map(
        whole,
      ),
    ],
  );
  return {
    text,
    failures: isUnited && failed + lost === 0 ? [] : ['churn: a write failed, or the nodes disagree'],
  };
}

const PARTITION_NODES = 1_000;
const SIDES = [0, 1, 2];

export function partition(most: number, tell: ReportProgress): Part {
  const nodes = Math.min(most, PARTITION_NODES);
  const { world, hosts } = startLattice(SEED, nodes);
  const sides = SIDES.map((side) => hosts.filter(({ number }) => number % SIDES.length === side));
  world.runTo(CALM_AFTER_MS);
  const rows: string[][] = [];
  const failures: string[] = [];
  const stage = (name: string, isDone: () => boolean): void => {
    const before = totals(world);
    const tookMs = msUntil(world, isDone, LIMIT_MS, LOOK_MS);
    const { batch, ask } = difference(totals(world), before);
    if (tookMs === null) failures.push(`partition: not reached: ${name}`);
    rows.push([name, ...[(tookMs ?? NaN) / 1_000, batch.messages / nodes, ask.messages / nodes].map(one)]);
    tell(name);
  };
  const haveKeys = (some: readonly Host[], keys: number): boolean =>
    some.every(({ core }) => core.state.size() === keys);

  const heal = split(world, (host) => host % SIDES.length);
  for (const [side, [first]] of sides.entries())
    first?.write([{ key: `side/${side}`, value: '1' }], () => undefined);
  stage('cut → every side has its write', () => sides.every((side) => haveKeys(side, 1)));
  stage('→ every side has one root, and knows who is down', () => sides.every(areUnited));
  heal();
  stage('heal → all have the three writes', () => haveKeys(hosts, SIDES.length));
  stage('→ one root, and all are up', () => areUnited(hosts));
  return {
    text: table(
      [`${whole(nodes)} nodes, three sides`, 's', 'gossip messages per node', 'questions per node'],
      rows,
    ),
    failures,
  };
}
