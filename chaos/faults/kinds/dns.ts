/** Drops the answers of the resolver: nodes cannot look up any name. */
import { say } from '../../kernel/messages/message.ts';
import { z } from 'zod';
import type { Check } from '../../kernel/fault.ts';
import { DISCOVERY_NAME } from '../../backends/ports.ts';
import type { NetworkRules } from '../../backends/containers/network-rules.ts';
import type { FaultKind } from '../kind.ts';
import { byRules } from '../means/rules.ts';
import type { Ruling } from '../means/ruling.ts';
import { nodes } from '../schema.ts';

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
      rules: (spec) => dnsRuling(spec.nodes, DISCOVERY_NAME),
    }),
    processes: say('unsupported.dns'),
    simulated: null,
  },
};

/** @param known a name that these containers can resolve without the fault */
export function dnsRuling(struck: readonly string[], known: string): Ruling {
  return {
    kind: 'dns',
    means: `drop every answer of the resolver at ${struck.join(', ')}`,
    blockOf: ({ name }) => (struck.includes(name) ? { kind: 'dns' } : null),
    reachOf: () => null,
    measured: (rules) => lookUps(rules, struck, known, false),
    healed: (rules) => lookUps(rules, struck, known, true),
  };
}

async function lookUps(
  { running }: NetworkRules,
  struck: readonly string[],
  known: string,
  isWanted: boolean,
): Promise<readonly Check[]> {
  return Promise.all(
    running
      .filter(({ name }) => struck.includes(name))
      .map(async ({ name, sidecar }) => {
        const found = await sidecar.resolves(known);
        return {
          claim: say(found ? 'evidence.resolves' : 'evidence.resolves-not', { node: name }),
          holds: found === isWanted,
        };
      }),
  );
}
