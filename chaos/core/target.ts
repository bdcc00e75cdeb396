/** A target is a system that the lab can break. The lattice is one, and so is a compose project with a target file. */
import type { ClusterOptions, LabBackend } from './cluster.ts';
import type { Secrets } from './util/secrets.ts';
import type { Environment } from './run/results.ts';
import type { Schedule } from './nemesis/schedule.ts';
import type { AnyCluster } from './lab.ts';
import type { TargetSchema, Scenario } from './scenario/scenario.ts';

export interface Target extends TargetSchema {
  /** as results name it; absent: the lattice */
  readonly name?: string;
  /** the columns of the gate's table: promises, or the names of checkers */
  readonly properties: readonly string[];
  /** its own claims and scenarios in the second language of the reports, by their English text */
  readonly translations?: Readonly<Record<string, string>>;
  /** the scenarios that must pass, in their order */
  readonly gate: readonly GateEntry[];
  /** A scenario from the text of a file. @param about `file`: its name in messages. @throws BadFileError */
  parse(source: string, about: { readonly file: string; readonly nodes: number | null }): Scenario;
  /** Cleans up if it fails. @throws BackendUnavailableError, NodeStartError, BadFileError, or the signal's reason */
  open(options: OpenOptions): Promise<Opened>;
  /** Where it runs. Never throws: `engine` is null if none answers. @param images those that the nodes run */
  environment(backend: LabBackend, images?: readonly string[]): Promise<Environment>;
}

export interface GateEntry {
  readonly scenario: Scenario;
  /** how many nodes serve clients; default: as in every other run */
  readonly nodes?: number | null;
  /** checkers that are known to fail here */
  readonly breaks?: readonly string[];
  /** every change must pass it */
  readonly quick?: boolean;
}

export interface OpenOptions extends Pick<ClusterOptions, 'runId'>, Required<Pick<ClusterOptions, Reports>> {
  readonly backend: LabBackend;
  /** how many serve clients; null: the target's default */
  readonly nodes: number | null;
  /** The cluster is prepared for all its faults. Those that it then cannot support may still be replaced. */
  readonly schedule: Schedule;
  /** learns what the files of the run must not show */
  readonly secrets: Secrets;
  /** for the nodes of a cluster that did not start */
  readonly keepLogs: (nodes: AnyCluster['nodes']) => Promise<void>;
}

type Reports = 'signal' | 'progress' | 'died' | 'cleanedUp';

export interface Opened {
  readonly cluster: AnyCluster;
  /** the images that the nodes run */
  readonly images: readonly string[];
}
