/**
 * Implements a cluster of simulated nodes for the chaos lab. The nodes run the protocol's real code on simulated
 * machines ("hosts"), disks and networks, in virtual time. Scenarios and checkers are the same as for real nodes.
 *
 * This is the main file of the folder, which connects the simulator in sim/ to the lab. Read ./time.ts next for virtual
 * time, ./client.ts for requests to a node, ./network.ts for network faults, and ./oracle.ts for the simulator's own
 * checks.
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
import { generateSmallLimits, applySmallLimits } from '../../../node/protocol/small-limits.ts';
import { createHosts } from '../../../sim/cluster.ts';
import type { DiskImage } from '../../../sim/disk.ts';
import { NetworkFaults } from '../../../sim/network-faults.ts';
import type { Host } from '../../../sim/host.ts';
import { createTopology } from '../../../sim/topology.ts';
import { World, WORLD_DEFAULTS } from '../../../sim/world.ts';
import type { LatticeCluster, LatticeNode, LatticeOptions, StartReport } from '../cluster.ts';
import type { NodeClient } from '../client.ts';
import { LATTICE_PORTS } from '../ports.ts';
import { SimulatedClient } from './client.ts';
import { createSimulatedNetwork } from './network.ts';
import { formatNodeName, Oracle } from './oracle.ts';
import { VirtualTime } from './time.ts';

export interface SimulatedClusterOptions extends Pick<
  LatticeOptions,
  'nodes' | 'runId' | 'onDeath' | 'limitsSeed'
> {
  /** The seed for all random choices of the simulation. The same seed gives the same run. */
  readonly seed: number;
}

/** The duration of a flush to disk. The value was measured on a real disk. */
const FLUSH_MS = 1;

export function startSimulatedCluster(options: SimulatedClusterOptions): SimulatedCluster {
  return new SimulatedCluster(options);
}

export class SimulatedCluster implements LatticeCluster {
  readonly backend = 'simulated';
  readonly runId: string;
  readonly apiToken = null;
  readonly time: VirtualTime;
  readonly nodes: readonly SimulatedNode[];
  readonly simulation: World;
  /** The active network faults, which decide for each packet whether it passes, is delayed or is dropped. */
  readonly networkFaults: NetworkFaults;
  readonly portRoles = Object.keys(LATTICE_PORTS);
  readonly network = createSimulatedNetwork(this);
  /** Runs the simulator's own checks, which see the hosts' disks and messages. */
  readonly #oracle: Oracle;
  /** Resolves when the simulation has stopped, with the error that stopped it or with null after a normal end. */
  readonly #simulationEnded: Promise<Error | null>;
  #droppedPacketCount = 0;

