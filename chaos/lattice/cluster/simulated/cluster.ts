/**
 * A cluster of simulated nodes: the protocol's real code on simulated machines, disks and networks, in virtual time.
 * Scenarios and checkers are the same as for real nodes.
 */
import { CORE_DEFAULTS } from '../../../../node/protocol/defaults.ts';
import { makeHosts } from '../../../../sim/cluster.ts';
import { Faults } from '../../../../sim/faults.ts';
import type { Host } from '../../../../sim/host.ts';
import { topologyOf } from '../../../../sim/topology.ts';
import { World, WORLD_DEFAULTS } from '../../../../sim/world.ts';
import { FULLY_EQUIPPED } from '../cluster.ts';
import type { Site } from '../cluster.ts';
import type { NodeClient } from '../client.ts';
import type {
  CloseReport,
  ClusterNode,
  ClusterOptions,
  NodeState,
  StartReport,
  StopReport,
} from '../../../core/cluster.ts';
import { SimulatedClient } from './client.ts';
import { VirtualTime } from './time.ts';

export interface SimulatedOptions extends Pick<ClusterOptions, 'nodes' | 'runId'> {
  readonly seed: number;
}

/** A disk sync, in ms: as measured. */
const FLUSH_MS = 1;

export interface SimulatedSite extends Site {
  readonly backend: 'simulated';
  readonly time: VirtualTime;
  readonly nodes: readonly SimulatedNode[];
  readonly clientOf: (node: ClusterNode) => NodeClient;
  readonly simulation: World;
  readonly faults: Faults;
  readonly hosts: ReadonlyMap<string, Host>;
  /** packets that the rules have dropped so far */
  readonly dropped: number;
}

export function startSimulatedCluster(options: SimulatedOptions): SimulatedSite {
  return new SimulatedCluster(options);
}

class SimulatedCluster implements SimulatedSite {
  readonly backend = 'simulated';
  readonly runId: string;
  readonly apiToken = null;
  readonly time: VirtualTime;
  readonly nodes: readonly SimulatedNode[];
  readonly simulation: World;
  readonly faults: Faults;
  readonly equipment = FULLY_EQUIPPED;
  readonly #passing: Promise<Error | null>;
  #dropped = 0;

  constructor({ nodes, runId, seed }: SimulatedOptions) {
    this.runId = runId;
    this.simulation = new World({ seed, ...WORLD_DEFAULTS });
    this.faults = new Faults(nodes);
    this.simulation.rule = (from, to, lung) => {
      const fate = this.faults.rule(from, to, lung);
      if (fate === 'drop') this.#dropped += 1;
      return fate;
    };
    this.time = new VirtualTime(this.simulation);
    const hosts = makeHosts(this.simulation, {
      seed,
      hosts: Array.from({ length: nodes }, () => ({ flushMs: FLUSH_MS, driftPpm: 0, offsetMs: 0 })),
      topology: topologyOf(seed, nodes, null),
      wire: true,
      core: CORE_DEFAULTS,
      sabotage: {},
      watch: null,
      keepsEvents: false,
    });
    this.nodes = hosts.map((host) => new SimulatedNode(host, this.time));
    for (const host of hosts) host.start();
    this.#passing = this.time.pass();
  }

  readonly clientOf = (node: ClusterNode): NodeClient => {
    const found = this.nodes.find(({ name }) => name === node.name);
    if (found === undefined) throw new RangeError(`${node.name} is not in this cluster`);
    return new SimulatedClient(found.name, found.host, this.time);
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
    return { leftovers: failure === null ? [] : [`the simulator failed: ${failure.message}`], removed: 0 };
  }
}

class SimulatedNode implements ClusterNode {
  readonly name: string;
  readonly url = '';
  readonly host: Host;
  readonly #time: VirtualTime;
  #thaw: (() => void) | null = null;

  constructor(host: Host, time: VirtualTime) {
    this.name = `node${host.number + 1}`;
    this.host = host;
    this.#time = time;
  }

  get state(): NodeState {
    if (!this.host.isUp) return 'stopped';
    return this.host.isStalled ? 'frozen' : 'running';
  }

  async start(): Promise<StartReport> {
    if (!this.host.isUp) this.host.start();
    const at = this.#time.epochMs();
    return { launchedAt: at, answersAt: at, servesAt: at };
  }

  async kill(): Promise<number> {
    if (this.host.isUp) this.host.kill();
    return this.#time.epochMs();
  }

  async stop(): Promise<StopReport> {
    await this.kill();
    return { tookMs: 0, exitCode: 0, graceful: true };
  }

  async freeze(): Promise<number> {
    this.#thaw ??= this.host.freeze();
    return this.#time.epochMs();
  }

  async thaw(): Promise<number> {
    this.#thaw?.();
    this.#thaw = null;
    return this.#time.epochMs();
  }

  async cpuMs(): Promise<number> {
    return 0;
  }

  async logs(): Promise<string> {
    return '';
  }
}
