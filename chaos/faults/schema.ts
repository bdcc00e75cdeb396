/** Parts of the schemas that several kinds of fault share. */
import { z } from 'zod';
import { Name } from '../core/util/files.ts';

export const NODES_MAX = 20;

const nodeName = z.string().regex(/^[a-zA-Z0-9][\w.-]{0,69}$/, 'is not a valid node name');

export const nodes = z
  .array(nodeName)
  .min(1)
  .max(NODES_MAX)
  .refine((names) => new Set(names).size === names.length, 'names a node twice')
  .readonly()
  .describe('the nodes that it affects');

/** A port is matched at both ends, because either end may have dialled. */
export const ports = z
  .array(Name)
  .min(1)
  .max(32)
  .readonly()
  .optional()
  .describe('only the ports with these roles; default: all');

export interface OnPorts {
  readonly ports?: readonly string[] | undefined;
}

export function coversPort(spec: OnPorts, role: string): boolean {
  return spec.ports?.includes(role) ?? true;
}

/** The lattice's ports have the names of its lungs as roles. */
export type Lungs = 'p2p' | 'http' | 'both';

export function lungsOf(spec: OnPorts): Lungs {
  if (!coversPort(spec, 'p2p')) return 'http';
  return coversPort(spec, 'http') ? 'both' : 'p2p';
}

export function onLungs(lungs: Lungs): OnPorts {
  return lungs === 'both' ? {} : { ports: [lungs] };
}

/** For each node, the nodes whose packets it drops. ../core/grudges.ts builds these. */
export const grudges = z.record(nodeName, z.array(nodeName).max(NODES_MAX).readonly()).readonly();
export type Grudges = z.infer<typeof grudges>;
