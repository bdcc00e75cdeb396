/** The steps of the scenario `random`: one long run on one cluster, with the faults that the generator draws. */
import type { FaultKind } from '../fault-kind.ts';
import { ScenarioUnsupportedError } from '../lab.ts';
import { endOf } from '../nemesis/schedule.ts';
import { fileStep, plannedOf } from '../scenario/file-step.ts';
import type { Layout } from '../scenario/scenario.ts';
import type { PlanContext, PlannedStep } from '../scenario/scheduled.ts';
import { verbsOf } from '../scenario/verbs.ts';
import { shuffled } from '../util/seeded.ts';
import { FaultGenerator } from './generator.ts';
import type { DrawnFault, FaultChoice } from './generator.ts';

const DEFAULT_DURATION_MS = 60_000;
const HOLD_MIN_MS = 1_000;
/** Among fewer nodes, a bridge cuts a single link, which the nodes may never use. */
const SHAPE_NODES_MIN = 4;

/**
 * Draws one round after the other, and leaves out the faults that the cluster does not support. Without the recoveries
 * between them, all rounds end within the run's duration.
 *
 * @param peerPorts the roles of ports that a partition may cut alone. The nodes must use them with each other
 * @throws ScenarioUnsupportedError if the cluster supports none of the faults
 */
export function drawRandomSteps(
  context: PlanContext,
  kinds: readonly FaultKind[],
  peerPorts: readonly string[] = [],
): readonly PlannedStep[] {
  const generator = new FaultGenerator(kinds, { purpose: 'random', peerPorts });
  const stepSchema = fileStep(verbsOf({ faults: kinds, workloads: [] }), context.layout);
  const planIfSupported = (faults: readonly DrawnFault[]): readonly PlannedStep[] => {
    try {
      const fileSteps = generator.toSteps(faults).map((step) => stepSchema.parse(step));
      return takeSupported(plannedOf(fileSteps, context), context);
    } catch (error) {
      if (error instanceof ScenarioUnsupportedError) return [];
      throw error;
    }
  };

  // Without the shuffling, every short run would have the same faults.
  let choices = shuffled(listProvableChoices(generator, context.layout, peerPorts), context.random);
  let remainingMs = context.durationMs ?? DEFAULT_DURATION_MS;
  const drawn: DrawnFault[] = [];
  const steps: PlannedStep[] = [];
  while (choices.length > 0) {
    const faults = generator.drawRounds(choices, drawn, context.random);
    drawn.push(...faults);

    for (const fault of faults.filter(({ moment }) => moment === 'calm')) {
      // The last fault is shortened to fit, so that a short run has a fault too.
      const first = { ...fault, holdMs: Math.min(fault.holdMs, remainingMs - fault.at) };
      if (first.holdMs < HOLD_MIN_MS) return steps;

      const overlapping = faults.filter((other) => isProvableWithin(first, other, generator));
      const planned = planIfSupported([first, ...overlapping]);
      if (planned.length === 0) {
        choices = choices.filter(({ kind, who }) => kind !== first.kind || who !== first.who);
        continue;
      }

      remainingMs -= endOf(first);
      const round = (steps.at(-1)?.round ?? 0) + 1;
      steps.push(...planned.map((step) => ({ ...step, round })));
    }
  }
  throw new ScenarioUnsupportedError('this backend supports none of the faults');
}

/**
 * A partition is proven only if it stops the nodes' own packets. A shape such as a ring cuts only between the nodes
 * that clients use, and stateless replicas in front of a database never talk to each other.
 */
function listProvableChoices(
  generator: FaultGenerator,
  layout: Layout,
  peerPorts: readonly string[],
): readonly FaultChoice[] {
  const { nodes, servers } = layout;
  const areShapesProvable =
    peerPorts.length > 0 || (servers.length === nodes.length && nodes.length >= SHAPE_NODES_MIN);
  return generator
    .listChoices(layout)
    .filter((choice) => areShapesProvable || !generator.needsReplicas(choice));
}

/**
 * One unproven fault makes the whole run inconclusive. So the only overlap is a fault of a single node's process in the
 * middle of a partition, which has stopped packets by then.
 */
function isProvableWithin(first: DrawnFault, other: DrawnFault, generator: FaultGenerator): boolean {
  const isWithin = other.round === first.round && other.moment === 'overlap' && endOf(other) < endOf(first);
  return isWithin && generator.isPartition(first) && generator.isSignal(other) && other.who !== 'all';
}

/** Returns the steps before the first one that the cluster does not support. */
function takeSupported(
  steps: readonly PlannedStep[],
  { findUnsupportedReason }: PlanContext,
): readonly PlannedStep[] {
  const firstUnsupported = steps.findIndex(
    (step) => 'spec' in step && findUnsupportedReason(step.spec) !== null,
  );
  return firstUnsupported === -1 ? steps : steps.slice(0, firstUnsupported);
}
