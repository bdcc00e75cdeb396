/**
 * Describes a DNS outage as nftables rules: the affected nodes drop all responses of their resolver. The lab verifies
 * the fault, and its end, by looking up a name from each affected node.
 */
import type { NodesSpec } from '../../../core/fault-spec.ts';
import type { EvidenceCheck } from '../../../core/fault.ts';
import type { NetworkRules, NetworkNode } from '../network-rules.ts';
import { runInNamespace } from '../network-rules.ts';
import type { RulePlan } from './rule-plan.ts';

export function createDnsPlan(spec: NodesSpec): RulePlan {
  const nodeNames = spec.nodes;

  return {
    kind: 'dns',
    mechanism: `drop every DNS response at ${nodeNames.join(', ')}`,
    // Returns what the node's firewall must block, or null if the node is not affected.
    findBlock: (node) => (nodeNames.includes(node.name) ? { kind: 'dns' } : null),
    // The lab also tests which nodes can connect to each other. Those tests use IP addresses, so this fault expects no
    // change in their results.
    findExpectedReach: () => null,
    measureEffect: (rules) => checkLookups(rules, nodeNames, { shouldResolve: false }),
    checkRecovery: (rules) => checkLookups(rules, nodeNames, { shouldResolve: true }),
  };
}

/** Checks that a DNS lookup has the expected result on each of the named nodes. Stopped nodes are skipped. */
async function checkLookups(
  rules: NetworkRules,
  nodeNames: readonly string[],
  { shouldResolve }: { readonly shouldResolve: boolean },
): Promise<readonly EvidenceCheck[]> {
  const nodes = rules.runningNodes.filter((node) => nodeNames.includes(node.name));
  const checks = await Promise.all(nodes.map((node) => checkLookup(node, shouldResolve)));
  return checks.filter((check) => check !== null);
}

/**
 * Looks up a name from the node's sidecar, a helper container in the node's network. Returns null if the node stops.
 */
function checkLookup(node: NetworkNode, shouldResolve: boolean): Promise<EvidenceCheck | null> {
  return runInNamespace(node, async (sidecar) => {
    // Without a fault, every node can resolve the name of its own service, but not always the name of another service.
    const isResolved = await sidecar.canResolve(node.serviceName);
    return {
      claim: isResolved ? `${node.name} resolves names` : `${node.name} cannot resolve names`,
      holds: isResolved === shouldResolve,
    };
  });
}
