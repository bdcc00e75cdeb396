/** The network faults that the layout of a project rules out. All of it is known before the project starts. */
import type { Networks } from '../lattice/cluster/cluster.ts';
import { holdsGrudge } from '../core/grudges.ts';
import { kindOf, namedBy } from './registry.ts';
import type { FaultSpec } from './registry.ts';
import { coversPort } from './schema.ts';

/** @returns null if the fault is possible in these networks */
export function whyNotOnNetworks(spec: FaultSpec, { udpRoles, owners }: Networks): string | null {
  const { containers } = kindOf(spec).backends;
  if (typeof containers === 'string' || !('rules' in containers)) return null;
  const node = namedBy(spec).find((name) => owners.has(name) && needsOwnNetwork(name, spec, owners));
  if (node !== undefined) {
    const owner = owners.get(node) ?? null;
    return owner === null
      ? `${node} has no network to disturb; kill or freeze it instead`
      : `${node} uses the network of ${owner}; list ${owner} in the target and aim the fault at it, which hits both`;
  }
  const role = spec.kind === 'latency' ? udpRoles.find((one) => coversPort(spec, one)) : undefined;
  return role === undefined
    ? null
    : `a delay works on TCP only, and the port ${role} is UDP; name the TCP ports in \`ports\``;
}

/** A fault of a network hits all containers in it. So it must not ask more of this node than of the network's owner. */
function needsOwnNetwork(node: string, spec: FaultSpec, owners: Networks['owners']): boolean {
  const ownerOf = (name: string): string => owners.get(name) ?? name;
  const owner = ownerOf(node);
  const names = spec.kind === 'partition' ? (spec.isolated ?? []) : namedBy(spec);
  if (names.includes(node)) return owner === node || !names.includes(owner);
  if (spec.kind !== 'partition') return false;
  const cuts = Object.entries(spec.grudges)
    .flatMap(([at, others]) => others.map((from) => [at, from] as const))
    .filter(([at, from]) => ownerOf(at) !== ownerOf(from));
  if (cuts.length === 0) return names.length === 0;
  // `isolated` nodes are also cut off from an owner that the target does not list.
  const isCut = (at: string, from: string): boolean =>
    holdsGrudge(spec.grudges, at, from) || names.includes(at) || names.includes(from);
  return cuts.some((cut) => cut.includes(node) && !isCut(ownerOf(cut[0]), ownerOf(cut[1])));
}
