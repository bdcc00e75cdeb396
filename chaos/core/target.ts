/**
 * Defines `Target`, the interface between the chaos lab and a system under test. A target is either described in a YAML
 * target file (see ../compose), or implemented in code by a plug-in.
 *
 * A scenario describes faults and the claims to check. To run it, the lab opens the target's cluster, starts the
 * workloads, injects the faults and records a history. Checkers then evaluate that history. A target's gate is the list
 * of scenarios that it must pass.
 *
 * Read these files next:
 *
 * - ./cluster.ts defines the nodes and their capabilities.
 * - ./fault-kind.ts and ./fault.ts define faults.
 * - ./workload.ts defines the clients.
 * - ./checker.ts defines checkers.
 * - ./run/run.ts combines these parts into a run.
 */
import type { Cluster, ClusterOptions, LabBackend, Preparation } from './cluster.ts';
import type { Op } from './history/op.ts';
import type { Secrets } from './util/secrets.ts';
import type { Environment, TargetTexts } from './run/results.ts';
import type { Schedule } from './nemesis/schedule.ts';
import type { ScenarioSource } from './scenario/file.ts';
import type { Scenario } from './scenario/scenario.ts';
import type { TargetSchema } from './scenario/target-schema.ts';

export interface Target extends TargetSchema, TargetTexts {
  /** The name of the target in its results. */
  readonly name: string;
  /**
   * The columns of the table in the gate's report. Each is the name of a checker, or the id of a promise (a documented
   * guarantee of the target).
   */
  readonly properties: readonly string[];

  /** The scenarios that the target must pass, in the order in which they run. */
  readonly gate: readonly GateEntry[];
  /** The scenarios that the command `run` finds by name and `list` prints. Default: the scenarios of the gate. */
  readonly scenarios?: ReadonlyMap<string, Scenario>;
  /**
   * Whether the gate always runs each scenario once, with the same seed and the same number of nodes. Default: false.
   *
   * The command `verify` checks a signed archive of results. If the gate is fixed, `verify` also checks that the
   * archive contains every scenario of the gate, with the same checkers and steps.
   */
  readonly hasFixedGate?: boolean;
  /** Whether results leave out the diagnosis, which looks for errors in the nodes' logs. Default: false. */
  readonly omitsDiagnosis?: boolean;
  /**
   * True if the system has no data and no settings except those that the lab generates. All files of its runs may then
   * be shared, including the logs. Default: false, so that only the folder `shared` of a run may be shared.
   */
  readonly hasOnlyGeneratedData?: boolean;
  /** The backends in which the target can run. Default: only `containers`. */
  readonly backends?: readonly LabBackend[];
  /** Allows the gate to run several clusters at once on one machine. By default, it runs one at a time. */
  readonly sideBySide?: {
    /** The gate runs one cluster for each so many processor cores, unless the user passes `--jobs`. */
    readonly coresPerCluster: number;
    /** Does the work that the clusters must not do at the same time, such as building their images. */
    prepare(backend: LabBackend, reportProgress: (line: string) => void, signal: AbortSignal): Promise<void>;
  };
  /** The smallest number of nodes that a user may request. Default: 1. */
  readonly minNodes?: number;
  /**
   * The command `explore` searches for bugs with generated faults, and writes a test for each bug that it finds. This
   * field names the ports that `explore` may cut individually. By default, it cuts all ports together.
   */
  readonly peerPorts?: readonly string[];
  /**
   * Returns how many rounds of the scenario are needed to collect enough time measurements for the option
   * `--strict-timing`. A target without limits on its timing omits this method.
   */
  countStrictRounds?(scenario: Scenario, backend: LabBackend): number;
  /**
   * Creates a summarizer, which describes each scenario of a run in one line of the gate's output. Without this method,
   * each line has only a verdict and a duration.
   */
  createSummarizer?(nodeNames: readonly string[]): ScenarioSummarizer;
  /**
   * Returns the source code with which a generated test selects this target, such as `Lab.target('t.yml')`. Returns
   * null if `explore` cannot generate tests for this target.
   */
  formatBuilder?(nodeCount: number | null, backend: LabBackend): string | null;
  /** Maps each name that the code from `formatBuilder` needs, other than `Lab`, to the package that exports it. */
  readonly builderImports?: Readonly<Record<string, string>>;
  /** The names of the claims that the target file states explicitly, without the defaults of its workloads. */
  readonly explicitClaims?: readonly string[];
  /** True if one workload is a shell command of the user, such as `npm test`. */
  readonly hasCommand?: boolean;
  /** True if that command reports its failures in a JUnit file, so that only one command can run at a time. */
  readonly hasJunitFile?: boolean;

