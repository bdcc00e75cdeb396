/** Built nodes as processes on loopback: connected directly, or through the lab's proxies, which can inject faults. */
import { spawn, type ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { LatticeClient } from '../gate/cluster/client.ts';
import { isLinkedWithAll } from '../gate/cluster/linked.ts';
import type { ProcessClusterOptions } from '../gate/cluster/processes/cluster.ts';
import { freePorts } from '../gate/cluster/processes/free-ports.ts';
import { endOfLog } from '../chaos/core/cluster.ts';
import { poll } from '../chaos/core/util/poll.ts';
import type { Sandbox } from './sandbox.ts';

/** A bundled node, and how to start it. */
export interface Build {
  /** the Node executable, and its flags */
  readonly command: readonly [string, ...string[]];
  readonly program: string;
  readonly env: Readonly<Record<string, string>>;
}

/** Where a node listens on 127.0.0.1. */
export interface Ports {
  readonly http: number;
  readonly p2p: number;
}

interface NodeOptions {
  readonly ports: Ports;
  readonly seeds: readonly Ports[];
  /** an existing directory for its state and its log */
  readonly directory: string;
  /** further settings */
  readonly env?: Readonly<Record<string, string>>;
  /** the group id of its process */
  readonly gid?: number;
  /** gives its process a session of its own */
  readonly detached?: boolean;
}

export interface ClusterOptions extends Pick<NodeOptions, 'detached'> {
  /** the lung that carries; for HTTP, P2P is switched off. Default: P2P */
  readonly lung?: 'P2P' | 'HTTP';
}

/** The keys and values of `writeRecords`, in bytes. */
const KEY_BYTES = 20;
export const VALUE_BYTES = 100;

const CLUSTER_KEY = randomBytes(32).toString('hex');
const LOG_FILE = 'node.log';
const START_LIMIT_MS = 60_000;
const POLL_EVERY_MS = 250;
const REQUEST_LIMIT_MS = 30_000;
/** The most that the API takes in one request. */
const BATCH_RECORDS = 1_000;

/** Starts a cluster, and waits until every node has all its links. */
export async function startNodes(
  build: Build,
  count: number,
  sandbox: Sandbox,
  { lung = 'P2P', detached = false }: ClusterOptions = {},
): Promise<readonly { readonly ports: Ports; readonly child: ChildProcess }[]> {
  const all = await reservePorts(count);
  const nodes = all.map((ports) => {
    const options = {
      ports,
      seeds: all.filter((other) => other !== ports),
      directory: sandbox.newDirectory('node'),
      env: { AETHEL_P2P_ENABLED: String(lung === 'P2P') },
      detached,
    };
    return { ...options, child: spawnNode(build, options, sandbox), client: clientOf(urlOf(ports)) };
  });
  const isLinked = async ({ client, child, directory }: (typeof nodes)[number]): Promise<boolean> => {
    assertRunning(child, directory);
    const status = await client.status().catch(() => null);
    if (status === null || (count > 1 && status.sync_mode !== lung)) return false;
    if (lung === 'P2P') return status.started && isLinkedWithAll(status, count);
    return status.peers.filter(({ http }) => http.state === 'alive').length === count - 1;
  };
  try {
    const areLinked = async (): Promise<true | null> =>
      (await Promise.all(nodes.map(isLinked))).every(Boolean) || null;
    if (await poll(areLinked, { everyMs: POLL_EVERY_MS, budgetMs: START_LIMIT_MS, signal: sandbox.signal }))
      return nodes;
    throw new Error(`the nodes did not link within ${START_LIMIT_MS / 1_000} s`);
  } finally {
    for (const { client } of nodes) client.close();
  }
}

export async function reservePorts(nodes: number): Promise<readonly Ports[]> {
  const ports = await freePorts(2 * nodes);
  return Array.from({ length: nodes }, (_, i) => ({ http: ports[2 * i] ?? 0, p2p: ports[2 * i + 1] ?? 0 }));
}

/** Does not wait for the node. */
export function spawnNode(build: Build, options: NodeOptions, sandbox: Sandbox): ChildProcess {
  const { ports, seeds, directory, env, gid, detached } = options;
  const [executable, ...flags] = build.command;
  const log = openSync(join(directory, LOG_FILE), 'a');
  const child = spawn(executable, [...flags, build.program], {
    gid,
    detached,
    cwd: directory,
    env: {
      ...build.env,
      PATH: process.env['PATH'] ?? '',
      AETHEL_CLUSTER_KEY: CLUSTER_KEY,
      AETHEL_HTTP_PORT: String(ports.http),
      AETHEL_P2P_LISTEN: `/ip4/127.0.0.1/tcp/${ports.p2p}`,
      AETHEL_STATE_DIR: join(directory, 'state'),
      AETHEL_LATTICE_NODES: seeds.map(urlOf).join(','),
      AETHEL_P2P_BOOTSTRAP: seeds.map(({ p2p }) => `/ip4/127.0.0.1/tcp/${p2p}`).join(','),
      ...env,
    },
    stdio: ['ignore', log, log],
  });
  closeSync(log);
  return sandbox.adopt(child);
}

/** @throws with the end of the node's log if its process has exited */
export function assertRunning(child: ChildProcess, directory: string): void {
  const status = child.exitCode ?? child.signalCode;
  if (status !== null)
    throw new Error(
      `a node exited with ${status}:\n${endOfLog(readFileSync(join(directory, LOG_FILE), 'utf8'))}`,
    );
}

/** The options with which the lab's process cluster runs this build. */
export function labOptionsOf({
  command,
  program,
  env,
}: Build): Pick<ProcessClusterOptions, 'command' | 'main' | 'mainEnv'> {
  return { command, main: program, mainEnv: env };
}

/** A name for a run of the lab, which no other run has. */
export function newRunId(suite: string): string {
  return `${suite}-${randomBytes(4).toString('hex')}`;
}

export function urlOf({ http }: Ports): string {
  return `http://127.0.0.1:${http}`;
}

/** The caller closes it. */
export function clientOf(url: string): LatticeClient {
  return new LatticeClient(() => url, null, { timeoutMs: REQUEST_LIMIT_MS });
}

/** Writes new records with random keys and values, in batches. */
export async function writeRecords(client: LatticeClient, count: number): Promise<void> {
  for (let left = count; left > 0; left -= BATCH_RECORDS) {
    const entries = Array.from({ length: Math.min(left, BATCH_RECORDS) }, () => ({
      key: randomBytes(KEY_BYTES / 2).toString('hex'),
      // The node stores the value as JSON, which adds two quotes.
      value: randomBytes(VALUE_BYTES / 2 - 1).toString('hex'),
    }));
    const { status, data } = await client.send({
      path: '/api/lattice/state',
      body: JSON.stringify({ entries }),
    });
    if (status >= 300) throw new Error(`a batch was answered with ${status}: ${JSON.stringify(data)}`);
  }
}
