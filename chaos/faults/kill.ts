/** `kill` ends nodes with SIGKILL, and `stop` with SIGTERM. At the heal, they start again with the state they had. */
import type { FaultKind } from '../core/fault-kind.ts';
import type { NodesSpec } from '../core/fault-spec.ts';
import type { ProcessSteps } from './parts/process.ts';
import { onProcesses } from './parts/process.ts';

export const kill: FaultKind<NodesSpec> = {
  ...createSignalFault('kill', 'killed', 'SIGKILL', (node) => node.kill()),
  exploreVariants: { kill: { rank: 6, victims: ['leader', 'majority', 'all', 'follower'] } },
  sweepVariants: {
    kill: { rank: 3, point: 'service', description: 'it is killed' },
    away: { rank: 6, point: 'service', description: 'it is away for 4 s', holdMs: 4_000, contrast: 'kill' },
  },
};

export const stop: FaultKind<NodesSpec> = {
  ...createSignalFault('stop', 'stopped', 'SIGTERM', async (node, time) => {
    const at = time.epochMs();
    await node.stop();
    return at;
  }),
  exploreVariants: { stop: { rank: 12, victims: ['leader', 'all'] } },
  sweepVariants: { stop: { rank: 8, point: 'service', description: 'it is stopped' } },
};

function createSignalFault(
  name: string,
  label: string,
  signal: string,
  inject: ProcessSteps['inject'],
): FaultKind<NodesSpec> {
  return {
    name,
    label,
    effect: 'stopped',
    docs: {
      does: `Sends ${signal}.`,
      proof: 'The process is gone. If the lab knows a request for it, that is refused.',
    },
    createExamples: ({ nodes: [first] }) => ({ 'one node': { nodes: [first] } }),
    create: (spec, cluster) =>
      onProcesses(spec.nodes, cluster, {
        kind: name,
        means: `${signal} to`,
        inject,
        heal: async (node) => (await node.start()).launchedAt,
        check: (node, { state }) => ({
          claim: `${node}: its processes are gone`,
          holds: state === 'stopped',
        }),
        port: { wanted: 'refused' },
      }),
  };
}
