/** A target is a system that the lab can break. The lattice is one, and so is a compose project with a target file. */
import type { Breakable } from '../faults/cluster.ts';
import type { ClusterOptions, LabBackend, Machines } from '../kernel/cluster.ts';
import type { Driver } from '../nemesis/driver.ts';
import type { Schedule } from '../nemesis/schedule.ts';
import type { Lab } from '../nemesis/stage.ts';
import type { Dialect, Scenario } from '../scenarios/scenario.ts';

export interface Target extends Dialect {
  /** as results name it; absent: the lattice */
  readonly name?: string;
  /** the scenarios that must pass, in their order */
  readonly gate: readonly GateEntry[];
  /** Cleans up if it fails. @throws BackendUnavailableError, NodeStartError, BadFileError, or the signal's reason */
  open(options: OpenOptions): Promise<Opened>;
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
}

type Reports = 'signal' | 'progress' | 'died' | 'cleanedUp';

export interface Opened {
  readonly cluster: Machines & Breakable;
  /** the images that the nodes run */
  readonly images: readonly string[];
  driver(lab: Lab, schedule: Schedule): Driver;
}
