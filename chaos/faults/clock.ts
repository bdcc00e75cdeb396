/** Changes the wall clock of running nodes: it jumps, or runs too fast or too slow. */
import { z } from 'zod';
import type { ClusterNode } from '../core/cluster.ts';
import type { FaultKind } from '../core/fault-kind.ts';
import type { InferSpec } from '../core/fault-spec.ts';
import { nodes } from '../core/fault-spec.ts';
import type { EvidenceCheck } from '../core/fault.ts';
import { MACHINE_TIME } from '../core/util/time.ts';
import type { Time } from '../core/util/time.ts';
import { offered } from './parts/offered.ts';
import { StepFault } from './parts/steps.ts';
import type { FaultSteps } from './parts/steps.ts';
import { createFaultPerNode } from './parts/together.ts';

const fields = {
  nodes,
  jumpMs: z.int().min(-86_400_000).max(86_400_000).describe('the wall clock jumps by this much'),
  driftPpm: z.int().min(-500_000).max(500_000).describe('how much too fast it runs, in ppm'),
};

export const clock: FaultKind<InferSpec<typeof fields>> = {
  name: 'clock',
  label: 'wrong clock',
  fields,
  needs: 'clock',
  effect: 'no-writes',
  docs: { does: 'Changes the time that the node reads.', proof: 'The node reports the shifted time.' },
  createExamples: ({ nodes: [first] }) => ({
    jump: { nodes: [first], jumpMs: 20_000, driftPpm: 0 },
    drift: { nodes: [first], jumpMs: 0, driftPpm: 50_000 },
  }),
  findUnsupportedReason: ({ driftPpm }, cluster) =>
    driftPpm === 0 || cluster.nodes.every((node) => node.clock?.canDrift)
      ? null
      : 'these clocks cannot start to drift during a run',
  create: (spec, cluster) =>
    createFaultPerNode(spec.nodes, cluster.nodes, (node) =>
      wrongClock(spec, node, cluster.time ?? MACHINE_TIME),
    ),
};

function wrongClock(
  { jumpMs, driftPpm }: InferSpec<typeof fields>,
  node: ClusterNode,
  time: Time,
): StepFault {
  const [own, drift] = [offered(node.clock), driftPpm / 1e6];
  let since = 0;
  /** The engine may run on another machine, whose clock differs from the lab's. */
  let baselineMs = 0;
  const offMs = async (): Promise<number> => (await own.offsetMs()) - baselineMs;
  const steps: FaultSteps = {
    name: 'clock',
    means: `the clock of ${node.name} jumps by ${jumpMs} ms and runs ${driftPpm} ppm fast`,
    inject: async () => {
      baselineMs = await own.offsetMs();
      since = time.epochMs();
      await own.shift(jumpMs, drift);
    },
    checkActive: async () => {
      const wanted = jumpMs + drift * (time.epochMs() - since);
      const slack = own.errorMs + Math.abs(drift) * 2 * own.lagMs;
      // A smaller difference may be an error of measurement and proves nothing.
      return [offCheck(node.name, await offMs(), wanted, slack, Math.abs(wanted) > 2 * slack)];
    },
    lift: () => own.shift(0, 0),
    checkHealed: async () => [offCheck(node.name, await offMs(), 0, own.errorMs, true)],
  };
  return new StepFault(steps, time);
}

function offCheck(
  node: string,
  offMs: number,
  wantedMs: number,
  slackMs: number,
  isLarge: boolean,
): EvidenceCheck {
  return {
    claim: `${node}: clock ${Math.round(offMs)} ms ahead (${Math.round(wantedMs)} ± ${Math.round(slackMs)} wanted)`,
    holds: isLarge && Math.abs(offMs - wantedMs) <= slackMs,
  };
}
