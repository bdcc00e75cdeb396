/** Defines the fault `clock`, which makes the wall clock of running nodes jump, or run too fast or too slow. */
import { z } from 'zod';
import type { ClusterNode } from '../core/cluster.ts';
import type { FaultKind } from '../core/fault-kind.ts';
import type { InferSpec } from '../core/fault-spec.ts';
import { nodesSchema } from '../core/fault-spec.ts';
import type { EvidenceCheck } from '../core/fault.ts';
import { MACHINE_TIME } from '../core/util/time.ts';
import type { Time } from '../core/util/time.ts';
import { requireCapability } from './parts/required-capability.ts';
import { StepFault } from './parts/step-fault.ts';
import type { FaultSteps } from './parts/step-fault.ts';
import { createFaultPerNode } from './parts/composite-fault.ts';

/** The schemas of the fault's options. */
const fields = {
  nodes: nodesSchema,
  jumpMs: z
    .int()
    .min(-86_400_000)
    .max(86_400_000)
    .describe('The wall clock jumps by this many milliseconds. A negative value sets the clock back.'),
  driftPpm: z
    .int()
    .min(-500_000)
    .max(500_000)
    .describe(
      'The clock runs too fast by this many parts per million. A negative value slows the clock down.',
    ),
};
type ClockSpec = InferSpec<typeof fields>;

/** The number of parts per million (ppm) in a whole. */
const PPM_PER_WHOLE = 1e6;

export const clock: FaultKind<ClockSpec> = {
  name: 'clock',
  label: 'wrong clock',
  fields,
  needs: 'clock',
  // For the checkers: a node with a wrong clock keeps running, but may refuse writes.
  effect: 'no-writes',
  docs: { does: 'Changes the time that the node reads.', proof: 'The node reports the shifted time.' },
  createExamples: (layout) => ({
    jump: { nodes: [layout.nodes[0]], jumpMs: 20_000, driftPpm: 0 },
    drift: { nodes: [layout.nodes[0]], jumpMs: 0, driftPpm: 50_000 },
  }),
  findUnsupportedReason: ({ driftPpm }, cluster) => {
    if (driftPpm === 0) return null;

    const canAllClocksDrift = cluster.nodes.every((node) => node.clock?.canDrift);
    return canAllClocksDrift
      ? null
      : "the lab cannot change the speed of these nodes' clocks while the " +
          'nodes run. Set `driftPpm` to 0, and use only `jumpMs`';
  },
  create: (spec, cluster) =>
    createFaultPerNode(spec.nodes, cluster.nodes, (node) =>
      createClockFault(spec, node, cluster.time ?? MACHINE_TIME),
    ),
};

/** Creates the fault that shifts the clock of a single node. `labTime` is the lab's own, correct clock. */
function createClockFault(spec: ClockSpec, node: ClusterNode, labTime: Time): StepFault {
  const { jumpMs, driftPpm } = spec;
  const nodeClock = requireCapability(node.clock);
  // This is the number of milliseconds that the node's clock gains in each real millisecond.
  const driftRate = driftPpm / PPM_PER_WHOLE;
  let injectedAtMs = 0;

  // The container engine may run on another machine, so the node's clock may differ from the lab's clock even without
  // a fault. That difference is measured before the injection, and subtracted from all later measurements.
  let baselineOffsetMs = 0;
  const measureShiftMs = async (): Promise<number> => {
    const offsetMs = await nodeClock.measureOffsetMs();
    return offsetMs - baselineOffsetMs;
  };

  const steps: FaultSteps = {
    name: 'clock',
    // This text describes how the fault is produced.
    means: `the clock of ${node.name} jumps by ${jumpMs} ms and runs ${driftPpm} ppm fast`,
    inject: async () => {
      baselineOffsetMs = await nodeClock.measureOffsetMs();
      injectedAtMs = labTime.getEpochMs();
      await nodeClock.shift(jumpMs, driftRate);
    },
    checkActive: async () => {
      const elapsedMs = labTime.getEpochMs() - injectedAtMs;
      const expectedMs = jumpMs + driftRate * elapsedMs;
      // A measurement has an error of `uncertaintyMs`. In addition, the node may take `lagMs` to notice a change of its
      // clock. The tolerance allows for the drift during twice that lag.
      const toleranceMs = nodeClock.uncertaintyMs + Math.abs(driftRate) * 2 * nodeClock.lagMs;
      // A shift of up to twice the tolerance could be an error of measurement, so it would prove nothing.
      const isConclusive = Math.abs(expectedMs) > 2 * toleranceMs;

      const measuredMs = await measureShiftMs();
      return [checkShift(node.name, { measuredMs, expectedMs, toleranceMs, isConclusive })];
    },
    // This undoes the fault: no jump and no drift.
    lift: () => nodeClock.shift(0, 0),
    checkHealed: async () => {
      const measuredMs = await measureShiftMs();
      const toleranceMs = nodeClock.uncertaintyMs;
      return [checkShift(node.name, { measuredMs, expectedMs: 0, toleranceMs, isConclusive: true })];
    },
  };
  return new StepFault(steps, labTime);
}

/** Describes how far a node's clock is ahead, and how far it should be ahead. */
interface ShiftMeasurement {
  readonly measuredMs: number;
  readonly expectedMs: number;
  readonly toleranceMs: number;
  /** False if the expected shift is too small to distinguish from an error of measurement. The check then fails. */
  readonly isConclusive: boolean;
}

function checkShift(nodeName: string, measurement: ShiftMeasurement): EvidenceCheck {
  const { measuredMs, expectedMs, toleranceMs, isConclusive } = measurement;
  const isWithinTolerance = Math.abs(measuredMs - expectedMs) <= toleranceMs;

  const measuredText = Math.round(measuredMs).toString();
  const expectedRangeText = `${Math.round(expectedMs)} ± ${Math.round(toleranceMs)}`;
  return {
    claim: `${nodeName}: its clock is ${measuredText} ms ahead (expected: ${expectedRangeText} ms)`,
    holds: isConclusive && isWithinTolerance,
  };
}
