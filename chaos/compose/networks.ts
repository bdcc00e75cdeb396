/** Which of a target's ports are UDP, and which of its nodes have no network of their own. */
import { isTcp } from '../core/util/port.ts';
import type { Networks } from '../lattice/cluster/cluster.ts';
import { networkOwnerOf } from './project.ts';
import { nodeNameOf } from './target.ts';
import type { Description } from './target.ts';

/** Before the compose files are read, every node counts as the owner of its network. */
export function networksOf({ services, project }: Pick<Description, 'services' | 'project'>): Networks {
  const ports = Object.values(services).flatMap((service) => Object.entries(service.ports));
  const owners = new Map<string, string | null>();
  for (const [name, service] of Object.entries(services)) {
    const owner = project === undefined ? name : networkOwnerOf(name, project);
    if (owner === name) continue;
    const listed = owner === null ? undefined : services[owner];
    // Compose joins the first replica.
    const node = owner !== null && listed !== undefined ? nodeNameOf(owner, listed, 1) : owner;
    for (let number = 1; number <= service.replicas; number += 1)
      owners.set(nodeNameOf(name, service, number), node);
  }
  return { udpRoles: ports.flatMap(([role, port]) => (isTcp(port) ? [] : role)), owners };
}
