/** A cluster that can be broken: a site of one of the backends, and the faults that are possible on it. */
import type { LabBackend, Backend } from '../kernel/cluster.ts';
import { FaultUnsupportedError } from '../kernel/fault.ts';
import type { Fault } from '../kernel/fault.ts';
import { english, say } from '../kernel/messages/message.ts';
import type { Localized } from '../kernel/messages/message.ts';
import { openSite } from '../backends/open.ts';
import type { AnySite, OpenOptions } from '../backends/open.ts';
import type { Equipment, Site } from '../backends/site.ts';
import { kindOf, namedBy } from './registry.ts';
import type { FaultSpec } from './registry.ts';

export interface Breakable {
  /** @returns null if this cluster supports the fault on this machine, else why not */
  supports(spec: FaultSpec): Localized | null;
  /** Nothing happens before `inject`. Throws FaultUnsupportedError with the reason that `supports` gives. */
  fault(spec: FaultSpec): Fault;
}

export type LabCluster = Site & Breakable;
/** A cluster of real nodes. */
export type Cluster = LabCluster & { readonly backend: Backend };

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
export function breakable<S extends AnySite>(site: S): S & Breakable {
  const supports = (spec: FaultSpec): Localized | null => whyNotHere(spec, site);
  const fault = (spec: FaultSpec): Fault => {
    const reason = supports(spec);
    if (reason !== null)
      throw new FaultUnsupportedError(`${spec.kind} is not supported here: ${english(reason)}`);
    return faultOn(spec, site);
  };
  return Object.assign(site, { supports, fault });
}

function faultOn(spec: FaultSpec, site: AnySite): Fault {
  const { containers, processes, simulated } = kindOf(spec).backends;
  const base = (other: FaultSpec): Fault => faultOn(other, site);
  if (site.backend === 'containers' && !('code' in containers)) return containers.make(spec, site, base);
  if (site.backend === 'processes' && !('code' in processes)) return processes.make(spec, site, base);
  if (site.backend === 'simulated' && simulated !== null) return simulated.make(spec, site, base);
  throw new FaultUnsupportedError(spec.kind);
}

function whyNotHere(spec: FaultSpec, { backend, nodes, equipment }: Site): Localized | null {
  const names = nodes.map(({ name }) => name);
  const missing = namedBy(spec).filter((name) => !names.includes(name));
  if (missing.length > 0)
    return say('unsupported.no-node', { missing: missing.join(', '), nodes: names.join(', ') });
  return whyNot(spec, backend, equipment);
}

/** @returns null if this backend supports the fault with this equipment, else why not */
export function whyNot(spec: FaultSpec, backend: LabBackend, equipment: Equipment): Localized | null {
  const { backends, needs } = kindOf(spec);
  const way = backends[backend];
  if (way === null) return say('unsupported.simulated', { kind: spec.kind });
  if ('code' in way) return way;
  if (equipment.isAdopted && !('onAdopted' in way)) return say('unsupported.adopted');
  return way.whyNot?.(spec, equipment) ?? (needs === undefined ? null : equipment.lacks[needs]);
}
