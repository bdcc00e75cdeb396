/**
 * Defines the part of a target (the system under test) that is needed to validate a scenario file and to check a
 * history: the target's nodes, faults, workloads and settings. None of this requires a running cluster.
 */
import type { z } from 'zod';
import type { FaultKind } from '../fault-kind.ts';
import type { Op } from '../history/op.ts';
import type { ScheduledStep } from '../nemesis/schedule.ts';
import type { TargetWorkload } from '../workload.ts';
import type { Layout } from './scenario.ts';

export interface TargetSchema {
  /**
   * Returns the names of the nodes, services and ports of a cluster.
   * @param nodeCount how many nodes serve clients, or null for the target's default
   */
  createLayout(nodeCount: number | null): Layout;
  /** The kinds of fault that the steps of a scenario can use. If two kinds have the same name, the later one wins. */
  readonly faults: readonly FaultKind[];
  /** The workloads, in the order in which they start. They define the available claims and their checkers. */
  readonly workloads: readonly TargetWorkload[];
  /** The schemas of additional fields in a scenario file. The workloads read the values from `Schedule.settings`. */
  readonly settings?: z.ZodRawShape;
  /**
   * Returns whether this operation only monitors the nodes. By default, no operation counts as monitoring.
   *
   * The command `verify` uses this for runs that were skipped as unsupported. The history of such a run may contain
   * monitoring, but no other operations of a workload.
   */
  isMonitoring?(op: Op): boolean;
  /**
   * Returns why the target cannot run these steps in one round, or null if it can. A round is a group of steps that is
   * followed by a wait for the system to recover.
   */
  findProblem?(steps: readonly ScheduledStep[]): string | null;
}
