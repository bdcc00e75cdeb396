/** Freezes nodes. Their sockets stay open, but nothing answers until they resume. */
import { z } from 'zod';
import type { FaultKind } from './kind.ts';
import { onProcesses } from './parts/process.ts';
import type { ProcessSteps } from './parts/process.ts';
import { byTurn, endAll, hostsOf } from '../lattice/cluster/simulated/network.ts';
import { nodes } from './schema.ts';

const schema = z.strictObject({
  kind: z.literal('freeze'),
  nodes,
  how: z
    .enum(['sigstop', 'cgroup'])
    .optional()
    .describe('default: the freezer of its control group, if it has one'),
});

/** Far longer than a healthy node needs to answer, but short enough for a check in every round. */
const SILENT_MS = 250;

export const freeze: FaultKind<typeof schema> = {
  schema,
  effect: 'frozen',
  proof: 'The port of the node accepts connections, but nothing answers.',
  trials: ([first = '']) => [
    { name: 'freeze: signal', spec: { kind: 'freeze', nodes: [first], how: 'sigstop' } },
    { name: 'freeze: control group', spec: { kind: 'freeze', nodes: [first], how: 'cgroup' } },
  ],
  backends: {
    containers: {
      by: 'The lab sends SIGSTOP, or uses the cgroup freezer.',
      anyProject: true,
      whyNot: ({ how }, { isForeign }) =>
        how === 'sigstop' && isForeign ? 'only the control group freezer works in any container' : null,
      make: (spec, site) => onProcesses(spec.nodes, site.nodes, stepsOf(spec)),
    },
    processes: {
      by: 'The lab sends SIGSTOP.',
      whyNot: ({ how }) => (how !== 'cgroup' ? null : 'these processes have no control group of their own'),
      make: (spec, site) => onProcesses(spec.nodes, site.nodes, stepsOf({ ...spec, how: 'sigstop' })),
    },
    simulated: byTurn({
      turn: (spec, site) => {
        const struck = hostsOf(site, spec.nodes);
        return {
          begin: () => endAll(struck.map((host) => host.freeze())),
          checks: (isOn) => [
            {
              claim: isOn ? 'the nodes are frozen' : 'the nodes run again',
              holds: struck.every(({ isStalled }) => isStalled === isOn),
            },
          ],
        };
      },
    }),
  },
};

function stepsOf({ how }: z.infer<typeof schema>): ProcessSteps {
  return {
    kind: 'freeze',
    means: how === 'sigstop' ? 'SIGSTOP to every process of' : 'the control group freezer stops',
    inject: (node) => node.freeze(how),
    heal: (node) => node.thaw(),
    check: (node, { state }) => ({
      claim: `${node}: its processes are stopped`,
      holds: state === 'frozen',
    }),
    port: { wanted: 'silent', limitMs: SILENT_MS },
  };
}
