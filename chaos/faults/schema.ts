/** Parts of the schemas that several kinds of fault share. */
import { z } from 'zod';

export const NODES_MAX = 20;

const nodeName = z.string().regex(/^[a-z0-9][a-z0-9-]{0,62}$/, 'is not a valid node name');

export const nodes = z
  .array(nodeName)
  .min(1)
  .max(NODES_MAX)
  .refine((names) => new Set(names).size === names.length, 'names a node twice')
  .readonly()
  .describe('the nodes that it affects');

/** Which lung is affected. Its port is matched at both ends, because either end may have dialled. */
export const scope = z.enum(['p2p', 'http', 'both']);
export type Scope = z.infer<typeof scope>;

/** For each node, the nodes whose packets it drops. ./grudges.ts builds these. */
export const grudges = z.record(nodeName, z.array(nodeName).max(NODES_MAX).readonly()).readonly();
export type Grudges = z.infer<typeof grudges>;
