/** A cluster that can be broken: a site of one of the worlds, and the faults that are possible on it. */
import type { LabWorld, World } from '../kernel/cluster.ts';
import { FaultUnsupportedError } from '../kernel/fault.ts';
import type { Fault } from '../kernel/fault.ts';
import { english, say } from '../kernel/messages/message.ts';
import type { Spoken } from '../kernel/messages/message.ts';
import { openSite } from '../worlds/open.ts';
import type { AnySite, OpenOptions } from '../worlds/open.ts';
import type { Equipment, Site } from '../worlds/site.ts';
import { kindOf, namedBy } from './registry.ts';
import type { FaultSpec } from './registry.ts';

export interface Breakable {
  /** @returns null if this cluster supports the fault on this machine, else why not */
  supports(spec: FaultSpec): Spoken | null;
  /** Nothing happens before `inject`. Throws FaultUnsupportedError with the reason that `supports` gives. */
  fault(spec: FaultSpec): Fault;
}

export type LabCluster = Site & Breakable;
/** A cluster of real nodes. */
export type Cluster = LabCluster & { readonly world: World };

/** Throws WorldUnavailableError, NodeStartError, or the signal's reason. */
export async function openCluster(world: World, options: OpenOptions): Promise<Cluster> {
  return breakable(await openSite(world, options));
}

/** As `openCluster`, but also opens simulated clusters, which need a seed. */
export async function openLabCluster(
  world: LabWorld,
  options: OpenOptions & { readonly seed: number },
): Promise<LabCluster> {
  return breakable(await openSite(world, options));
}

/** Adds `supports` and `fault` to the site object, in place. */
export function breakable<S extends AnySite>(site: S): S & Breakable {
  const supports = (spec: FaultSpec): Spoken | null => whyNotHere(spec, site);
  const fault = (spec: FaultSpec): Fault => {
    const reason = supports(spec);
    if (reason !== null)
      throw new FaultUnsupportedError(`${spec.kind} is not supported here: ${english(reason)}`);
    return faultOn(spec, site);
  };
  return Object.assign(site, { supports, fault });
}

function faultOn(spec: FaultSpec, site: AnySite): Fault {
  const { containers, processes, simulated } = kindOf(spec).worlds;
  if (site.world === 'containers' && !('code' in containers)) return containers.make(spec, site);
  if (site.world === 'processes' && !('code' in processes)) return processes.make(spec, site);
  if (site.world === 'simulated' && simulated !== null) return simulated.make(spec, site);
  throw new FaultUnsupportedError(spec.kind);
}

function whyNotHere(spec: FaultSpec, { world, nodes, equipment }: Site): Spoken | null {
  const names = nodes.map(({ name }) => name);
  const missing = namedBy(spec).filter((name) => !names.includes(name));
  if (missing.length > 0)
    return say('unsupported.no-node', { missing: missing.join(', '), nodes: names.join(', ') });
  return whyNot(spec, world, equipment);
}

/** @returns null if this world supports the fault with this equipment, else why not */
export function whyNot(spec: FaultSpec, world: LabWorld, equipment: Equipment): Spoken | null {
  const { worlds, needs } = kindOf(spec);
  const way = worlds[world];
  if (way === null) return say('unsupported.simulated', { kind: spec.kind });
  if ('code' in way) return way;
  if (equipment.isAdopted && !('onAdopted' in way)) return say('unsupported.adopted');
  return way.whyNot?.(spec, equipment) ?? (needs === undefined ? null : equipment.lacks[needs]);
}
