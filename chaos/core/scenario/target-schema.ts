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
   * Returns whether this operation only monitors the nodes, so that a workload may record it before the first step.
   * Default: no operation counts as monitoring.
   *
   * The command `verify` uses this to check a stored run which claims that its scenario was unsupported. Such a run has
   * executed no step, so its workloads must have recorded nothing but monitoring.
   */
  isMonitoring?(op: Op): boolean;
  /** Returns why the target cannot run these steps together in one round, or null if it can. */
  findProblem?(steps: readonly ScheduledStep[]): string | null;
}
