/**
 * The nodes that the lab breaks, and the capabilities that their backend offers for it. Every node takes signals. All
 * else is optional: a fault names the capability that it needs, and is unsupported where that is missing.
 */
import type { FaultSpec, Grudges, NodesSpec } from './fault-spec.ts';
import type { Fault } from './fault.ts';
import type { LinkConditionSelector } from './link.ts';
import type { Time } from './util/time.ts';
/** Backends that run real nodes. */
export type Backend = 'containers' | 'processes';

/** Where a scenario can be played; `simulated`: the protocol's own code, in virtual time. */
export type LabBackend = Backend | 'simulated';

export type NodeState = 'running' | 'frozen' | 'stopped';

/** By a signal, or by the freezer of its control group. */
export type FreezeMethod = 'sigstop' | 'cgroup';

export interface Cluster {
  readonly backend: LabBackend;
  /** names this run in labels and directories */
  readonly runId: string;
  readonly nodes: readonly ClusterNode[];
  /** the roles of the nodes' ports */
  readonly portRoles: readonly string[];
  /** the clock of a backend with its own time; absent: the machine's clock */
  readonly time?: Time;
  readonly network?: Network;
  /** who dials whom, by the names of nodes, as far as it is known */
  readonly dependencies?: readonly (readonly [from: string, to: string])[];
  /** @returns null if the system has no leaders; then the seed chooses. @throws FaultError without a single one */
  findLeader?(): Promise<string | null>;
  /** @returns why this machine, this run or these nodes lack a capability that the backend offers; null: it is there */
  explainMissingCapability?(capability: Capability, names: readonly string[]): string | null;
  /** @throws FaultError if something besides these nodes uses their disks */
  refuseOtherDiskUsers?(names: readonly string[]): Promise<void>;
  /** Ends every node, removes everything the cluster made, and checks that it is gone. Idempotent; never throws. */
  close(): Promise<CloseReport>;
}

/** The name of an optional member of `Network` or of `ClusterNode`. */
export type Capability = NetworkCapability | NodeCapability;
const NETWORK_CAPABILITIES = ['cut', 'loss', 'delay', 'link', 'dns'] as const;
type NetworkCapability = (typeof NETWORK_CAPABILITIES)[number];
type NodeCapability =
  | 'exec'
  | 'crash'
  | 'freeze'
  | 'clock'
  | 'disk'
  | 'changeState'
  | 'runInStateDirectory'
  | 'startCpuHogs'
  | 'syscalls'
  | 'startElsewhere';

export function isNetworkCapability(capability: Capability | undefined): boolean {
  return NETWORK_CAPABILITIES.some((name) => name === capability);
}

/** Times are ms since the epoch. */
export interface ClusterNode {
  readonly name: string;
  readonly state: NodeState;
  /**
   * Where a port is, as seen from this machine. A restart may change it: do not cache it.
   * @param role default: the port that clients use. @throws RangeError if there is no such port
   */
  endpoint(role?: string): Endpoint;
  /** As `endpoint`, but it stays the same across restarts, and faults hit those who dial it. For a user's clients. */
  stableEndpoint?(role?: string): Endpoint;
  /** everything the node has written so far, over all its starts */
  logs(): Promise<string>;

  /** Starts a stopped node on the state it had. @returns when its process was created. @throws NodeStartError */
  start(): Promise<{ readonly launchedAt: number }>;
  /** SIGKILL. Resolves when the process is gone. Idempotent. @returns when the signal was sent */
  kill(): Promise<number>;
  /** SIGTERM, and SIGKILL if that does not end it in time. Idempotent. */
  stop(): Promise<StopReport>;
  /** Stops its processes without ending them: sockets stay open and nothing answers. @returns when */
  freeze(how?: FreezeMethod): Promise<number>;
  /** the default first; none if it cannot be frozen */
  readonly freezeMethods: readonly FreezeMethod[];
  /** @returns since when it runs again */
  thaw(): Promise<number>;
  /** As the engine or the operating system reports it. */
  status(): Promise<ProcessStatus>;
  /** How its port reacts to a request; null: the lab has no request for it now. */
  probe?(limitMs: number): Promise<PortReaction | null>;
  /** Waits while a restart policy is bringing it back. */
  awaitRestart?(): Promise<void>;

