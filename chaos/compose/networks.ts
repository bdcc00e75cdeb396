/**
 * Which of a target's ports are UDP, which of its nodes have no network of their own, and which network faults that
 * rules out. All of it is known before the project starts.
 */
import { isNetworkCapability } from '../core/cluster.ts';
import type { FaultSpec } from '../core/fault-spec.ts';
import { coversPort, getNamedNodes } from '../core/fault-spec.ts';
import { dropsPacketsFrom } from '../core/grudges.ts';
import { isTcp } from '../core/util/port.ts';
import { BUILT_IN_FAULTS } from '../faults/index.ts';
import { networkOwnerOf } from './project.ts';
import { nodeNameOf, nodeNamesOf } from './target.ts';
import type { Description } from './target.ts';

interface Networks {
  /** the roles of the UDP ports */
  readonly udpRoles: readonly string[];
  /** by node: the roles of the TCP ports in its network */
  readonly tcpRoles: ReadonlyMap<string, readonly string[]>;
  /** for each node without a network of its own: whose network it uses; null: none */
  readonly owners: ReadonlyMap<string, string | null>;
}

/** Before the compose files are read, every node counts as the owner of its network. */
export function networksOf({ services, project }: Pick<Description, 'services' | 'project'>): Networks {
  const ports = Object.values(services).flatMap((service) => Object.entries(service.ports));
  const owners = new Map<string, string | null>();
  for (const name of Object.keys(services)) {
    const owner = project === undefined ? name : networkOwnerOf(name, project);
    if (owner === name) continue;
    const listed = owner === null ? undefined : services[owner];
    // Compose joins the first replica.
    const node = owner !== null && listed !== undefined ? nodeNameOf(owner, listed, 1) : owner;
    for (const sharer of nodeNamesOf(name, { services })) owners.set(sharer, node);
  }
  const tcpRoles = new Map<string, readonly string[]>();
  for (const [name, service] of Object.entries(services))
    for (const owner of nodeNamesOf(name, { services }).map((node) => owners.get(node) ?? node)) {
      const roles = Object.entries(service.ports).flatMap(([role, port]) => (isTcp(port) ? role : []));
      tcpRoles.set(owner, [...(tcpRoles.get(owner) ?? []), ...roles]);
    }
  return { udpRoles: ports.flatMap(([role, port]) => (isTcp(port) ? [] : role)), tcpRoles, owners };
}

/** @returns null if the fault is possible in these networks */
export function whyNotOnNetworks(spec: FaultSpec, { udpRoles, tcpRoles, owners }: Networks): string | null {
  const needs = BUILT_IN_FAULTS.find(({ name }) => name === spec.kind)?.needs;
  if (!isNetworkCapability(needs)) return null;
  const node = getNamedNodes(spec).find((name) => owners.has(name) && needsOwnNetwork(name, spec, owners));
  if (node !== undefined) {
    const owner = owners.get(node) ?? null;
    return owner === null
      ? `${node} has no network to disturb; kill or freeze it instead`
      : `${node} uses the network of ${owner}; list ${owner} in the target and aim the fault at it, which hits both`;
  }
  const closed =
    spec.kind === 'link'
      ? spec.nodes?.find((name) => tcpRoles.get(name)?.some((one) => coversPort(spec, one)) === false)
      : undefined;
  if (closed !== undefined) return `${closed} has no such TCP port in the target, so nothing can dial it`;
  const role = spec.kind === 'latency' ? udpRoles.find((one) => coversPort(spec, one)) : undefined;
  return role === undefined
    ? null
    : `a delay works on TCP only, and the port ${role} is UDP; name the TCP ports in \`ports\``;
}

/** A fault of a network hits all containers in it. So it must not ask more of this node than of the network's owner. */
function needsOwnNetwork(node: string, spec: FaultSpec, owners: Networks['owners']): boolean {
  const ownerOf = (name: string): string => owners.get(name) ?? name;
  const owner = ownerOf(node);
  const { grudges } = spec;
  const names = spec.isolated ?? spec.nodes ?? [];
  if (names.includes(node)) return owner === node || !names.includes(owner);
  if (grudges === undefined) return false;
  const cuts = Object.entries(grudges)
    .flatMap(([at, others]) => others.map((from) => [at, from] as const))
    .filter(([at, from]) => ownerOf(at) !== ownerOf(from));
  if (cuts.length === 0) return names.length === 0;
  // `isolated` nodes are also cut off from an owner that the target does not list.
  const isCut = (at: string, from: string): boolean =>
    dropsPacketsFrom(grudges, at, from) || names.includes(at) || names.includes(from);
  return cuts.some((cut) => cut.includes(node) && !isCut(ownerOf(cut[0]), ownerOf(cut[1])));
}
