/**
 * A large cluster of real nodes on this machine: they join, rest, take writes, are cut apart, are killed, and heal.
 * `npm run sim -- scale` counts messages of far larger clusters; this suite measures time, processor and memory.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { quantile } from '../chaos/checkers/quantile.ts';
import { listenForInterrupts } from '../chaos/kernel/interrupt.ts';
import { poll } from '../chaos/kernel/poll.ts';
import { isLinkedWithAll } from '../chaos/backends/linked.ts';
import { allOrFirstError } from '../chaos/kernel/settle.ts';
import type { StatusResponse } from '../node/http/schemas.ts';
import { UsageError } from '../sim/usage-error.ts';
import { bytesIn } from './proc.ts';
import { startContainers } from './scale/containers.ts';
import type { Fleet, FleetNode } from './scale/fleet.ts';
import { startProcesses } from './scale/processes.ts';
import { Writer } from './scale/writer.ts';
import { InterruptedError, type Row, type RunOptions, type Suite } from './suite.ts';

const WORLDS = new Map([
  ['processes', startProcesses],
  ['containers', startContainers],
]);
/** Nodes that are cut off, and later killed; at most a third. */
const STRUCK = 10;
const WRITES_PER_SECOND = 20;
const WRITE_SECONDS = 15;
const REST_MS = 20_000;
const IDLE_MS = 15_000;
const UNITE_LIMIT_MS = 600_000;
/** A poll costs every node a few ms, so many nodes are asked less often. */
const LOOK_EVERY_MS = 2_000;
const LOOK_PER_NODE_MS = 80;

const IDLE = 'idle, all nodes together';
const MEMORY = 'resident memory, highest peak of a node';
const FAILED = 'writes that failed';
const LOST = 'acknowledged writes that are lost';

export const scale: Suite = {
  name: 'scale',
  describe: 'many real nodes join, take writes, are cut apart and killed, and heal',
  packages: [],
  size: { what: 'nodes', usual: 20 },
  options: {
    cluster: { value: 'containers', describe: 'containers, or processes (needs root and nftables)' },
    wave: { value: '5', describe: 'nodes that start together; the next ones wait until these are linked' },
    suspicion: {
      value: '1000',
      describe: 'AETHEL_SUSPICION_MS of the nodes; the heartbeat is a quarter of it',
    },
  },
  bars: [
    { what: IDLE, against: null, limit: { atMost: 100 } },
    { what: FAILED, against: null, limit: { atMost: 0 } },
    { what: LOST, against: null, limit: { atMost: 0 } },
  ],
  run,
};

interface Stage {
  readonly fleet: Fleet;
  readonly minority: readonly FleetNode[];
  readonly majority: readonly FleetNode[];
  /** so many nodes start together */
  readonly wave: number;
  readonly writer: Writer;
  readonly signal: AbortSignal;
  readonly say: (line: string) => void;
}

async function run({ n, say, options }: RunOptions): Promise<readonly Row[]> {
  const start = WORLDS.get(options['cluster'] ?? '');
  if (start === undefined) throw new UsageError('--cluster is containers or processes');
  if (n < 6 || n > 200) throw new UsageError('--n is from 6 to 200');
  const wave = Number(options['wave']);
  if (!Number.isInteger(wave) || wave < 2) throw new UsageError('--wave is a whole number, at least 2');
  const suspicionMs = Number(options['suspicion']);
  if (!Number.isInteger(suspicionMs / 4) || suspicionMs < 1_000 || suspicionMs > 20_000)
    throw new UsageError('--suspicion is a multiple of 4, from 1000 to 20000');
  const env = { AETHEL_SUSPICION_MS: `${suspicionMs}`, AETHEL_HEARTBEAT_INTERVAL_MS: `${suspicionMs / 4}` };
  const { signal, exitCode } = listenForInterrupts();
  const struck = Math.min(STRUCK, Math.floor(n / 3));
  const rows: Row[] = [];
  let fleet: Fleet | null = null;
  try {
    fleet = await start({ nodes: n, minority: struck, env, signal });
    const [minority, majority] = [fleet.nodes.slice(0, struck), fleet.nodes.slice(struck)];
    const stage = {
      fleet,
      minority,
      majority,
      wave,
      writer: new Writer(WRITES_PER_SECOND, signal),
      signal,
      say,
    };
    for (const step of [join, rest, write, cut, kill, audit]) {
      const measured = await step(stage);
      for (const { what, ours, unit } of measured) say(`${what}: ${Math.round(ours)} ${unit}`);
      rows.push(...measured);
    }
    return rows;
  } catch (error) {
    throw signal.aborted ? new InterruptedError(exitCode()) : error;
  } finally {
    for (const { client } of fleet?.nodes ?? []) client.close();
    await fleet?.close();
  }
}

async function join(stage: Stage): Promise<readonly Row[]> {
  const { fleet, wave, say } = stage;
  const startedAt = performance.now();
  for (let at = 0; at < fleet.nodes.length; at += wave) {
    const started = fleet.nodes.slice(0, at + wave);
    await allOrFirstError(started.slice(at).map((node) => node.start()));
    await unite(stage, started, started.length);
    say(`${started.length} nodes are linked after ${Math.round(secondsSince(startedAt))} s`);
  }
  return [row('first start → all linked, one root', secondsSince(startedAt), 's')];
}

async function rest({ fleet: { nodes }, signal }: Stage): Promise<readonly Row[]> {
  await pause(REST_MS, undefined, { signal });
  const { percent } = await withLoad(nodes, () => pause(IDLE_MS, undefined, { signal }));
  return [row(IDLE, percent, '% of a core')];
}

