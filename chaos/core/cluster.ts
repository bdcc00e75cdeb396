/**
 * A cluster as machines: nodes that can be started, stopped, killed and frozen. `Site` (../lattice/cluster/cluster.ts) adds what
 * runs on them.
 */
import type { Time } from './util/time.ts';

/** Backends that run real nodes. */
export type Backend = 'containers' | 'processes';

/** Where a scenario can be played; `simulated`: the protocol's own code, in virtual time. */
export type LabBackend = Backend | 'simulated';

export type NodeState = 'running' | 'frozen' | 'stopped';

/** By a signal, or by the freezer of its control group. */
export type FreezeHow = 'sigstop' | 'cgroup';

export interface ClusterNode {
  readonly name: string;
  /**
   * Base URL of the node's HTTP API as seen from here. A restart may change it: do not cache it. Reading it never
   * throws; while the node does not run, nothing answers there.
   */
  readonly url: string;
  readonly state: NodeState;
  /** Starts a stopped node on the state it had; resolves when it serves. Throws NodeStartError. */
  start(): Promise<StartReport>;
  /** SIGKILL. Resolves when the process is gone. Idempotent. @returns when it was struck, ms since the epoch */
  kill(): Promise<number>;
  /** SIGTERM, and SIGKILL if that does not end it in time. Idempotent. */
  stop(): Promise<StopReport>;
  /**
   * Stops its processes without ending them: sockets stay open and nothing answers. @returns when it was struck, ms
   * since the epoch
   */
  freeze(how?: FreezeHow): Promise<number>;
  /** @returns since when it runs again, ms since the epoch */
  thaw(): Promise<number>;
  /** processor time that it has used since its start, all threads, in ms */
  cpuMs(): Promise<number>;
  /** everything the node has written so far, over all its starts */
  logs(): Promise<string>;
}

/** Milliseconds since the epoch. */
export interface StartReport {
  /** its process was created */
  readonly launchedAt: number;
  /** it first answered `/health` */
  readonly answersAt: number;
  /** its API first answered, so its state was loaded */
  readonly servesAt: number;
}

export interface StopReport {
  readonly tookMs: number;
  /** null when a signal ended it */
  readonly exitCode: number | null;
  /** true when SIGTERM was enough */
  readonly graceful: boolean;
}

export interface Machines {
  /** names this run in labels and directories */
  readonly runId: string;
  readonly nodes: readonly ClusterNode[];
  /** the clock of a backend with its own time; absent: the machine's clock */
  readonly time?: Time;
  /** Ends every node, removes everything the cluster made, and checks that it is gone. Idempotent; never throws. */
  close(): Promise<CloseReport>;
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
}

/**
 * What must be there before the nodes start, because a fault needs it; `preparationFor` (../lattice/cluster/open.ts) derives
 * it.
 */
export interface Preparation {
  /** every node runs on a clock of its own, which can be set */
  readonly clocks: boolean;
  /**
   * The nodes' state lies on disks that can be full or lose power; do not measure the cost of a flush there.
   * `nodesMin`: the fewest nodes that one such fault hits. Default: no disks.
   */
  readonly disks?: { readonly nodesMin: number };
  /** guests will join, and containers need an image for them; default false */
  readonly guests?: boolean;
  /** the image that containers start with; default: the image under test */
  readonly firstImage?: string | undefined;
}

export interface ClusterOptions {
  /** 1–20 */
  readonly nodes: number;
  readonly runId: string;
  /** containers: the directory with docker-compose.yml and the node's source; default: this repository */
  readonly checkout?: string | undefined;
  /** default: no preparation */
  readonly prepare?: Preparation;
  /** called with one line for each slow step */
  readonly progress?: (line: string) => void;
  /** Aborting it during the start cleans up, and the start rejects with the signal's reason. */
  readonly signal?: AbortSignal;
  /** called for every node that exits unexpectedly */
  readonly died?: (death: Death) => void;
  /** called with the result of the clean-up if the start fails */
  readonly cleanedUp?: (report: CloseReport) => void;
  /** The zones of the first nodes, in their order. Default: no zones */
  readonly zones?: readonly string[];
  /** further environment for every node, overriding the cluster's own */
  readonly env?: Readonly<Record<string, string>>;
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

/** The machine lacks something that this backend needs; `wayOut` says what to do. */
export class BackendUnavailableError extends Error {
  readonly code = 'backend_unavailable';
  readonly wayOut: string;

  constructor(what: string, wayOut: string) {
    super(`${what}: ${wayOut}`);
    this.name = 'BackendUnavailableError';
    this.wayOut = wayOut;
  }
}
