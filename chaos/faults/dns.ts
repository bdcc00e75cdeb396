/** Drops the answers of the resolver: nodes cannot look up any name. */
import { z } from 'zod';
import type { Check } from '../core/fault.ts';
import { within } from '../backends/docker/network-rules.ts';
import type { NetworkRules } from '../backends/docker/network-rules.ts';
import type { FaultKind } from './kind.ts';
import { byRules } from '../backends/docker/network/rule-fault.ts';
import type { Ruling } from '../backends/docker/network/rule-plan.ts';
import { nodes } from './schema.ts';

const schema = z.strictObject({ kind: z.literal('dns'), nodes });

export const dns: FaultKind<typeof schema> = {
  schema,
  effect: 'blurred',
  proof: 'Names do not resolve. After the heal, they do.',
  trials: ([first = '']) => [{ name: 'dns', spec: { kind: 'dns', nodes: [first] } }],
  backends: {
    containers: byRules({
      by: 'nftables drops the answers of the DNS server.',
      tries: [{ kind: 'dns' }],
      anyProject: true,
      rules: rulingOf,
    }),
    processes: 'nodes on loopback use addresses, not names',
    simulated: null,
  },
};

function rulingOf({ nodes: names }: z.infer<typeof schema>): Ruling {
  return {
    kind: 'dns',
    means: `drop every answer of the resolver at ${names.join(', ')}`,
    blockOf: ({ name }) => (names.includes(name) ? { kind: 'dns' } : null),
    reachOf: () => null,
    measured: (rules) => lookUps(rules, names, false),
    healed: (rules) => lookUps(rules, names, true),
  };
}

/** Every node can resolve the name of its own service, but not always that of another. */
async function lookUps(
  { running }: NetworkRules,
  names: readonly string[],
  isWanted: boolean,
): Promise<readonly Check[]> {
  const checks = running
    .filter(({ name }) => names.includes(name))
    .map((node) =>
      within(node, async (sidecar) => {
        const found = await sidecar.resolves(node.serviceName);
        return {
          claim: found ? `${node.name} resolves names` : `${node.name} cannot resolve names`,
          holds: found === isWanted,
        };
      }),
    );
  return (await Promise.all(checks)).filter((check) => check !== null);
}
