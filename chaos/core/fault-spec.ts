/**
 * A fault as data: plain JSON that says what happens to whom, so that a schedule can be written down, replayed and
 * shrunk. Its kind (./fault-kind.ts) validates the rest of its fields.
 */
import { z } from 'zod';
import { Name } from './util/files.ts';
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

/** For each node, the nodes whose packets it drops. ./grudges.ts builds these. */
export const grudges = z.record(nodeName, z.array(nodeName).max(NODES_MAX).readonly()).readonly();
export type Grudges = z.infer<typeof grudges>;

/** Fields with these names mean the same in every kind, so the nemesis can aim any fault at the leader. */
export const FaultSpec = z
  .looseObject({
    kind: Name,
    nodes: nodes.optional(),
    ports,
    grudges: grudges.optional(),
    isolated: nodes.optional(),
  })
  .readonly();
export type FaultSpec = z.infer<typeof FaultSpec>;

/** The spec of a kind with these fields. */
export type InferSpec<Fields extends z.ZodRawShape> = FaultSpec & Readonly<z.output<z.ZodObject<Fields>>>;
export type NodesSpec = FaultSpec & { readonly nodes: readonly string[] };

/**
 * What a fault does to the nodes that it affects, so that checkers know what to excuse.
 * `none`: nothing, every node must go on as before.
 * `links`: it cuts links, and the grudges of the spec tell which.
 * `blurred`: they answer, but it is unknown how fast, or over which port.
 * `no-writes`: they answer and may refuse writes.
 * `stopped`: they are down until it is lifted, and start then.
 * `frozen`: they are down until it is lifted, and then resume.
 * `restarted`: they are down for a while, and start by themselves.
 */
export const FaultEffect = z.enum([
  'none',
  'links',
  'blurred',
  'no-writes',
  'stopped',
  'frozen',
  'restarted',
]);
export type FaultEffect = z.infer<typeof FaultEffect>;

/** All nodes that the fault names, in its order. */
export function getNamedNodes(spec: FaultSpec): readonly string[] {
  const cut = [...Object.entries(spec.grudges ?? {}).flat(2), ...(spec.isolated ?? [])];
  return [...new Set([...(spec.nodes ?? []), ...cut])];
}

export interface PortSelection {
  readonly ports?: readonly string[] | undefined;
}

export function coversPort(spec: PortSelection, role: string): boolean {
  return spec.ports?.includes(role) ?? true;
}

export function portsInWords(spec: PortSelection): string {
  return spec.ports === undefined ? 'all ports' : `the ports ${spec.ports.join(' and ')}`;
}
