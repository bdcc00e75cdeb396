/**
 * Changes the wall clock of running nodes: it jumps, or runs too fast or too slow. libfaketime does this between the
 * node and its libc. The monotonic clock stays right, as on a real machine.
 */
import { z } from 'zod';
import type { Check } from '../core/fault.ts';
import { CLOCK_READ_EVERY_MS } from '../backends/lab-node.ts';
import type { EquippedNode } from '../backends/lab-node.ts';
import type { FaultKind } from './kind.ts';
import { byTurn, hostsOf } from '../lattice/cluster/simulated/network.ts';
import { StepFault } from './parts/steps.ts';
import { onEach } from './parts/together.ts';
import { nodes } from './schema.ts';

const schema = z.strictObject({
  kind: z.literal('clock'),
  nodes,
  jumpMs: z.int().min(-86_400_000).max(86_400_000).describe('the wall clock jumps by this much'),
  driftPpm: z.int().min(-500_000).max(500_000).describe('how much too fast it runs, in ppm'),
});

/** measurement error of reading a node's clock over HTTP on a busy machine */
const ERROR_MS = 100;
const SAMPLES = 3;

export const clock: FaultKind<typeof schema> = {
  schema,
  effect: 'no-writes',
  needs: 'clocks',
  proof: 'The node reports the shifted time.',
  trials: ([first = '']) => [
    { name: 'clock: jump', spec: { kind: 'clock', nodes: [first], jumpMs: 20_000, driftPpm: 0 } },
    { name: 'clock: drift', spec: { kind: 'clock', nodes: [first], jumpMs: 0, driftPpm: 50_000 } },
  ],
  backends: {
    containers: {
      by: 'The library libfaketime changes the time that the node reads.',
      make: (spec, site) => onEach(spec.nodes, site.nodes, (node) => wrongClock(spec, node)),
    },
    processes: 'this fault needs containers',
    simulated: byTurn({
      whyNot: ({ driftPpm }) =>
        driftPpm === 0 ? null : 'a simulated clock cannot start to drift during a run',
      turn: ({ nodes: names, jumpMs }, site) => {
        const struck = hostsOf(site, names);
        return {
          begin: () => {
            for (const host of struck) host.clockOffsetMs += jumpMs;
            return () => {
              for (const host of struck) host.clockOffsetMs -= jumpMs;
            };
          },
        };
      },
    }),
  },
};

export type ClockNode = Pick<EquippedNode, 'name' | 'launchedAt' | 'setClock' | 'time'>;

export function wrongClock(
  { jumpMs, driftPpm }: Pick<z.infer<typeof schema>, 'jumpMs' | 'driftPpm'>,
  node: ClockNode,
): StepFault {
  const drift = driftPpm / 1e6;
  let since = Date.now();
  /** The engine may run on another machine, whose clock differs from the lab's. */
  let baselineMs = 0;
  const offMs = async (): Promise<number> => (await offsetOf(node)) - baselineMs;
  return new StepFault({
    name: 'clock',
    means: `libfaketime: the clock of ${node.name} jumps by ${jumpMs} ms and runs ${driftPpm} ppm fast`,
    inject: async () => {
      baselineMs = await offsetOf(node);
      since = Date.now();
      await node.setClock(faketime(jumpMs, drift, since - node.launchedAt));
    },
    inForce: async () => {
      const wanted = jumpMs + drift * (Date.now() - since);
      const slack = ERROR_MS + Math.abs(drift) * 2 * CLOCK_READ_EVERY_MS;
      // A smaller difference may be an error of measurement and proves nothing.
      return [offCheck(node.name, await offMs(), wanted, slack, Math.abs(wanted) > 2 * slack)];
    },
    lift: () => node.setClock(faketime(0, 0, 0)),
    healed: async () => [offCheck(node.name, await offMs(), 0, ERROR_MS, true)],
  });
}

/**
 * The line for libfaketime's file. libfaketime applies a rate from the start of the process. The offset cancels the
 * drift up to now, so that the clock only begins to drift now.
 */
export function faketime(jumpMs: number, drift: number, ageMs: number): string {
  const offset = (jumpMs - drift * ageMs) / 1000;
  const sign = offset < 0 ? '-' : '+';
  // Always write a rate, or libfaketime keeps the previous one.
  return `${sign}${Math.abs(offset).toFixed(3)} x${(1 + drift).toFixed(6)}`;
}

/** Of a few answers, the quickest has the smallest error. @returns NaN if it does not answer */
async function offsetOf(node: ClockNode): Promise<number> {
  let best = { tookMs: Infinity, offMs: Number.NaN };
  for (let sample = 0; sample < SAMPLES; sample += 1) {
    const asked = Date.now();
    const said = await node.time();
    const tookMs = Date.now() - asked;
    if (said !== null && tookMs < best.tookMs) best = { tookMs, offMs: said - asked - tookMs / 2 };
  }
  return best.offMs;
}

function offCheck(node: string, offMs: number, wantedMs: number, slackMs: number, tells: boolean): Check {
  return {
    claim: `${node}: clock ${Math.round(offMs)} ms ahead (${Math.round(wantedMs)} ± ${Math.round(slackMs)} wanted)`,
    holds: tells && Math.abs(offMs - wantedMs) <= slackMs,
  };
}
