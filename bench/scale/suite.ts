/**
 * A large cluster of real nodes on this machine: they join, idle, take writes, are partitioned and killed, and heal.
 * `npm run sim -- scale` counts messages of far larger clusters; this suite measures time, processor and memory.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { Option } from 'commander';
import { quantile } from '../../chaos/core/util/quantile.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import { isLinkedWithAll } from '../../gate/cluster/linked.ts';
import { allOrFirstError } from '../../chaos/core/util/settle.ts';
import type { StatusResponse } from '../../node/http/schemas.ts';
import { whole } from '../../chaos/core/util/whole-number.ts';
import { bytesIn } from '../proc.ts';
import type { Context, Row, Suite } from '../suite.ts';
import { startContainers } from './containers.ts';
import type { Fleet, FleetNode } from './fleet.ts';
import { startProcesses } from './processes.ts';
import { Writer } from './writer.ts';

const BACKENDS = { containers: startContainers, processes: startProcesses };
/** Nodes that are cut off, and later killed; at most a third. */
const VICTIMS_MAX = 10;
const WRITES_PER_SECOND = 20;
const WRITE_SECONDS = 15;
const SETTLE_MS = 20_000;
const IDLE_MS = 15_000;
const CONVERGE_LIMIT_MS = 600_000;
/** A poll costs every node a few ms, so many nodes are asked less often. */
const POLL_EVERY_MS = 2_000;
const POLL_PER_NODE_MS = 80;

interface Options {
  readonly nodes: number;
  readonly cluster: keyof typeof BACKENDS;
  readonly wave: number;
  readonly suspicionMs: number;
}

export const scale: Suite<Options> = {
  name: 'scale',
  description: 'many real nodes join, take writes, are partitioned and killed, and heal',
  options: [
    whole('--nodes <n>', 'size of the cluster', 6, 200).default(20),
    new Option('--cluster <backend>', 'processes need root and nftables')
      .choices(Object.keys(BACKENDS))
      .default('containers'),
    whole('--wave <n>', 'nodes that start together; the next wait until these are linked', 2, 200).default(5),
    whole(
      '--suspicion-ms <n>',
      'AETHEL_SUSPICION_MS; the heartbeat is a quarter of it',
      1_000,
      20_000,
    ).default(1_000),
  ],
  run,
};

interface RunState {
  readonly fleet: Fleet;
  readonly minority: readonly FleetNode[];
  readonly majority: readonly FleetNode[];
  /** so many nodes start together */
  readonly wave: number;
  readonly writer: Writer;
  readonly signal: AbortSignal;
  readonly progress: (line: string) => void;
}

async function run(
  { nodes, cluster, wave, suspicionMs }: Options,
  { sandbox, signal, progress }: Context,
): Promise<readonly Row[]> {
  const env = {
    AETHEL_SUSPICION_MS: `${suspicionMs}`,
    AETHEL_HEARTBEAT_INTERVAL_MS: `${Math.floor(suspicionMs / 4)}`,
  };
  const victims = Math.min(VICTIMS_MAX, Math.floor(nodes / 3));
  const fleet = await BACKENDS[cluster]({ nodes, minority: victims, env, sandbox });
  try {
    const [minority, majority] = [fleet.nodes.slice(0, victims), fleet.nodes.slice(victims)];
    const writer = new Writer(WRITES_PER_SECOND, signal);
    const rows: Row[] = [];
    for (const phase of [join, idle, write, partition, kill, audit]) {
      const measured = await phase({ fleet, minority, majority, wave, writer, signal, progress });
      for (const { name, value, unit } of measured) progress(`${name}: ${Math.round(value)} ${unit}`);
      rows.push(...measured);
    }
    return rows;
  } finally {
    for (const { client } of fleet.nodes) client.close();
    await fleet.close();
  }
}

async function join(state: RunState): Promise<readonly Row[]> {
  const { fleet, wave, progress } = state;
  const startedAt = performance.now();
  for (let at = 0; at < fleet.nodes.length; at += wave) {
    const started = fleet.nodes.slice(0, at + wave);
    await allOrFirstError(started.slice(at).map((node) => node.start()));
    await converge(state, started, started.length);
    progress(`${started.length} nodes are linked after ${Math.round(secondsSince(startedAt))} s`);
  }
  return [row('first start → all linked, one root', secondsSince(startedAt), 's')];
}

async function idle({ fleet: { nodes }, signal }: RunState): Promise<readonly Row[]> {
  await pause(SETTLE_MS, undefined, { signal });
  const { percent } = await withLoad(nodes, () => pause(IDLE_MS, undefined, { signal }));
  return [row('idle, all nodes together', percent, '% of a core')];
}

