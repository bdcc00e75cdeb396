/**
 * A cluster of simulated nodes: the protocol's real code on simulated machines, disks and networks, in virtual time.
 * Scenarios and checkers are the same as for real nodes.
 */
import { crc32 } from 'node:zlib';
import type {
  CloseReport,
  Endpoint,
  NodeClock,
  NodeDisk,
  NodeState,
  ProcessStatus,
  StateChange,
  StateChecksums,
  StopReport,
} from 'aethel-chaos/plugin';
import { CORE_DEFAULTS } from '../../../node/protocol/defaults.ts';
import { smallLimitsOf, withSmallLimits } from '../../../node/protocol/small-limits.ts';
import { makeHosts } from '../../../sim/cluster.ts';
import type { DiskImage } from '../../../sim/disk.ts';
import { Faults } from '../../../sim/faults.ts';
import type { Host } from '../../../sim/host.ts';
import { topologyOf } from '../../../sim/topology.ts';
import { World, WORLD_DEFAULTS } from '../../../sim/world.ts';
import type { LatticeCluster, LatticeNode, LatticeOptions, StartReport } from '../cluster.ts';
import type { NodeClient } from '../client.ts';
import { LATTICE_PORTS } from '../ports.ts';
import { SimulatedClient } from './client.ts';
import { networkOf } from './network.ts';
import { nameOf, Oracle } from './oracle.ts';
import { VirtualTime } from './time.ts';

export interface SimulatedOptions extends Pick<LatticeOptions, 'nodes' | 'runId' | 'onDeath' | 'limitsSeed'> {
  readonly seed: number;
}

/** A disk sync, in ms: as measured. */
const FLUSH_MS = 1;

export function startSimulatedCluster(options: SimulatedOptions): SimulatedCluster {
  return new SimulatedCluster(options);
}

export class SimulatedCluster implements LatticeCluster {
  readonly backend = 'simulated';
  readonly runId: string;
  readonly apiToken = null;
  readonly time: VirtualTime;
  readonly nodes: readonly SimulatedNode[];
  readonly simulation: World;
  readonly rules: Faults;
  readonly portRoles = Object.keys(LATTICE_PORTS);
  readonly network = networkOf(this);
  readonly #oracle: Oracle;
  readonly #passing: Promise<Error | null>;
  #dropped = 0;

  constructor({ nodes, runId, seed, limitsSeed, onDeath = () => {} }: SimulatedOptions) {
    this.runId = runId;
    this.simulation = new World({ seed, ...WORLD_DEFAULTS });
    this.rules = new Faults(nodes);
    this.simulation.rule = (from, to, lung) => {
      const fate = this.rules.rule(from, to, lung);
      if (fate === 'drop') this.#dropped += 1;
      return fate;
    };
    this.time = new VirtualTime(this.simulation);
    const core =
      limitsSeed === undefined ? CORE_DEFAULTS : withSmallLimits(CORE_DEFAULTS, smallLimitsOf(limitsSeed));
    this.#oracle = new Oracle(this.simulation, core, () => hosts, onDeath);
    const hosts: readonly Host[] = makeHosts(this.simulation, {
      seed,
      hosts: Array.from({ length: nodes }, () => ({ flushMs: FLUSH_MS, driftPpm: 0, offsetMs: 0 })),
      topology: topologyOf(seed, nodes, null),
      wire: true,
      core,
      sabotage: {},
      watch: this.#oracle,
      keepsEvents: false,
    });
    this.nodes = hosts.map((host) => new SimulatedNode(host, this.time, this.#oracle));
    for (const host of hosts) host.start();
    this.#passing = this.time.pass();
  }

  readonly createClient = (node: LatticeNode): NodeClient => {
    const found = this.nodes.find(({ name }) => name === node.name);
    if (found === undefined) throw new RangeError(`${node.name} is not in this cluster`);
    return new SimulatedClient(found.name, found.host, this.time, this.#oracle);
  };

  get hosts(): ReadonlyMap<string, Host> {
    return new Map(this.nodes.map(({ name, host }) => [name, host]));
  }

  get dropped(): number {
    return this.#dropped;
  }

  async close(): Promise<CloseReport> {
    this.time.end();
    const failure = await this.#passing;
    if (failure === null) this.#oracle.finish();
    return { leftovers: failure === null ? [] : [`the simulator failed: ${failure.message}`], removed: 0 };
  }
}

class SimulatedNode implements LatticeNode {
  readonly name: string;
  readonly url = '';
  readonly freezeMethods = ['cgroup', 'sigstop'] as const;
  /** A simulated disk keeps only what was flushed when its machine goes down. */
  readonly disk: NodeDisk = { losePower: async () => !this.host.isUp };
  readonly clock: NodeClock;
  readonly host: Host;
  readonly #time: VirtualTime;
  readonly #oracle: Oracle;
  #backup: DiskImage | undefined;
  #thaw: (() => void) | null = null;

  constructor(host: Host, time: VirtualTime, oracle: Oracle) {
    this.name = nameOf(host.number);
    this.#oracle = oracle;
    this.host = host;
    this.#time = time;
    this.clock = {
      uncertaintyMs: 0,
      lagMs: 0,
      canDrift: false,
      shift: async (jumpMs) => {
        host.clockOffsetMs = jumpMs;
        oracle.clockMoved(host);
      },
      measureOffsetMs: async () => host.clockOffsetMs,
    };
  }

  get state(): NodeState {
    if (!this.host.isUp) return 'stopped';
    return this.host.isStalled ? 'frozen' : 'running';
  }

  endpoint(): Endpoint {
    throw new RangeError(`${this.name} is simulated, and has no ports`);
  }

  async readStatus(): Promise<ProcessStatus> {
    return { state: this.state, incarnation: this.host.isUp ? String(this.host.life) : null };
  }

  async changeState(change: StateChange): Promise<StateChecksums> {
    const before = this.host.backup();
    const sum = checksumOf(before);
    if (change === 'backup') this.#backup = before;
    else {
      const image = change === 'wipe' ? { records: new Map(), meta: null } : (this.#backup ?? before);
      this.#oracle.restoring(this.host, image);
      this.host.restore(image);
    }
    return { before: sum, after: checksumOf(this.host.backup()), backup: checksumOf(this.#backup) };
  }

  async start(): Promise<StartReport> {
    if (!this.host.isUp) this.host.start();
    return { launchedAt: this.#time.getEpochMs() };
  }

  async kill(): Promise<number> {
    if (this.host.isUp) this.host.kill();
    return this.#time.getEpochMs();
  }

  async stop(): Promise<StopReport> {
    await this.kill();
    return { tookMs: 0, exitCode: 0, isGraceful: true };
  }

  async freeze(): Promise<number> {
    this.#thaw ??= this.host.freeze();
    return this.#time.getEpochMs();
  }

  async thaw(): Promise<number> {
    this.#thaw?.();
    this.#thaw = null;
    return this.#time.getEpochMs();
  }

  async readCpuTimeMs(): Promise<number> {
    return 0;
  }

  async readLogs(): Promise<string> {
    return '';
  }
}

function checksumOf(image: DiskImage | undefined): string {
  const ids = Array.from(image?.records.values() ?? [], ({ id }) => id).toSorted();
  return ids.length === 0 ? '' : String(crc32(ids.join()));
}
