/** `kill` ends nodes with SIGKILL, and `stop` with SIGTERM. At the heal, they start again with the state they had. */
import { say } from '../../kernel/messages/message.ts';
import { z } from 'zod';
import type { ClusterNode } from '../../kernel/cluster.ts';
import type { Breaking } from '../kind.ts';
import { blowTo } from '../means/blow.ts';
import type { Blow } from '../means/blow.ts';
import { byTurn, hostsOf } from '../means/simulated.ts';
import { nodes } from '../schema.ts';

export const kill = ending('kill', 'SIGKILL', (node) => node.kill());

export const stop = ending('stop', 'SIGTERM', async (node) => {
  const at = Date.now();
  await node.stop();
  return at;
});

/** @param end returns when the signal was sent, ms since the epoch */
function ending<Kind extends string>(
  kind: Kind,
  signal: string,
  end: (node: ClusterNode) => Promise<number>,
) {
  const blow: Blow = {
    kind,
    means: `${signal} to`,
    back: 'start {}',
    strike: async (node) => ({ at: await end(node), runsSince: null }),
    mend: async (node) => (await node.start()).launchedAt,
    checks: ({ name, state }, answer) => [
      { claim: say('evidence.processes-gone', { node: name }), holds: state === 'stopped' },
      { claim: say('evidence.port-closed', { node: name, answer }), holds: answer === 'refused' },
    ],
  };
  const by = `The lab sends ${signal}.`;
  const breaking: Breaking<{ readonly kind: Kind; readonly nodes: readonly string[] }> = {
    effect: 'stopped',
    proof: 'The port of the node refuses connections.',
    trials: ([first = '']) => [{ name: kind, spec: { kind, nodes: [first] } }],
    backends: {
      containers: { by, onAdopted: true, make: (spec, site) => blowTo(spec.nodes, site.nodes, blow) },
      processes: { by, make: (spec, site) => blowTo(spec.nodes, site.nodes, blow) },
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
  return { ...breaking, schema: z.strictObject({ kind: z.literal(kind), nodes }) };
}