async function write(state: RunState): Promise<readonly Row[]> {
  const { nodes } = state.fleet;
  const { percent, result } = await withLoad(nodes, () => state.writer.write(nodes, WRITE_SECONDS));
  return [
    row(`${WRITES_PER_SECOND} writes/s, all nodes together`, percent, '% of a core'),
    row('a write, p50', quantile(result, 0.5), 'ms'),
    row('a write, p99', quantile(result, 0.99), 'ms'),
    row('then → one root', await converge(state, nodes), 's'),
  ];
}

async function partition(state: RunState): Promise<readonly Row[]> {
  const { fleet, minority, majority, writer, progress } = state;
  const lift = await fleet.cut();
  await writer.write(fleet.nodes, WRITE_SECONDS);
  const [few, many] = await Promise.all([entriesOf(minority), entriesOf(majority)]);
  if ([...few.keys()].every((key) => many.has(key)) || [...many.keys()].every((key) => few.has(key)))
    throw new Error('the cut did not separate the writes of the two sides');
  progress(`the cut dropped ${await lift()} packets`);
  return [row('cut lifted → all linked, one root', await converge(state, fleet.nodes), 's')];
}

/** The victims take writes until they are killed, so the last of these may be on their disks only. */
async function kill(state: RunState): Promise<readonly Row[]> {
  const { minority, majority, wave, writer } = state;
  await writer.write(minority, 1);
  await Promise.all(minority.map((node) => node.kill()));
  await writer.write(majority, WRITE_SECONDS);
  const survivors = row('killed, last write → one root of the others', await converge(state, majority), 's');
  const startedAt = performance.now();
  for (let at = 0; at < minority.length; at += wave) {
    await allOrFirstError(minority.slice(at, at + wave).map((node) => node.start()));
    await converge(state, [...majority, ...minority.slice(0, at + wave)]);
  }
  return [survivors, row('started again → all linked, one root', secondsSince(startedAt), 's')];
}

/** All nodes have one root by now, so it is enough to read one. */
async function audit({ fleet, minority, writer, progress }: RunState): Promise<readonly Row[]> {
  const stored = await entriesOf(minority);
  const lost = [...writer.acknowledged].filter((key) => stored.get(key) !== key);
  for (const reason of new Set(writer.failures)) progress(`a write failed: ${reason}`);
  const statuses = await Promise.all(fleet.nodes.map((node) => node.procStatus()));
  const mostMb = (field: 'RssAnon' | 'VmHWM'): number =>
    Math.max(...statuses.map((status) => bytesIn(status, field))) / 1e6;
  return [
    { ...row('writes that failed', writer.failures.length, 'writes'), threshold: { atMost: 0 } },
    { ...row('acknowledged writes that are lost', lost.length, 'writes'), threshold: { atMost: 0 } },
    row('resident memory, highest peak of a node', mostMb('VmHWM'), 'MB'),
    row('anonymous memory at the end, largest node', mostMb('RssAnon'), 'MB'),
  ];
}

/**
 * Waits until these nodes have all their P2P links and one root.
 *
 * @param admitted how many members each must count
 * @returns after how many seconds
 */
async function converge(
  { fleet, signal, progress }: RunState,
  nodes: readonly FleetNode[],
  admitted = fleet.nodes.length,
): Promise<number> {
  const startedAt = performance.now();
  const check = async (): Promise<true | null> => {
    const answers = (await statusesOf(nodes)).filter((status) => status !== null);
    const linked = answers.filter(
      (one) => one.sync_mode === 'P2P' && isLinkedWithAll(one, nodes.length),
    ).length;
    const whole = answers.filter(({ members }) => members?.admitted === admitted).length;
    const roots = new Set(answers.map(({ merkle_root: root }) => root)).size;
    if (linked === nodes.length && whole === nodes.length && roots === 1) return true;
    progress(
      `${answers.length} of ${nodes.length} answer, ${linked} linked, ${whole} know all members, ${roots} roots`,
    );
    return null;
  };
  const everyMs = Math.max(POLL_EVERY_MS, POLL_PER_NODE_MS * nodes.length);
  if ((await poll(check, { everyMs, budgetMs: CONVERGE_LIMIT_MS, signal })) === null)
    throw new Error(`the nodes did not converge within ${CONVERGE_LIMIT_MS / 1000} s`);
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

function row(name: string, value: number, unit: string): Row {
  return { name, unit, value };
}