  /** Runs a command where the node runs, as its user. `output` has both streams. */
  exec?(command: readonly string[]): Promise<{ readonly exitCode: number; readonly output: string }>;
  /** Kills it the way the OOM killer would, so that its restart policy applies. @returns when */
  crash?(): Promise<number>;
  /** Kills it and starts it again at another address. @returns both addresses */
  startElsewhere?(): Promise<{ readonly from: string; readonly to: string }>;
  /** Starts this many busy processes where the node runs. */
  startCpuHogs?(count: number): Promise<CpuHogs>;
  readonly syscalls?: Syscalls;
  readonly clock?: NodeClock;
  /** the disk that holds its state; replicas may share one. null: this node has none */
  readonly disk?: NodeDisk | null;
  /**
   * Writes a value of this length as a client would, to prove that a disk is full. `answer` is for the report.
   *
   * @returns null if the node states that it refuses writes for a reason other than its disk
   */
  tryWrite?(characters: number): Promise<{ readonly isAccepted: boolean; readonly answer: string } | null>;
  /** Runs a bash script in the state directory of the stopped node. @returns its output. Throws if it fails. */
  runInStateDirectory?(script: string): Promise<string>;
  /** Changes the whole state of the stopped or frozen node. */
  changeState?(change: StateChange): Promise<StateChecksums>;
}

/** Faults between nodes. Each backend proves them in its own way, so each method returns a whole `Fault`. */
export interface Network {
  cut?(spec: CutSpec): Fault;
  loss?(spec: LossSpec): Fault;
  delay?(spec: DelaySpec): Fault;
  /** Imposes a condition on each link. It is proven once they have had an effect. */
  link?(about: LinkFault, selectCondition: LinkConditionSelector): Fault;
  dns?(spec: NodesSpec): Fault;
  /** @returns why it offers the capability, but not for this spec; null: it does */
  findUnsupportedReason?(spec: FaultSpec): string | null;
}

/** `hitsMin`: how many effects prove it; default 1 */
export type LinkFault = { readonly kind: string; readonly means: string; readonly hitsMin?: number };
export type CutSpec = FaultSpec & { readonly grudges: Grudges; readonly how: 'drop' | 'reset' };
export type LossSpec = NodesSpec & { readonly percent: number };
export type DelaySpec = NodesSpec & { readonly ms: number; readonly jitterMs: number };

export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

export interface ProcessStatus {
  readonly state: NodeState;
  /** differs for each start; null: it does not run */
  readonly life: string | null;
}

/** `silent`: the connection was accepted and nothing came. `refused`: there was no connection. */
export type PortReaction = 'answered' | 'silent' | 'refused';

/** A healthy node may take this long to answer if the machine is busy. */
export const ANSWER_LIMIT_MS = 5_000;

/** The system calls with which a node changes its files. */
export const FILE_CALLS = [
  'write',
  'writev',
  'pwrite64',
  'pwritev',
  'fsync',
  'fdatasync',
  'rename',
  'renameat',
  'renameat2',
] as const;

export interface FileCall {
  readonly call: (typeof FILE_CALLS)[number];
  /** its path in the node; `*` stands for any part of a name */
  readonly file: string;
}

/** Both throw FaultError where ptrace is not allowed. */
export interface Syscalls {
  /** The node's calls during this time, each once. */
  record(ms: number): Promise<readonly FileCall[]>;
  /**
   * Waits some seconds for the call. `kill` holds it and kills the node. An error fails it, and the node may then end
   * without a crash being counted. @returns whether the call came
   */
  hit(call: FileCall, how: 'kill' | 'EIO' | 'ENOSPC'): Promise<boolean>;
}

export interface CpuHogs {
  /** how many are still running */
  countAlive(): Promise<number>;
  /** processor time in ms that they have used */
  cpuMs(): Promise<number>;
  stop(): Promise<void>;
}

