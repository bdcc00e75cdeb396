/**
 * Resolves the selector with which a step of a scenario file names its nodes, such as `leader` in `freeze: leader`. A
 * selector is a role, the name of a service, the name of a node, or a list of these. "Servers" are the nodes that
 * clients connect to.
 */
import { z } from 'zod';
import { toShuffled } from '../util/random.ts';
import { ScenarioUnsupportedError } from '../run-context.ts';
import type { PlanContext } from './definition.ts';
import type { Layout } from './scenario.ts';

/**
 * The roles that select servers by their position in `context.nodes`, with the arguments for `slice`. That list is
 * shuffled once per run, so such a role means the same nodes in all steps.
 */
const POSITION_ROLES: ReadonlyMap<string, readonly [start: number, end?: number]> = new Map([
  ['first', [0, 1]],
  ['second', [1, 2]],
  ['third', [2, 3]],
  ['others', [1]],
]);
/**
 * The roles that depend on which node leads when the step begins. Both `minority` and `majority` include the leader.
 */
const LEADER_DEPENDENT_ROLES = ['leader', 'follower', 'minority', 'majority'];
// `one` is a random server, `all` is all nodes at once, and `each` repeats the step for every server.
const ROLES = [...LEADER_DEPENDENT_ROLES, 'one', 'all', 'each', ...POSITION_ROLES.keys()];

const SelectorName = z.string().min(1).max(100);
export const NodeSelector = z
  .union(
    [SelectorName, z.array(SelectorName).min(1).max(20)],
    'must name nodes, such as leader or [first, second]',
  )
  .describe(`${ROLES.join(', ')}, the name of a service or a node, or a list of these`);
export type NodeSelector = z.infer<typeof NodeSelector>;

export interface NodeSelection {
  readonly nodes: readonly string[];
  /**
   * The placeholder for the leader, if the selection depends on the leader. The real leader is unknown while steps are
   * planned. When the step begins, the placeholder's name and the real leader's name are swapped in the step's nodes.
   */
  readonly leader?: string;
}

/** Returns why the selector is invalid for this cluster, or null if it is valid. */
export function findSelectorProblem(selector: NodeSelector, { services, nodes }: Layout): string | null {
  const knownNames = [...new Set([...ROLES, ...services.keys(), ...nodes])];
  const unknownName = toNameList(selector).find((name) => !knownNames.includes(name));
  if (unknownName !== undefined)
    return (
      `${unknownName} is not one of ${knownNames.join(', ')}. To inject faults into ` +
      'another service, list it under `services` in the target file'
    );

  if (Array.isArray(selector) && selector.includes('each'))
    return '`each` cannot be part of a list. Use it alone';
  return null;
}

/**
 * Resolves a selector to nodes.
 *
 * @returns a single selection, except that the role `each` gives one selection for each node that serves clients
 * @throws ScenarioUnsupportedError if a role matches no node, because the cluster is too small
 */
export function resolveSelector(selector: NodeSelector, context: PlanContext): readonly NodeSelection[] {
  const { layout, nodes: servers, random } = context;
  // A service or a node may have the same name as a role, such as `leader`. The name then does not mean the role.
  const isRole = (name: string): boolean => findNodesByName(name, layout) === undefined;
  if (selector === 'each' && isRole(selector)) return servers.map((node) => ({ nodes: [node] }));

  const names = toNameList(selector);
  const roles = names.filter(isRole);
  const dependsOnLeader = roles.some((role) => LEADER_DEPENDENT_ROLES.includes(role));
  // `one` and the leader-dependent roles select from a new random order in each step.
  const needsShuffle = dependsOnLeader || roles.includes('one');
  const reshuffledServers = needsShuffle ? toShuffled(servers, random) : servers;
  const nodesByRole = assignRoles(context, reshuffledServers);

  const selectedNodes = names.flatMap((name) => {
    const matchingNodes = findNodesByName(name, layout) ?? nodesByRole.get(name) ?? [];
    if (matchingNodes.length > 0) return matchingNodes;
    throw new ScenarioUnsupportedError(
      `the selector ${name} matches no node in a cluster of ${servers.length} ` +
        'nodes. Use more nodes (--nodes), or another selector',
    );
  });
  const nodes = [...new Set(selectedNodes)];

  const [leader] = reshuffledServers;
  return dependsOnLeader && leader !== undefined ? [{ nodes, leader }] : [{ nodes }];
}

function toNameList(selector: NodeSelector): readonly string[] {
  return Array.isArray(selector) ? selector : [selector];
}

/** Returns the nodes of the service with this name, or the node with this name, or undefined if neither exists. */
function findNodesByName(name: string, layout: Layout): readonly string[] | undefined {
  const serviceNodes = layout.services.get(name);
  if (serviceNodes !== undefined) return serviceNodes;
  return layout.nodes.includes(name) ? [name] : undefined;
}

/**
 * Returns the nodes that each role selects.
 *
 * @param reshuffledServers the servers in the order chosen for this one step. The first stands in for the leader.
 */
function assignRoles(
  context: PlanContext,
  reshuffledServers: readonly string[],
): ReadonlyMap<string, readonly string[]> {
  const majoritySize = Math.floor(reshuffledServers.length / 2) + 1;
  const minoritySize = reshuffledServers.length - majoritySize;
  const nodesByRole = new Map([
    ['leader', reshuffledServers.slice(0, 1)],
    ['follower', reshuffledServers.slice(1, 2)],
    ['one', reshuffledServers.slice(0, 1)],
    ['minority', reshuffledServers.slice(0, minoritySize)],
    ['majority', reshuffledServers.slice(0, majoritySize)],
    ['all', context.layout.nodes],
  ]);

  for (const [role, [start, end]] of POSITION_ROLES) nodesByRole.set(role, context.nodes.slice(start, end));
  return nodesByRole;
}
