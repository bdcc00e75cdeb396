/** The capability `dns`: nftables drops the answers of the resolver. */
import type { NodesSpec } from '../../../core/fault-spec.ts';
import type { EvidenceCheck } from '../../../core/fault.ts';
import type { NetworkRules } from '../network-rules.ts';
import { within } from '../network-rules.ts';
import type { RulePlan } from './rule-plan.ts';

export function dnsPlan({ nodes: names }: NodesSpec): RulePlan {
  return {
    kind: 'dns',
    means: `drop every answer of the resolver at ${names.join(', ')}`,
    findBlock: ({ name }) => (names.includes(name) ? { kind: 'dns' } : null),
    findExpectedReach: () => null,
    measured: (rules) => lookUps(rules, names, false),
    healed: (rules) => lookUps(rules, names, true),
  };
}

/** Every node can resolve the name of its own service, but not always that of another. */
async function lookUps(
  { running }: NetworkRules,
  names: readonly string[],
  isWanted: boolean,
): Promise<readonly EvidenceCheck[]> {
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
