/** Freezes nodes. Their sockets stay open, but nothing answers until they resume. */
import { say } from '../../kernel/messages/message.ts';
import { z } from 'zod';
import type { FaultKind } from '../kind.ts';
import { blowTo } from '../means/blow.ts';
import type { Blow } from '../means/blow.ts';
import { byTurn, endAll, hostsOf } from '../means/simulated.ts';
import { nodes } from '../schema.ts';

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
      onAdopted: true,
      make: (spec, site) => blowTo(spec.nodes, site.nodes, blowOf(spec)),
    },
    processes: {
      by: 'The lab sends SIGSTOP.',
      whyNot: ({ how }) => (how !== 'cgroup' ? null : say('unsupported.cgroup')),
      make: (spec, site) => blowTo(spec.nodes, site.nodes, blowOf({ ...spec, how: 'sigstop' })),
    },
    simulated: byTurn({
      turn: (spec, site) => {
        const struck = hostsOf(site, spec.nodes);
        return {
          begin: () => endAll(struck.map((host) => host.freeze())),
          checks: (isOn) => [
            {
              claim: say(isOn ? 'evidence.frozen' : 'evidence.thawed'),
              holds: struck.every(({ isStalled }) => isStalled === isOn),
            },
          ],
        };
      },
    }),
  },
};

function blowOf({ how }: z.infer<typeof schema>): Blow {
  return {
    kind: 'freeze',
    means: how === 'sigstop' ? 'SIGSTOP to every process of' : 'the control group freezer stops',
    back: 'resume {}',
    listenMs: SILENT_MS,
    strike: async (node) => ({ at: await node.freeze(how), runsSince: null }),
    mend: (node) => node.thaw(),
    checks: ({ name, state }, answer) => [
      { claim: say('evidence.processes-stopped', { node: name }), holds: state === 'frozen' },
      { claim: say('evidence.port-silent', { node: name, answer }), holds: answer === 'silent' },
    ],
  };
}
