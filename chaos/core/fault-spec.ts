/**
 * Defines fault specs. A spec is plain JSON that describes one fault and the nodes that it affects. Because specs are
 * only data, the lab can store the schedule of a run, replay it, and shrink it to fewer faults.
 *
 * This file defines the fields that all specs share. The kind of the fault (see ./fault-kind.ts) validates the
 * remaining fields.
 */
import { z } from 'zod';
import { Name } from './util/files.ts';

/** The maximum number of nodes in a target (the system under test), and so also in a fault. */
export const MAX_NODES = 20;

const nodeNameSchema = z.string().regex(/^[a-zA-Z0-9][\w.-]{0,69}$/, 'is not a valid node name');

/** The schema of a spec's field `nodes`. */
export const nodesSchema = z
  .array(nodeNameSchema)
  .min(1)
  .max(MAX_NODES)
  .refine((names) => new Set(names).size === names.length, 'lists the same node twice')
  .readonly()
  .describe('the nodes that the fault affects');

/**
 * The schema of a spec's field `ports`, which selects ports by their role (their name in the target). A fault affects a
 * connection if either end uses a selected port.
 */
export const portsSchema = z
  .array(Name)
  .min(1)
  .max(32)
  .readonly()
  .optional()
  .describe('the names of the ports that the fault affects; default: all ports');

/**
 * The schema of a partition's drop rules, which map each node to the nodes whose packets it drops. The functions in
 * ./partitions.ts build such rules.
 */
export const dropRulesSchema = z
  .record(nodeNameSchema, z.array(nodeNameSchema).max(MAX_NODES).readonly())
  .readonly();
export type DropRules = z.infer<typeof dropRulesSchema>;

/**
 * The fields that have the same meaning in every kind of fault. This lets the lab aim any fault at the current leader,
 * by replacing the node names in these fields.
 */
export const FaultSpec = z
  .looseObject({
    kind: Name,
    nodes: nodesSchema.optional(),
    ports: portsSchema,
    // These are the drop rules of a partition. The field's name is Jepsen's term, and stored schedules use it.
    grudges: dropRulesSchema.optional(),
    // These nodes are cut off from all others, including containers that the target does not list as nodes.
    isolated: nodesSchema.optional(),
  })
  .readonly();
export type FaultSpec = z.infer<typeof FaultSpec>;

/** The type of a spec for one kind of fault. `Fields` holds the schemas of that kind's own fields. */
export type InferSpec<Fields extends z.ZodRawShape> = FaultSpec & Readonly<z.output<z.ZodObject<Fields>>>;

/** A spec in which the field `nodes` is required. */
export type NodesSpec = FaultSpec & { readonly nodes: readonly string[] };

/**
 * What a fault does to the nodes that it affects. Checkers use this to decide which misbehaviour is expected.
 *
 * - `none`: the fault has no visible effect, so every node must continue as before.
 * - `links`: the fault cuts the links that the spec's drop rules name.
 * - `blurred`: the nodes respond, but it is unknown how quickly, or on which ports.
 * - `no-writes`: the nodes respond, but may refuse writes.
 * - `stopped`: the nodes are down until the fault is healed, and are then started again.
 * - `frozen`: the nodes are suspended until the fault is healed, and then resume.
 * - `restarted`: the nodes are down for a while, and start again by themselves.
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

/** Returns every node that the spec mentions in any field, in the order of the first mention. */
export function getNamedNodes(spec: FaultSpec): readonly string[] {
  const directlyNamedNodes = spec.nodes ?? [];
  // Flattening the entries by two levels gives both the keys and the nodes in their lists.
  const nodesInDropRules = Object.entries(spec.grudges ?? {}).flat(2);
  const isolatedNodes = spec.isolated ?? [];

  const uniqueNodes = new Set([...directlyNamedNodes, ...nodesInDropRules, ...isolatedNodes]);
  return [...uniqueNodes];
}

/** The part of a spec that selects ports. */
export interface PortSelection {
  /** The roles of the selected ports. If this is undefined, all ports are selected. */
  readonly ports?: readonly string[] | undefined;
}

/** Checks whether the fault applies to the port with this role. */
export function coversPort(spec: PortSelection, role: string): boolean {
  return spec.ports?.includes(role) ?? true;
}

/** Describes the selected ports for a message, as in "the ports client and peer". */
export function describePorts(spec: PortSelection): string {
  return spec.ports === undefined ? 'all ports' : `the ports ${spec.ports.join(' and ')}`;
}
