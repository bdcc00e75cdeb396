/**
 * A cluster of real node processes on loopback, without Docker. Each pair of nodes has one proxy per direction and
 * lung (./proxy.ts), which can cut their traffic. Everything lives in one temporary directory, which
 * `close` removes.
 */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import {
  LAB_DIRECTORY_PREFIX,
  Reaper,
  removeLabDirectory,
  TcpProxy,
  writeRunFile,
} from 'aethel-chaos/plugin';
import type { Capability, CloseReport, Network } from 'aethel-chaos/plugin';
import { Bank } from '../bank.ts';
import { Links } from './links.ts';
import type { Link } from './links.ts';
import type { Guest, LatticeCluster, LatticeOptions } from '../cluster.ts';
import { localCpuTimes } from '../cpu-times.ts';
import type { ClusterCpuTimes } from '../cpu-times.ts';
import { freePorts } from './free-ports.ts';
import { inherited, ProcessNode } from './node.ts';
import { LATTICE_PORTS } from '../ports.ts';
import { networkOf } from './network.ts';

export interface ProcessClusterOptions extends LatticeOptions {
  /** one per node; default: free ports */
  readonly httpPorts?: readonly number[];
  /** the Node executable that runs the nodes, and its flags; default: our own, without flags */
  readonly command?: readonly [string, ...string[]];
  /** the program that runs as a node; default: the product's main */
  readonly main?: string;
  /** further environment for that program, which guests do not get */
  readonly mainEnv?: Readonly<Record<string, string>>;
}

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const MAIN = path.join(ROOT, 'node/main.ts');

export async function startProcessCluster(options: ProcessClusterOptions): Promise<ProcessCluster> {
  const cluster = new ProcessCluster(options);
  const giveUp = (): void => void cluster.close();
  options.signal?.addEventListener('abort', giveUp);
  try {
    options.signal?.throwIfAborted();
    await cluster.open();
  } catch (error) {
    const report = await cluster.close();
    options.onCleanUp?.(report);
    options.signal?.throwIfAborted();
    throw error;
  } finally {
    options.signal?.removeEventListener('abort', giveUp);
  }
  return cluster;
}

/** Where a node listens now. */
interface Place {
  httpPort: number;
  p2pPort: number;
}

export class ProcessCluster implements LatticeCluster {
  readonly backend = 'processes';
  readonly bank: Bank | null;
  readonly apiToken: string | null;
  readonly portRoles = Object.keys(LATTICE_PORTS);
  readonly network: Network;
  readonly runId: string;
  /** state directories and logs, one sub-directory per node */
  readonly directory: string;
  readonly #options: ProcessClusterOptions;
  readonly #keyFile: string;
  readonly #nodes: ProcessNode[] = [];
  readonly #detached: ProcessNode[] = [];
  readonly #places = new Map<string, Place>();
  readonly #links: Link[] = [];
  readonly links: Links;
  readonly #reaper: Reaper;
  #bankEnv: Readonly<Record<string, string>> = {};
  #closed: Promise<CloseReport> | null = null;

