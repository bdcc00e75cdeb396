/**
 * Defines a schedule, which describes a run as plain data: which faults are injected, when and for how long, and which
 * claims the system must satisfy. A scenario creates a schedule from a seed. The lab (this fault injection tool) stores
 * the schedule, so that it can repeat the run, or find the fewest steps that still fail.
 *
 * The steps are grouped into rounds. After each round, the lab waits until the system has recovered.
 *
 * Several scenarios may run one after another on the same cluster. Each of them is then a chapter of the schedule.
 */
import { z } from 'zod';
import { FaultSpec, MAX_NODES } from '../fault-spec.ts';
import { RunClaims, Exceptions } from '../history/properties.ts';
import { Name } from '../util/files.ts';

const DAY_MS = 86_400_000;
export const MAX_SCHEDULE_STEPS = 10_000;

const DurationMs = z.number().min(0).max(DAY_MS);
const NodeNames = z.array(z.string().min(1).max(100)).min(1).max(MAX_NODES).readonly();
/** Fields whose meaning only the target (the system under test) knows. */
const CustomFields = z.record(z.string().max(100), z.unknown()).readonly();

const COMMON_STEP_FIELDS = {
  id: z.int().min(0),
  /** The number of the step's round. Default: 1. */
  round: z.int().min(1).optional(),
  /** The name of the chapter that the step belongs to. */
  chapter: Name.optional(),
  /** When the step begins, in ms since the start of its round. */
  at: DurationMs,
  /** How long the step lasts. */
  holdMs: DurationMs,
  /**
   * Set if the step targets the system's leader, which is not known in advance. The step is planned with this node name
   * as a placeholder for the leader. When the step begins, `swapInActualLeader` corrects the names.
   */
  leader: z.string().max(100).optional(),
};

export const ScheduledStep = z.discriminatedUnion('do', [
  z.strictObject({ ...COMMON_STEP_FIELDS, do: z.literal('fault'), spec: FaultSpec }).readonly(),
  // An action is a step that a workload of the target performs, such as an operator's command.
  z
    .strictObject({
      ...COMMON_STEP_FIELDS,
      do: z.literal('action'),
      action: Name,
      nodes: NodeNames,
      fields: CustomFields,
    })
    .readonly(),
]);
export type ScheduledStep = z.infer<typeof ScheduledStep>;
export type ScheduledFault = Extract<ScheduledStep, { readonly do: 'fault' }>;
export type ScheduledAction = Extract<ScheduledStep, { readonly do: 'action' }>;

export const Chapter = z.strictObject({
  name: Name,
  /** The description of the scenario. */
  says: z.string().max(1_000),
  claims: RunClaims,
  settings: CustomFields,
  /** Why this cluster cannot run the chapter. The field is absent unless the chapter is skipped. */
  skipped: z.string().max(2_000).optional(),
});
export type Chapter = z.infer<typeof Chapter>;

export const Schedule = z
  .strictObject({
    version: z.literal(1),
    seed: z.int().min(0).max(0xffff_ffff),
    nodes: NodeNames,
    /** The fields of the scenario that are specific to the target, such as the request rate of its clients. */
    settings: CustomFields,
    claims: RunClaims,
    /** The claims that are switched off, each with the reason. */
    exceptions: Exceptions,
    /** The chapters in the order in which they run. If there are chapters, each step names its chapter. */
    chapters: z.array(Chapter).max(1_000).readonly().optional(),
    /** The steps, sorted by round and then by time. */
    steps: z.array(ScheduledStep).max(MAX_SCHEDULE_STEPS).readonly(),
  })
  .readonly();
export type Schedule = z.infer<typeof Schedule>;

/** Returns the steps of each round, in the order of the rounds. A schedule without steps has one empty round. */
export function groupStepsByRound({ steps }: Pick<Schedule, 'steps'>): readonly (readonly ScheduledStep[])[] {
  if (steps.length === 0) return [[]];

  const stepsByRound = Map.groupBy(steps, (step) => step.round ?? 1);
  const sortedRounds = [...stepsByRound].toSorted(([roundA], [roundB]) => roundA - roundB);
  return sortedRounds.map(([, roundSteps]) => roundSteps);
}

/** Returns when the step is planned to end, in ms since its round began. */
export function getStepEndMs(step: Pick<ScheduledStep, 'at' | 'holdMs'>): number {
  return step.at + step.holdMs;
}

export function listFaultSpecs({ steps }: Pick<Schedule, 'steps'>): readonly FaultSpec[] {
  const faultSteps = steps.filter((step) => step.do === 'fault');
  return faultSteps.map((step) => step.spec);
}

/** Returns a copy of the step in which the names of the planned leader and the actual leader are exchanged. */
export function swapInActualLeader(step: ScheduledStep, actualLeader: string): ScheduledStep {
  const plannedLeader = step.leader ?? actualLeader;
  const swapNode = (node: string): string => {
    if (node === plannedLeader) return actualLeader;
    if (node === actualLeader) return plannedLeader;
    return node;
  };
  if (step.do === 'action') return { ...step, nodes: step.nodes.map(swapNode) };

  const spec = { ...step.spec };
  if (spec.nodes !== undefined) spec.nodes = spec.nodes.map(swapNode);
  // `isolated` lists the nodes that a partition cuts off from all others.
  if (spec.isolated !== undefined) spec.isolated = spec.isolated.map(swapNode);
  // The field `grudges` holds the drop rules of a partition: for each node, the nodes whose packets it drops.
  if (spec.grudges !== undefined) {
    const dropRules = Object.entries(spec.grudges).map(
      ([node, blockedNodes]) => [swapNode(node), blockedNodes.map(swapNode)] as const,
    );
    spec.grudges = Object.fromEntries(dropRules);
  }
  return { ...step, spec };
}
