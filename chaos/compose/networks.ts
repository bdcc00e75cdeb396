/**
 * Decides which network faults a compose project supports. That depends on which ports are UDP, and on which nodes have
 * no network of their own because of `network_mode`. Both facts are known before the project starts, so the lab can
 * reject a scenario early. Ports are identified by their role, which is the name that the target file gives them.
 */
import { isNetworkCapability } from '../core/cluster.ts';
import type { FaultSpec } from '../core/fault-spec.ts';
import { coversPort, getNamedNodes } from '../core/fault-spec.ts';
import { dropsPacketsFrom } from '../core/partitions.ts';
import { isTcp } from '../core/util/port.ts';
import { BUILT_IN_FAULTS } from '../faults/index.ts';
import { findNetworkOwner } from './project.ts';
import { formatNodeName, listNodeNames } from './target.ts';
import type { TargetDescription } from './target.ts';

/**
 * Maps each node that shares another node's network to that other node, the owner. A node without any network maps to
 * null. Nodes that own their network are not in the map.
 */
type NetworkOwners = ReadonlyMap<string, string | null>;

interface NetworkLayout {
  /** The roles of all UDP ports. */
  readonly udpRoles: readonly string[];
  /** Maps each node that owns a network to the roles of the TCP ports of all nodes in that network. */
  readonly tcpRolesByOwner: ReadonlyMap<string, readonly string[]>;
  readonly owners: NetworkOwners;
}

type TargetWithProject = Pick<TargetDescription, 'services' | 'project'>;

/** Computes the network layout. Until the compose files are read, every node counts as the owner of its network. */
export function computeNetworkLayout(target: TargetWithProject): NetworkLayout {
  const owners = computeNetworkOwners(target);
  const udpRoles: string[] = [];
  const tcpRolesByOwner = new Map<string, readonly string[]>();

  for (const [serviceName, service] of Object.entries(target.services)) {
    const tcpRoles: string[] = [];
    for (const [role, port] of Object.entries(service.ports)) {
      if (isTcp(port)) tcpRoles.push(role);
      else udpRoles.push(role);
    }

    for (const node of listNodeNames(serviceName, target)) {
      const owner = owners.get(node) ?? node;
      const earlierRoles = tcpRolesByOwner.get(owner) ?? [];
      tcpRolesByOwner.set(owner, [...earlierRoles, ...tcpRoles]);
    }
  }

  return { udpRoles, tcpRolesByOwner, owners };
}

/** Returns why the fault is impossible in this network layout, or null if the layout allows it. */
export function findNetworkFaultProblem(spec: FaultSpec, layout: NetworkLayout): string | null {
  const neededCapability = BUILT_IN_FAULTS.find(({ name }) => name === spec.kind)?.needs;
  if (!isNetworkCapability(neededCapability)) return null;

  const ownershipProblem = findOwnershipProblem(spec, layout.owners);
  if (ownershipProblem !== null) return ownershipProblem;

  if (spec.kind === 'link') return findMissingTcpPortProblem(spec, layout);
  if (spec.kind === 'latency') return findUdpPortProblem(spec, layout);
  return null;
}

function computeNetworkOwners({ services, project }: TargetWithProject): NetworkOwners {
  const owners = new Map<string, string | null>();
  if (project === undefined) return owners;

  // Compose attaches a service to the network of the owner's first replica. If the target file does not list the owner,
  // it has no node name, so its service name is used.
  const getOwnerNodeName = (ownerName: string): string => {
    const ownerService = services[ownerName];
    return ownerService === undefined ? ownerName : formatNodeName(ownerName, ownerService, 1);
  };

  for (const serviceName of Object.keys(services)) {
    const ownerName = findNetworkOwner(serviceName, project);
    if (ownerName === serviceName) continue;

    const ownerNode = ownerName === null ? null : getOwnerNodeName(ownerName);
    for (const node of listNodeNames(serviceName, { services })) owners.set(node, ownerNode);
  }
  return owners;
}

