/**
 * Converts between lungs and the port roles by which the chaos lab's network faults select traffic. A lung is one of
 * the two transports between nodes, P2P (libp2p) or HTTP. Each lung has its own port, whose role is the lung's name.
 */
import { coversPort } from 'aethel-chaos/plugin';
import type { FaultSpec } from 'aethel-chaos/plugin';

export type Lung = 'p2p' | 'http';

/** The lungs that a fault affects. */
export type LungSelection = 'p2p' | 'http' | 'both';

export function getAffectedLungs(spec: Pick<FaultSpec, 'ports'>): LungSelection {
  if (!coversPort(spec, 'p2p')) return 'http';
  return coversPort(spec, 'http') ? 'both' : 'p2p';
}

/** Returns the part of a fault's specification that selects these lungs. A fault without `ports` affects all ports. */
export function toPortSelection(lungs: LungSelection): Pick<FaultSpec, 'ports'> {
  return lungs === 'both' ? {} : { ports: [lungs] };
}