  constructor(options: ProcessClusterOptions) {
    this.#options = options;
    this.bank = options.setup === 'bank' ? new Bank() : null;
    this.apiToken = this.bank?.apiToken ?? null;
    this.runId = options.runId;
    this.directory = path.join(os.tmpdir(), LAB_DIRECTORY_PREFIX + options.runId);
    mkdirSync(this.directory, { recursive: true, mode: 0o700 });
    // Write it first: `chaos clean` leaves a directory without it alone.
    this.#writeRunFile();
    this.#keyFile = path.join(this.directory, 'cluster.key');
    writeFileSync(this.#keyFile, randomBytes(32).toString('hex'), { mode: 0o600 });
    this.links = new Links(
      () => this.#links,
      (name) => this.#nodes.some((node) => node.name === name && node.state === 'running'),
    );
    this.network = networkOf(this.links);
    this.#reaper = Reaper.start('processes', this.directory);
  }

  get nodes(): readonly ProcessNode[] {
    return this.#nodes;
  }

  get #allNodes(): readonly ProcessNode[] {
    return [...this.#nodes, ...this.#detached];
  }

  async open(): Promise<void> {
    const { nodes: count, httpPorts = [] } = this.#options;
    if (this.bank !== null) await this.#secure(this.bank);
    const ports = await freePorts(count * 2);
    for (let i = 0; i < count; i += 1) {
      await this.#add({ httpPort: httpPorts[i] ?? at(ports, i), p2pPort: at(ports, count + i) });
    }
    await Promise.all(this.#nodes.map((node) => node.start()));
    await this.bank?.admitFirst(this.#nodes);
  }

  explainMissingCapability(capability: Capability): string | null {
    const usesBash = capability === 'runInStateDirectory' || capability === 'changeState';
    if (usesBash && process.platform === 'win32')
      return 'on Windows, the lab cannot change the files of a process; run the nodes in containers';
    if (capability === 'startCpuHogs' && process.platform !== 'linux')
      return 'only Linux shows the processor time that proves it; run the nodes in containers';
    return null;
  }

  async cpuTimes(): Promise<ClusterCpuTimes> {
    if (localCpuTimes(process.pid) === null) throw new Error('only Linux shows how long processes wait');
    const nodes = this.#nodes.flatMap(({ name, pid }) => {
      const times = pid === null ? null : localCpuTimes(pid);
      return times === null ? [] : [[name, times] as const];
    });
    return { cores: os.availableParallelism(), nodes: new Map(nodes) };
  }

  close(): Promise<CloseReport> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async #close(): Promise<CloseReport> {
    await Promise.allSettled(this.#allNodes.map((node) => node.kill()));
    await Promise.allSettled(this.#links.map((link) => link.proxy.close()));
    const leftovers = this.#allNodes
      .filter((node) => node.pid !== null)
      .map((node) => `process ${node.pid} (${node.name})`);
    if (!(await this.#reaper.dismiss())) leftovers.push('the reaper');
    if (leftovers.length === 0) {
      try {
        removeLabDirectory(this.directory);
      } catch (error) {
        leftovers.push(`${this.directory} (${String(error)})`);
      }
    }
    return { leftovers, removed: this.#allNodes.length };
  }

  /** Creates and starts one more node, with the next name. @param guest its program; default: a normal node */
  async grow(guest?: Guest): Promise<ProcessNode> {
    const node = await this.#add(await findFreePlace(), guest);
    await node.start();
    return node;
  }

  /** Starts a normal node that is not among `nodes`. No fault affects it, and it stays until the cluster closes. */
  async startDetached(name: string): Promise<ProcessNode> {
    const node = await this.#add(await findFreePlace(), { env: {} }, name);
    await node.start();
    return node;
  }

  /** Ends the last node and forgets it. */
  async shrink(): Promise<void> {
    const node = this.#nodes.pop();
    if (node === undefined) return;
    await node.stop();
    const isOf = ({ from, to }: Link): boolean => from === node.name || to === node.name;
    await Promise.all(this.#links.filter(isOf).map(({ proxy }) => proxy.close()));
    this.#links.splice(0, this.#links.length, ...this.#links.filter((link) => !isOf(link)));
    this.#places.delete(node.name);
    this.#writeRedirects();
    rmSync(node.directory, { recursive: true, force: true, maxRetries: 3 });
  }

  /** The node's command line. */
  get program(): string {
    return this.#options.main ?? MAIN;
  }

  /** Runs a command that changes keys or tokens. @returns what it printed */
  async administer(...words: readonly string[]): Promise<string> {
    const env = { ...inherited(), ...this.#bankEnv, AETHEL_CLUSTER_KEY_FILE: this.#keyFile };
    // Run in the cluster's directory, so that a .env in the lab's working directory does not apply.
    return (await promisify(execFile)(process.execPath, [MAIN, ...words], { cwd: this.directory, env }))
      .stdout;
  }

  /** Makes the files and settings of docs/how-to/secure.md, "Without compose". */
  async #secure(bank: Bank): Promise<void> {
    const file = (name: string): string => path.join(this.directory, name);
    writeFileSync(file('api.tokens'), bank.tokensFile, { mode: 0o600 });
    await this.administer('tls', 'init', '--authority', file('authority'), '--out', this.directory);
    bank.trust(readFileSync(file('ca.pem'), 'utf8'));
    this.#bankEnv = {
      ...bank.env,
      AETHEL_API_TOKENS_FILE: file('api.tokens'),
      AETHEL_TLS_CERT_FILE: file('node.pem'),
      AETHEL_TLS_KEY_FILE: file('node.pem'),
    };
  }

  /** Adds a node, without starting it, and its links to all other nodes. */
  async #add(place: Place, guest?: Guest, detachedName?: string): Promise<ProcessNode> {
    const name = detachedName ?? `node${this.#nodes.length + 1}`;
    this.#places.set(name, place);
    const node = new ProcessNode({
      name,
      directory: path.join(this.directory, name),
      command: this.#options.command ?? [process.execPath],
      main: guest?.program === undefined ? (this.#options.main ?? MAIN) : path.join(ROOT, guest.program),
      env: () => ({ ...this.#envOf(name), ...(guest?.env ?? this.#options.mainEnv) }),
      portOf: (role) => (role === 'http' || role === 'p2p' ? this.#placeOf(name)[`${role}Port`] : undefined),
      move: () => this.#move(name),
      bank: this.bank,
      onServing: async () => this.bank?.admitNewcomers(this.#nodes),
      onChange: () => this.#writeRunFile(),
      onDeath: (death) => (guest === undefined ? this.#options.onDeath?.(death) : undefined),
    });
    const pairs = this.#allNodes.flatMap((other) => [
      { from: name, to: other.name },
      { from: other.name, to: name },
    ]);
    (detachedName === undefined ? this.#nodes : this.#detached).push(node);
    for (const { from, to } of pairs) {
      await this.#link(from, to, 'p2p', () => this.#placeOf(to).p2pPort);
      await this.#link(from, to, 'http', () => this.#placeOf(to).httpPort);
    }
    this.#writeRedirects();
    return node;
  }

  async #link(from: string, to: string, lung: Link['lung'], port: () => number): Promise<void> {
    const proxy = new TcpProxy(() => ({ host: '127.0.0.1', port: port() }));
    await proxy.listen();
    const link = { from, to, lung, proxy };
    this.#links.push(link);
    this.links.welcome(link);
  }

  async #move(name: string): Promise<void> {
    Object.assign(this.#placeOf(name), await findFreePlace());
    this.#writeRedirects();
  }

  #placeOf(name: string): Place {
    const place = this.#places.get(name);
    if (place === undefined) throw new RangeError(`no ports are known for ${name}`);
    return place;
  }

  #envOf(name: string): Readonly<Record<string, string>> {
    const { httpPort, p2pPort } = this.#placeOf(name);
    const others = this.#allNodes
      .filter((node) => node.name !== name)
      .map((node) => this.#placeOf(node.name));
    const zone = this.#options.zones?.[this.#nodes.findIndex((node) => node.name === name)];
    return {
      AETHEL_NODE_NAME: name,
      ...(zone !== undefined && { AETHEL_ZONE: zone }),
      AETHEL_HTTP_HOST: '127.0.0.1',
      AETHEL_HTTP_PORT: String(httpPort),
      AETHEL_P2P_LISTEN: `/ip4/127.0.0.1/tcp/${p2pPort}`,
      AETHEL_P2P_BOOTSTRAP: others.map((other) => `/ip4/127.0.0.1/tcp/${other.p2pPort}`).join(','),
      AETHEL_LATTICE_NODES: others.map((other) => `http://127.0.0.1:${other.httpPort}`).join(','),
      AETHEL_STATE_DIR: path.join(this.directory, name, 'state'),
      AETHEL_CLUSTER_KEY_FILE: this.#keyFile,
      AETHEL_LAB_REDIRECT: this.#redirectFile(name),
      ...this.#bankEnv,
      ...this.#options.env,
    };
  }

  #redirectFile(name: string): string {
    return path.join(this.directory, name, 'redirect.json');
  }

  /** Writes each node's table from the other nodes' current ports to its proxies. A node reads it at every dial. */
  #writeRedirects(): void {
    for (const { name } of this.#allNodes) {
      const table = Object.fromEntries(
        this.#links
          .filter(({ from }) => from === name)
          .map(({ to, lung, proxy }) => [this.#placeOf(to)[`${lung}Port`], proxy.port]),
      );
      const file = this.#redirectFile(name);
      // Renamed into place, so that no node reads half a file.
      writeFileSync(`${file}.draft`, JSON.stringify(table));
      renameSync(`${file}.draft`, file);
    }
  }

  #writeRunFile(): void {
    writeRunFile(
      this.directory,
      this.#allNodes.flatMap(({ pid }) => pid ?? []),
    );
  }
}

async function findFreePlace(): Promise<Place> {
  const ports = await freePorts(2);
  return { httpPort: at(ports, 0), p2pPort: at(ports, 1) };
}

function at(list: readonly number[], index: number): number {
  const value = list[index];
  if (value === undefined) throw new RangeError(`no port number ${index}`);
  return value;
}
