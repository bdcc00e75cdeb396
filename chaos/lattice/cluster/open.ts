/** A cluster that can be broken: a site of one of the backends, and the faults that are possible on it. */
import type { LabBackend, Backend } from '../../core/cluster.ts';
import { FaultUnsupportedError } from '../../core/fault.ts';
import type { Fault } from '../../core/fault.ts';
import type { ComposeCluster } from '../../backends/docker/cluster.ts';
import { openSite } from '../../backends/open.ts';
import type { AnySite, OpenOptions } from '../../backends/open.ts';
import type { Equipment, Site } from './cluster.ts';
import { whyNotOnDisks } from '../../faults/parts/disks.ts';
import { whyNotOnNetworks } from '../../faults/networks.ts';
import { kindOf, namedBy } from '../../faults/registry.ts';
import type { FaultSpec } from '../../faults/registry.ts';

export interface Breakable {
  /** @returns null if this cluster supports the fault on this machine, else why not */
  supports(spec: FaultSpec): string | null;
  /** Nothing happens before `inject`. Throws FaultUnsupportedError with the reason that `supports` gives. */
  fault(spec: FaultSpec): Fault;
}

export type LabCluster = Site & AnySite & Breakable;
/** A cluster of real nodes. */
export type Cluster = Extract<LabCluster, { readonly backend: Backend }>;

/** Throws BackendUnavailableError, NodeStartError, or the signal's reason. */
export async function openCluster(backend: Backend, options: OpenOptions): Promise<Cluster> {
  return breakable(await openSite(backend, options));
}

/** As `openCluster`, but also opens simulated clusters, which need a seed. */
export async function openLabCluster(
  backend: LabBackend,
  options: OpenOptions & { readonly seed: number },
): Promise<LabCluster> {
  return breakable(await openSite(backend, options));
}

/** Adds `supports` and `fault` to the site object, in place. */
export function breakable<S extends AnySite | ComposeCluster>(given: S): S & Breakable {
  // Another project is foreign, so it gets only the faults that need nothing of the lattice.
  const site = given as AnySite;
  const supports = (spec: FaultSpec): string | null => whyNotHere(spec, site);
  const fault = (spec: FaultSpec): Fault => {
    const reason = supports(spec);
    if (reason !== null) throw new FaultUnsupportedError(`${spec.kind} is not supported here: ${reason}`);
    return faultOn(spec, site);
  };
  return Object.assign(given, { supports, fault });
}

function faultOn(spec: FaultSpec, site: AnySite): Fault {
  const { containers, processes, simulated } = kindOf(spec).backends;
  const base = (other: FaultSpec): Fault => faultOn(other, site);
  if (site.backend === 'containers' && typeof containers !== 'string')
    return containers.make(spec, site, base);
  if (site.backend === 'processes' && typeof processes !== 'string') return processes.make(spec, site, base);
  if (site.backend === 'simulated' && simulated !== null) return simulated.make(spec, site, base);
  throw new FaultUnsupportedError(spec.kind);
}

function whyNotHere(spec: FaultSpec, site: AnySite): string | null {
  const { backend, nodes, equipment } = site;
  const names = nodes.map(({ name }) => name);
  const missing = namedBy(spec).filter((name) => !names.includes(name));
  if (missing.length > 0) return `there is no ${missing.join(', ')}; the nodes are ${names.join(', ')}`;
  const hasDisks = kindOf(spec).needs === 'disks' && site.backend === 'containers';
  const reason =
    whyNot(spec, backend, equipment) ?? (hasDisks ? whyNotOnDisks(namedBy(spec), site.nodes) : null);
  const { containers } = kindOf(spec).backends;
  if (reason !== null || site.backend !== 'containers' || typeof containers === 'string') return reason;
  return containers.rules?.(spec, equipment).whyNot?.(site.rules.running) ?? null;
}

/** @returns null if this backend supports the fault with this equipment, else why not */
export function whyNot(spec: FaultSpec, backend: LabBackend, equipment: Equipment): string | null {
  const { backends, needs } = kindOf(spec);
  const way = backends[backend];
  if (way === null) return `the simulator does not model ${spec.kind}`;
  if (typeof way === 'string') return way;
  if (equipment.isForeign && !('anyProject' in way && way.anyProject === true))
    return `${spec.kind} needs a lattice that the lab has started`;
  const role = ('ports' in spec ? spec.ports : undefined)?.find((one) => !equipment.portRoles.includes(one));
  if (role !== undefined) return `there is no port ${role}; the ports are ${equipment.portRoles.join(', ')}`;
  return (
    whyNotOnNetworks(spec, equipment.networks) ??
    way.whyNot?.(spec, equipment) ??
    (needs === undefined ? null : equipment.lacks[needs])
  );
}