async function write(stage: Stage): Promise<readonly Row[]> {
  const { nodes } = stage.fleet;
  const { percent, result } = await withLoad(nodes, () => stage.writer.write(nodes, WRITE_SECONDS));
  return [
    row(`${WRITES_PER_SECOND} writes/s, all nodes together`, percent, '% of a core'),
    row('a write, p50', quantile(result, 0.5), 'ms'),
    row('a write, p99', quantile(result, 0.99), 'ms'),
    row('then → one root', await unite(stage, nodes), 's'),
  ];
}

async function cut(stage: Stage): Promise<readonly Row[]> {
  const { fleet, minority, majority, writer, say } = stage;
  const lift = await fleet.cut();
  await writer.write(fleet.nodes, WRITE_SECONDS);
  const [few, many] = await Promise.all([entriesOf(minority), entriesOf(majority)]);
  if ([...few.keys()].every((key) => many.has(key)) || [...many.keys()].every((key) => few.has(key)))
    throw new Error('the cut did not separate the writes of the two sides');
  say(`the cut dropped ${await lift()} packets`);
  return [row('cut lifted → all linked, one root', await unite(stage, fleet.nodes), 's')];
}

/** The victims take writes until they are killed, so the last of these may be on their disks only. */
async function kill(stage: Stage): Promise<readonly Row[]> {
  const { minority, majority, wave, writer } = stage;
  await writer.write(minority, 1);
  await Promise.all(minority.map((node) => node.kill()));
  await writer.write(majority, WRITE_SECONDS);
  const survivors = row('killed, last write → one root of the others', await unite(stage, majority), 's');
  const startedAt = performance.now();
  for (let at = 0; at < minority.length; at += wave) {
    await allOrFirstError(minority.slice(at, at + wave).map((node) => node.start()));
    await unite(stage, [...majority, ...minority.slice(0, at + wave)]);
  }
  return [survivors, row('started again → all linked, one root', secondsSince(startedAt), 's')];
}

/** All nodes have one root by now, so it is enough to read one. */
async function audit({ fleet, minority, writer, say }: Stage): Promise<readonly Row[]> {
  const stored = await entriesOf(minority);
  const lost = [...writer.acknowledged].filter((key) => stored.get(key) !== key);
  for (const reason of new Set(writer.failures)) say(`a write failed: ${reason}`);
  const statuses = await Promise.all(fleet.nodes.map((node) => node.procStatus()));
  const mostMb = (field: 'RssAnon' | 'VmHWM'): number =>
    Math.max(...statuses.map((status) => bytesIn(status, field))) / 1e6;
  return [
    row(FAILED, writer.failures.length, 'writes'),
    row(LOST, lost.length, 'writes'),
    row(MEMORY, mostMb('VmHWM'), 'MB'),
    row('anonymous memory at the end, largest node', mostMb('RssAnon'), 'MB'),
  ];
}

/**
 * Waits until these nodes have all their P2P links and one root.
 *
 * @param admitted how many members each must count
 * @returns after how many seconds
 */
async function unite(
  { fleet, signal, say }: Stage,
  nodes: readonly FleetNode[],
  admitted = fleet.nodes.length,
): Promise<number> {
  const startedAt = performance.now();
  const look = async (): Promise<true | null> => {
    const answers = (await statusesOf(nodes)).filter((status) => status !== null);
    const linked = answers.filter(
      (one) => one.sync_mode === 'P2P' && isLinkedWithAll(one, nodes.length),
    ).length;
    const whole = answers.filter(({ members }) => members?.admitted === admitted).length;
    const roots = new Set(answers.map(({ merkle_root: root }) => root)).size;
    if (linked === nodes.length && whole === nodes.length && roots === 1) return true;
    say(
      `${answers.length} of ${nodes.length} answer, ${linked} linked, ${whole} know all members, ${roots} roots`,
    );
    return null;
  };
  const everyMs = Math.max(LOOK_EVERY_MS, LOOK_PER_NODE_MS * nodes.length);
  if ((await poll(look, { everyMs, budgetMs: UNITE_LIMIT_MS, signal })) === null)
    throw new Error(`the nodes did not unite within ${UNITE_LIMIT_MS / 1000} s`);
  return secondsSince(startedAt);
}

function secondsSince(startedAt: number): number {
  return (performance.now() - startedAt) / 1000;
}

/** What the first of these nodes has stored. */
async function entriesOf([node]: readonly FleetNode[]): Promise<ReadonlyMap<string, unknown>> {
  const entries = new Map<string, unknown>();
  for await (const { key, value } of node?.client.store().list() ?? []) entries.set(key, value);
  return entries;
}

function statusesOf(nodes: readonly FleetNode[]): Promise<readonly (StatusResponse | null)[]> {
  return Promise.all(nodes.map(({ client }) => client.status().catch(() => null)));
}

/** Does the work, and measures how much of a core the nodes use meanwhile. */
async function withLoad<T>(
  nodes: readonly FleetNode[],
  work: () => Promise<T>,
): Promise<{ readonly percent: number; readonly result: T }> {
  const sample = (): Promise<readonly { readonly cpuMs: number; readonly at: number }[]> =>
    Promise.all(nodes.map(async (node) => ({ cpuMs: await node.cpuMs(), at: performance.now() })));
  const before = await sample();
  const result = await work();
  const shares = (await sample()).map(
    ({ cpuMs, at }, i) => (cpuMs - (before[i]?.cpuMs ?? NaN)) / (at - (before[i]?.at ?? NaN)),
  );
  return { percent: 100 * shares.reduce((sum, share) => sum + share, 0), result };
}

function row(what: string, ours: number, unit: string): Row {
  return { what, unit, better: 'lower', ours, peers: {} };
}