  constructor(options: SimulatedClusterOptions) {
    const { nodes: nodeCount, runId, seed, limitsSeed, onDeath = () => {} } = options;
    this.runId = runId;

    this.simulation = new World({ seed, ...WORLD_DEFAULTS });
    this.networkFaults = new NetworkFaults(nodeCount);
    // The simulation calls this function for every packet. A lung is one of a node's two transports, P2P or HTTP.
    this.simulation.decideDelivery = (from, to, lung) => {
      const decision = this.networkFaults.decideDelivery(from, to, lung);
      if (decision === 'drop') this.#droppedPacketCount += 1;
      return decision;
    };
    this.time = new VirtualTime(this.simulation);

    // The core is the protocol code of a node. If `limitsSeed` is set, the core gets unusually small limits, such as
    // tiny message sizes, so that the run reaches them.
    const coreOptions =
      limitsSeed === undefined
        ? CORE_DEFAULTS
        : applySmallLimits(CORE_DEFAULTS, generateSmallLimits(limitsSeed));
    // The oracle and the hosts refer to each other, so the oracle gets a function that returns the hosts later.
    this.#oracle = new Oracle(this.simulation, coreOptions, () => hosts, onDeath);
    const hosts: readonly Host[] = createHosts(this.simulation, {
      seed,
      // Every host has an exact clock, without drift or offset.
      hosts: Array.from({ length: nodeCount }, () => ({ flushMs: FLUSH_MS, driftPpm: 0, offsetMs: 0 })),
      // With null, every host is connected to every other host.
      topology: createTopology(seed, nodeCount, null),
      // Messages are really encoded, decoded and verified, instead of being passed as objects.
      wire: true,
      core: coreOptions,
      // The simulator can plant deliberate bugs to test its own checks. This cluster has none.
      plantedBugs: {},
      observer: this.#oracle,
      keepsEvents: false,
    });
    this.nodes = hosts.map((host) => new SimulatedNode(host, this.time, this.#oracle));

    for (const host of hosts) host.start();
    this.#simulationEnded = this.time.advanceUntilStopped();
  }

  readonly createClient = (node: LatticeNode): NodeClient => {
    const simulatedNode = this.nodes.find(({ name }) => name === node.name);
    if (simulatedNode === undefined) throw new RangeError(`${node.name} is not in this cluster`);
    return new SimulatedClient(simulatedNode.name, simulatedNode.host, this.time, this.#oracle);
  };

  /** The simulated machine of each node, by the node's name. */
  get hosts(): ReadonlyMap<string, Host> {
    return new Map(this.nodes.map(({ name, host }) => [name, host]));
  }

  /** The number of packets that network faults have dropped so far. */
  get droppedPacketCount(): number {
    return this.#droppedPacketCount;
  }

  /**
   * Stops the simulation and checks its final state. `leftovers` normally lists the resources that could not be
   * removed. A simulation has no such resources, so the list reports a failure of the simulator instead.
   */
  async close(): Promise<CloseReport> {
    this.time.stop();
    const failure = await this.#simulationEnded;
    if (failure !== null) return { leftovers: [`the simulator failed: ${failure.message}`], removed: 0 };

    this.#oracle.checkStateAfterRun();
    return { leftovers: [], removed: 0 };
  }
}

/** Presents one simulated machine as a node that the lab can start, kill and freeze. */
class SimulatedNode implements LatticeNode {
  readonly name: string;
  /** The URL is empty because a simulated node has no HTTP API. */
  readonly url = '';
  /** The two ways of freezing a real process. Both have the same effect in the simulator. */
  readonly freezeMethods = ['cgroup', 'sigstop'] as const;
  /**
   * A simulated disk always loses its unflushed data when its machine goes down. So `losePower` has nothing to do, and
   * only reports whether the machine is down.
   */
  readonly disk: NodeDisk = { losePower: async () => !this.host.isUp };
  readonly clock: NodeClock;
  readonly host: Host;
  readonly #time: VirtualTime;
  readonly #oracle: Oracle;
  /** The most recent backup of the node's disk, or undefined if there is none yet. */
  #backup: DiskImage | undefined;
  /** The function that resumes the frozen node, or null if the node is not frozen. */
  #resume: (() => void) | null = null;

  constructor(host: Host, time: VirtualTime, oracle: Oracle) {
    this.name = formatNodeName(host.number);
    this.#oracle = oracle;
    this.host = host;
    this.#time = time;

    this.clock = {
      uncertaintyMs: 0,
      lagMs: 0,
      canDrift: false,
      shift: async (jumpMs) => {
        host.clockOffsetMs = jumpMs;
        oracle.onClockJump(host);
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
    // The incarnation identifies one process of the node, and changes with each restart.
    const incarnation = this.host.isUp ? String(this.host.incarnation) : null;
    return { state: this.state, incarnation };
  }

  /** Backs up, wipes or restores the node's disk, and returns the checksums that prove the change. */
  async changeState(change: StateChange): Promise<StateChecksums> {
    const imageBefore = this.host.createBackup();
    const checksumBefore = computeChecksum(imageBefore);

    if (change === 'backup') {
      this.#backup = imageBefore;
    } else if (change === 'wipe') {
      this.#replaceDisk({ records: new Map(), meta: null });
    } else {
      // Without a backup, a restore leaves the disk as it is.
      this.#replaceDisk(this.#backup ?? imageBefore);
    }

    const imageAfter = this.host.createBackup();
    return {
      before: checksumBefore,
      after: computeChecksum(imageAfter),
      backup: computeChecksum(this.#backup),
    };
  }

  #replaceDisk(image: DiskImage): void {
    // The oracle must be notified first, so that it does not count the discarded records as lost.
    this.#oracle.registerRestore(this.host, image);
    this.host.restore(image);
  }

  async start(): Promise<StartReport> {
    if (!this.host.isUp) this.host.start();
    return { launchedAt: this.#time.getEpochMs() };
  }

  /** Kills the node, and returns the time of the kill in milliseconds since the epoch. */
  async kill(): Promise<number> {
    if (this.host.isUp) this.host.kill();
    return this.#time.getEpochMs();
  }

  /** Kills the node, and reports that as a clean stop. */
  async stop(): Promise<StopReport> {
    await this.kill();
    return { tookMs: 0, exitCode: 0, isGraceful: true };
  }

  async freeze(): Promise<number> {
    this.#resume ??= this.host.freeze();
    return this.#time.getEpochMs();
  }

  async thaw(): Promise<number> {
    this.#resume?.();
    this.#resume = null;
    return this.#time.getEpochMs();
  }

  /** Returns 0, because a simulated node uses no virtual time for its work. */
  async readCpuTimeMs(): Promise<number> {
    return 0;
  }

  /** Returns an empty text, because a simulated node writes no log. */
  async readLogs(): Promise<string> {
    return '';
  }
}

/** Computes a checksum of the records on a disk. It is the empty string if there is no disk image or no record. */
function computeChecksum(image: DiskImage | undefined): string {
  if (image === undefined || image.records.size === 0) return '';

  const recordIds = Array.from(image.records.values(), ({ id }) => id).toSorted();
  return String(crc32(recordIds.join()));
}