  /**
   * Parses a scenario for this target.
   *
   * @param options `file` is the name of the source in error messages. `nodes` is the number of nodes that serve
   *   clients, or null for the default.
   * @throws BadFileError if the scenario is invalid.
   */
  parse(source: ScenarioSource, options: { readonly file: string; readonly nodes: number | null }): Scenario;
  /**
   * Starts a cluster of the target. If the start fails, this method removes everything that it has created.
   *
   * @throws BackendUnavailableError, NodeStartError, BadFileError, or the reason of the aborted signal.
   */
  open(options: OpenOptions): Promise<OpenedTarget>;
  /**
   * Describes the machine and the software on which the target runs. This method never throws. If no container engine
   * responds, the result's `engine` is null.
   *
   * @param images The container images that the nodes run.
   */
  describeEnvironment(backend: LabBackend, images?: readonly string[]): Promise<Environment>;
}

/** Reads the history of a run while it grows, and describes each scenario as soon as that scenario has ended. */
export interface ScenarioSummarizer {
  add(op: Op): void;
  /**
   * Summarises the scenario that ran between two times on the history's clock. `endedAt` is Infinity for a scenario
   * that lasts until the end of its run.
   */
  summarize(startedAt: number, endedAt: number): ScenarioSummary;
}

export interface ScenarioSummary {
  /** What the system did in the scenario, with measured times, in one line. */
  readonly text: string;
  /** Whether the text describes correct behaviour. This only selects the line's symbol, and never changes a verdict. */
  readonly isAsExpected: boolean;
}

/** One scenario of a target's gate, together with the settings for running it. */
export interface GateEntry {
  readonly scenario: Scenario;
  /** The number of nodes that serve clients. Default: the same number as in any other run. */
  readonly nodes?: number | null;
  /** The names of the checkers that are expected to fail in this scenario. */
  readonly breaks?: readonly string[];
  /**
   * A name for the cluster. Entries with the same name run one after another on one cluster, and share one history. By
   * default, each entry gets its own cluster.
   */
  readonly cluster?: string;
  /** Restricts the entry to one backend. By default, the entry runs in every backend. */
  readonly backend?: LabBackend;
  /** True if the entry also belongs to the quick gate, which is a short selection from the full gate. */
  readonly isInQuickGate?: boolean;
  /**
   * How long the entry takes in each backend, with its share of the start and the end of its cluster. `--shard` is
   * balanced with these times. Default: a guess from the scenario's steps.
   */
  readonly measuredDurationsMs?: Readonly<Partial<Record<LabBackend, number>>>;
}

/** Lists the entries of a target's gate that run in this backend. */
export function listGateEntries({ gate }: Pick<Target, 'gate'>, backend: string): readonly GateEntry[] {
  return gate.filter((entry) => entry.backend === undefined || entry.backend === backend);
}

/** The options of a cluster that `Target.open` always receives. */
type RequiredClusterOptions = Required<
  Pick<ClusterOptions, 'signal' | 'reportProgress' | 'onDeath' | 'onCleanUp'>
>;

export interface OpenOptions extends Pick<ClusterOptions, 'runId'>, RequiredClusterOptions {
  readonly backend: LabBackend;
  /** The number of nodes that serve clients, or null for the target's default. */
  readonly nodes: number | null;
  /**
   * The planned steps of the run. In a random scenario, faults that the cluster does not support may be replaced later.
   */
  readonly schedule: Schedule;
  /** Lists all faults of the schedule, and any further faults that the caller of the run may inject. */
  readonly preparation: Preparation;
  /** The target registers its secrets here, so that they are redacted in the files of the run. */
  readonly secrets: Secrets;
  /** Saves the nodes' logs with the results. The target calls this if its cluster fails to start. */
  readonly saveLogs: (nodes: Cluster['nodes']) => Promise<void>;
}

export interface OpenedTarget {
  readonly cluster: Cluster;
  /** The container images that the nodes run. */
  readonly images: readonly string[];
  /** Set for a cluster that outlives the run. The run then calls this function instead of the cluster's `close`. */
  readonly release?: () => void;
}
