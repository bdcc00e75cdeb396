/** The lattice's ports have the names of its lungs as roles. */
import { coversPort } from 'aethel-chaos/plugin';
import type { FaultSpec } from 'aethel-chaos/plugin';

/** The two ways between nodes, each with a port of its own. */
export type Lung = 'p2p' | 'http';

export type Lungs = 'p2p' | 'http' | 'both';

export function lungsOf(spec: Pick<FaultSpec, 'ports'>): Lungs {
  if (!coversPort(spec, 'p2p')) return 'http';
  return coversPort(spec, 'http') ? 'both' : 'p2p';
}

export function onLungs(lungs: Lungs): Pick<FaultSpec, 'ports'> {
  return lungs === 'both' ? {} : { ports: [lungs] };
}