/** Reports a node that needs a network of its own for this fault, but does not have one. */
function findOwnershipProblem(spec: FaultSpec, owners: NetworkOwners): string | null {
  const node = getNamedNodes(spec).find((name) => owners.has(name) && needsOwnNetwork(name, spec, owners));
  if (node === undefined) return null;

  const owner = owners.get(node) ?? null;
  if (owner === null)
    return `${node} has no network, so a network fault cannot affect it. Use a kill or freeze step instead`;
  return (
    `${node} uses the network of ${owner}. List ${owner} under \`services\` in the target ` +
    `file and apply the fault to ${owner}, which affects both services`
  );
}

/** Reports a node of the fault whose network has none of the TCP ports that the fault selects. */
function findMissingTcpPortProblem(spec: FaultSpec, { tcpRolesByOwner }: NetworkLayout): string | null {
  const unreachableNode = spec.nodes?.find((node) => {
    const tcpRoles = tcpRolesByOwner.get(node);
    return tcpRoles !== undefined && !tcpRoles.some((role) => coversPort(spec, role));
  });
  if (unreachableNode === undefined) return null;
  return (
    `${unreachableNode} has no TCP port in the target file that this fault could affect. Add ` +
    'the port to the `ports` of its service, or choose another port'
  );
}

/** Reports a UDP port among the ports that the fault selects. */
function findUdpPortProblem(spec: FaultSpec, { udpRoles }: NetworkLayout): string | null {
  const udpRole = udpRoles.find((role) => coversPort(spec, role));
  if (udpRole === undefined) return null;
  return `a delay works on TCP only, but the port ${udpRole} is UDP. List only TCP ports in the step's \`ports\``;
}

/**
 * Checks whether the fault would need the node to have a network of its own. A network fault affects all containers
 * that share a network, so everything that the fault does to this node must also apply to the network's owner.
 *
 * @param node A node that is in `owners`, and therefore has no network of its own.
 */
function needsOwnNetwork(node: string, spec: FaultSpec, owners: NetworkOwners): boolean {
  // Returns the name unchanged for a node that owns its network or has none.
  const getOwner = (name: string): string => owners.get(name) ?? name;
  // A partition lists the nodes that it cuts off from all others in `isolated`. Other faults list theirs in `nodes`.
  const targetedNodes = spec.isolated ?? spec.nodes ?? [];

  if (targetedNodes.includes(node)) {
    const owner = getOwner(node);
    const hasNoNetwork = owner === node;
    return hasNoNetwork || !targetedNodes.includes(owner);
  }

  // The node is not targeted directly, but it may appear in the drop rules of a partition (`grudges`). These map each
  // receiver to the senders whose packets it drops.
  const dropRules = spec.grudges;
  if (dropRules === undefined) return false;

  const allCuts = Object.entries(dropRules).flatMap(([receiver, senders]) =>
    senders.map((sender) => ({ receiver, sender })),
  );
  const cutsBetweenNetworks = allCuts.filter(
    ({ receiver, sender }) => getOwner(receiver) !== getOwner(sender),
  );
  // If all cuts lie within one network, they have no effect. The partition then works only if it also isolates a node.
  if (cutsBetweenNetworks.length === 0) return targetedNodes.length === 0;

  // Every link of an isolated node counts as cut, even a link to an owner that the drop rules do not name.
  const isCut = (receiver: string, sender: string): boolean =>
    dropsPacketsFrom(dropRules, receiver, sender) ||
    targetedNodes.includes(receiver) ||
    targetedNodes.includes(sender);

  const cutsOfNode = cutsBetweenNetworks.filter(
    ({ receiver, sender }) => receiver === node || sender === node,
  );
  // Each of the node's cuts must also exist between the owners of the two networks.
  return cutsOfNode.some(({ receiver, sender }) => !isCut(getOwner(receiver), getOwner(sender)));
}
