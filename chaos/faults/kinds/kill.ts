/** Kills nodes with SIGKILL. When the fault is lifted, they start again with the state that they had. */
import { say } from '../../kernel/messages/message.ts';
import { z } from 'zod';
import type { FaultKind } from '../kind.ts';
import { blowTo } from '../means/blow.ts';
import type { Blow } from '../means/blow.ts';
import { byTurn, hostsOf } from '../means/simulated.ts';
import { nodes } from '../schema.ts';

const schema = z.strictObject({ kind: z.literal('kill'), nodes });

const BLOW: Blow = {
  kind: 'kill',
  means: 'SIGKILL to every process of',
  back: 'start {}',
  strike: async (node) => ({ at: await node.kill(), runsSince: null }),
  mend: async (node) => (await node.start()).launchedAt,
  checks: ({ name, state }, answer) => [
    { claim: say('evidence.processes-gone', { node: name }), holds: state === 'stopped' },
    { claim: say('evidence.port-closed', { node: name, answer }), holds: answer === 'refused' },
  ],
};

export const kill: FaultKind<typeof schema> = {
  schema,
  effect: 'stopped',
  proof: 'The port of the node refuses connections.',
  trials: ([first = '']) => [{ name: 'kill', spec: { kind: 'kill', nodes: [first] } }],
  backends: {
    containers: {
      by: 'The lab sends SIGKILL.',
      onAdopted: true,
      make: (spec, site) => blowTo(spec.nodes, site.nodes, BLOW),
    },
    processes: { by: 'The lab sends SIGKILL.', make: (spec, site) => blowTo(spec.nodes, site.nodes, BLOW) },
    simulated: byTurn({
      turn: (spec, site) => {
        const struck = hostsOf(site, spec.nodes);
        return {
          begin: () => {
            for (const host of struck) host.kill();
            return () => {
              for (const host of struck) if (!host.isUp) host.start();
            };
          },
          checks: (isOn) => [
            {
              claim: say(isOn ? 'evidence.down' : 'evidence.up'),
              holds: struck.every(({ isUp }) => isUp !== isOn),
            },
          ],
        };
      },
    }),
  },
};
