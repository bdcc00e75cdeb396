/** The part of a target that gives a scenario file its meaning. */
import type { z } from 'zod';
import type { FaultKind } from '../fault-kind.ts';
import type { Op } from '../history/op.ts';
import type { ScheduledStep } from '../nemesis/schedule.ts';
import type { TargetWorkload } from '../workload.ts';
import type { Layout } from './scenario.ts';

export interface TargetSchema {
  /** @param nodes how many serve clients; null: the target's default */
  createLayout(nodes: number | null): Layout;
  /** the kinds of fault, which give the verbs. Of two with the same name, the later one counts */
  readonly faults: readonly FaultKind[];
  /** in the order in which they start; they bring the claims and the checkers */
  readonly workloads: readonly TargetWorkload[];
  /** further fields of a file, which the workloads find in the schedule */
  readonly settings?: z.ZodRawShape;
  /**
   * Whether a workload may record this operation before the first step, while it only monitors the nodes. `verify`
   * refuses a run that claims to be unsupported and has any other operation. Default: no operation is monitoring.
   */
  isMonitoring?(op: Op): boolean;
  /** @returns why the target cannot play these steps of one round; null: it can */
  findProblem?(steps: readonly ScheduledStep[]): string | null;
}