/** A hog exits by itself after this time, in case the lab has died. */
export const HOG_SECONDS_MAX = 600;

/** A node's wall clock. Its monotonic clock stays right, as on a real machine. */
export interface NodeClock {
  /** From now on it is `jumpMs` ahead, and gains `drift` ms per ms. (0, 0) sets it right. */
  shift(jumpMs: number, drift: number): Promise<void>;
  /** @returns how far it is ahead of the lab's; NaN: the node does not say */
  offsetMs(): Promise<number>;
  /** the error of `offsetMs` */
  readonly errorMs: number;
  /** how long the node may take to notice a shift */
  readonly lagMs: number;
  readonly canDrift: boolean;
}

export interface NodeDisk {
  /** @returns the bytes that are free right afterwards */
  fill?(): Promise<number>;
  /** Undoes `fill`. @returns the free bytes */
  empty?(): Promise<number>;
  /** Writes a file without a flush. Call it before the nodes are killed, so that any later flush shows. */
  writeUnflushed?(): Promise<void>;
  /** Drops all that is not flushed. No node may use the disk. @returns whether unflushed writes are gone */
  losePower(): Promise<boolean>;
}

/** `wipe` deletes the state, `backup` copies it, and `restore` goes back to the last copy. */
export type StateChange = 'wipe' | 'backup' | 'restore';

/** Of a node's state before and after a change, and of its backup; '' if there is none. */
export type StateChecksums = Readonly<Record<'before' | 'after' | 'backup', string>>;

export interface StopReport {
  readonly tookMs: number;
  /** null when a signal ended it */
  readonly exitCode: number | null;
  /** true when SIGTERM was enough */
  readonly graceful: boolean;
}

export interface CloseReport {
  /** what could not be removed; empty: nothing is left */
  readonly leftovers: readonly string[];
  readonly removed: number;
}

/** A serving node exited unexpectedly. */
export interface Death {
  readonly node: string;
  /** null: a signal ended it */
  readonly exitCode: number | null;
  /** the end of its log */
  readonly said: string;
  /** its target allows it to end and restart */
  readonly isExcused?: true;
}

/** What a cluster must be ready for. Disks, clocks and proxies cannot be added to nodes that run already. */
export interface Preparation {
  /** The faults that the run may inject. */
  readonly faults: readonly FaultSpec[];
  /** Whether all TCP traffic between nodes passes through proxies, also if no fault needs that. Default: false. */
  readonly hasAllProxies?: boolean;
}

export interface ClusterOptions {
  readonly runId: string;
  /** called with one line for each slow step */
  readonly progress?: (line: string) => void;
  /** Aborting it during the start cleans up, and the start rejects with the signal's reason. */
  readonly signal?: AbortSignal;
  /** called for every node that exits unexpectedly */
  readonly onDeath?: (death: Death) => void;
  /** called with the result of the clean-up if the start fails */
  readonly onCleanUp?: (report: CloseReport) => void;
}

/** Lines of a log that tell why a node did not start. */
const LOG_LINES = 15;
const LOG_CHARS = 8_000;

/** The end of a log: it usually says why a node did not start. */
export function endOfLog(log: string): string {
  return log.trimEnd().split('\n').slice(-LOG_LINES).join('\n').slice(-LOG_CHARS);
}

/** A node did not come up; `detail` is the end of its log. */
export class NodeStartError extends Error {
  readonly code = 'node_start_failed';
  readonly node: string;
  readonly detail: string;

  constructor(node: string, reason: string, log: string) {
    super(`${node} did not start: ${reason}`);
    this.name = 'NodeStartError';
    this.node = node;
    this.detail = endOfLog(log);
  }
}

/** The machine lacks something that this backend needs; `remedy` says what to do. */
export class BackendUnavailableError extends Error {
  readonly code = 'backend_unavailable';
  readonly remedy: string;

  constructor(what: string, remedy: string) {
    super(`${what}: ${remedy}`);
    this.name = 'BackendUnavailableError';
    this.remedy = remedy;
  }
}
