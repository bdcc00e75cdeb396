/** A target is a system that the lab can break. A target file describes one, and a plug-in implements one. */
import type { Cluster, ClusterOptions, LabBackend, Preparation } from './cluster.ts';
import type { Op } from './history/op.ts';
import type { Secrets } from './util/secrets.ts';
import type { Environment, TargetTexts } from './run/results.ts';
import type { Schedule } from './nemesis/schedule.ts';
import type { ScenarioSource } from './scenario/file.ts';
import type { Scenario } from './scenario/scenario.ts';
import type { TargetSchema } from './scenario/target-schema.ts';

export interface Target extends TargetSchema, TargetTexts {
  /** Names the target in its results. Anybody can choose any name, so see `hasFixedGate` for what `verify` trusts. */
  readonly name: string;
  /** the columns of the gate's table: promises, or the names of checkers */
  readonly properties: readonly string[];

  /** the scenarios that must pass, in their order */
  readonly gate: readonly GateEntry[];
  /** those that `run` finds by name and `list` prints; default: those of the gate */
  readonly scenarios?: ReadonlyMap<string, Scenario>;
  /**
   * Whether `verify` compares a pack under this target's name with these scenarios: their checkers, their steps, and
   * whether any is missing. The gate must then run each scenario once, all with one seed and one number of nodes.
   * Default: false, and `verify` takes the claims of each run from the pack.
   */
  readonly hasFixedGate?: boolean;
  /** Whether results leave out the diagnosis, which looks for errors in the nodes' logs. Default: false. */
  readonly omitsDiagnosis?: boolean;
  /** default: only containers */
  readonly backends?: readonly LabBackend[];
  /** the least that a user may ask for; default 1 */
  readonly nodesMin?: number;
  /** roles of ports that `explore` may cut alone; default: it cuts all at once */
  readonly peerPorts?: readonly string[];
  /** How many rounds give enough samples for --strict-timing. Absent: the target has no time budgets. */
  countStrictRounds?(scenario: Scenario, backend: LabBackend): number;
  /** Gives the gate's line for each scenario of one run. Default: the line has only a verdict and a duration. */
  createSummarizer?(nodes: readonly string[]): ScenarioSummarizer;
  /** The code that names it in a test that `explore` writes, such as `Lab.target('t.yml')`. null: no test. */
  formatBuilder?(nodes: number | null, backend: LabBackend): string | null;
  /** The names that the code of `formatBuilder` needs besides `Lab`, with the package that exports each. */
  readonly builderImports?: Readonly<Record<string, string>>;
  /** the claims that its file states, without the defaults of its workloads */
  readonly stated?: readonly string[];
  /** a command of the user's is among its workloads, and may run the tests that the lab writes */
  readonly hasCommand?: boolean;
  /** Reads a scenario. @param about `file` names the source in messages. @throws BadFileError */
  parse(source: ScenarioSource, about: { readonly file: string; readonly nodes: number | null }): Scenario;
  /** Cleans up if it fails. @throws BackendUnavailableError, NodeStartError, BadFileError, or the signal's reason */
  open(options: OpenOptions): Promise<OpenedTarget>;
  /** Where it runs. Never throws: `engine` is null if none answers. @param images those that the nodes run */
  describeEnvironment(backend: LabBackend, images?: readonly string[]): Promise<Environment>;
}

/** Reads the history of a run while it grows, and describes a scenario as soon as the scenario has ended. */
export interface ScenarioSummarizer {
  add(op: Op): void;
  /** The times are on the history's clock. `to` is Infinity for a scenario that lasts until the end of its run. */
  summarize(from: number, to: number): ScenarioSummary;
}

export interface ScenarioSummary {
  /** What the system did in the scenario, with measured times, in one line. */
  readonly text: string;
  /** Whether the text describes a sound system. This chooses the sign of the line, and never changes a verdict. */
  readonly isAsExpected: boolean;
}

export interface GateEntry {
  readonly scenario: Scenario;
  /** how many nodes serve clients; default: as in every other run */
  readonly nodes?: number | null;
  /** checkers that are known to fail here */
  readonly breaks?: readonly string[];
  /** Entries that name the same cluster are played on it as chapters of one history. Default: a cluster of its own */
  readonly cluster?: string;
  /** only this backend's gate has it; default: all */
  readonly backend?: LabBackend;
  /** The quick gate has this entry too. It is the gate that runs for a `--default-target`. */
  readonly quick?: boolean;
}

/** The entries of a target's gate on this backend. */
export function gateOn({ gate }: Pick<Target, 'gate'>, backend: string): readonly GateEntry[] {
  return gate.filter((entry) => (entry.backend ?? backend) === backend);
}

export interface OpenOptions
  extends Pick<ClusterOptions, 'runId'>, Required<Pick<ClusterOptions, ReportingOption>> {
  readonly backend: LabBackend;
  /** how many serve clients; null: the target's default */
  readonly nodes: number | null;
  /** The plan of the run. A random scenario may still replace the faults that the cluster does not support. */
  readonly schedule: Schedule;
  /** It has all faults of the schedule, and those that the caller of the run may inject. */
  readonly preparation: Preparation;
  /** learns what the files of the run must not show */
  readonly secrets: Secrets;
  /** for the nodes of a cluster that did not start */
  readonly keepLogs: (nodes: Cluster['nodes']) => Promise<void>;
}

type ReportingOption = 'signal' | 'progress' | 'onDeath' | 'onCleanUp';

export interface OpenedTarget {
  readonly cluster: Cluster;
  /** the images that the nodes run */
  readonly images: readonly string[];
  /** for a cluster that outlives the run: called in place of its `close` */
  readonly release?: () => void;
}
