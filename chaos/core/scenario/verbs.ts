/**
 * The verbs of a scenario file. Each kind of fault is a verb by its own name and with its own fields, so a new kind
 * needs no change here. `loss` and `latency` have shorter fields, and a partition has one verb for each shape.
 */
import { z } from 'zod';
import { bridge, halves, majoritiesRing, oneWay, split } from '../grudges.ts';
import { FaultSpec } from '../../faults/registry.ts';
import { ports } from '../../faults/schema.ts';
import type { Grudges } from '../../faults/schema.ts';
import { Duration } from '../util/files.ts';
import { ScenarioUnsupportedError } from '../lab.ts';
import type { TargetSchema } from './scenario.ts';
import type { Cast, Deed } from './scheduled.ts';

export interface Verb {
  readonly fields: z.ZodRawShape;
  /** it concerns the whole cluster, and takes only `all` */
  readonly isForAll?: boolean;
  /** @param fields as parsed. @throws ScenarioUnsupportedError */
  deed(nodes: readonly string[], fields: Readonly<Record<string, unknown>>, cast: Cast): Deed;
}

/** In a ring of three nodes, nothing would be cut. */
const RING_MIN = 4;

const CUT = { ports, how: z.enum(['drop', 'reset']).default('drop') };
const Delay = Duration.refine((ms) => Number.isInteger(ms) && ms <= 10_000, 'must be whole ms, up to 10s');

const SHORT: Readonly<Record<string, Verb>> = {
  isolate: fault(
    { ...CUT, direction: z.enum(['in', 'out']).optional().describe('only packets to them, or from them') },
    (nodes, { direction, ...cut }, { layout }) => {
      const others = layout.nodes.filter((node) => !nodes.includes(node));
      if (direction === undefined)
        return { ...partition(split(layout.nodes, [nodes, others]), cut), isolated: nodes };
      return partition(oneWay(layout.nodes, ...(direction === 'in' ? nodes : others)), cut);
    },
  ),
  bridge: fault(CUT, ([between = ''], cut, { nodes }) =>
    partition(bridge([...new Set([...nodes, between])], between), cut),
  ),
  halves: shape(halves),
  ring: shape((nodes) => {
    if (nodes.length >= RING_MIN) return majoritiesRing(nodes);
    throw new ScenarioUnsupportedError(`a ring of majorities needs ${RING_MIN} nodes, not ${nodes.length}`);
  }),
  mesh: shape((nodes) => split(nodes, [])),
  loss: fault({ ports, percent: z.int().min(1).max(99).default(20) }, (nodes, fields) => ({
    kind: 'loss',
    nodes,
    ...fields,
  })),
  latency: fault(
    {
      ports,
      by: Delay.refine((ms) => ms >= 1, 'must be at least 1ms').default(100),
      jitter: Delay.default(0),
    },
    (nodes, { by, jitter, ...on }) => ({ kind: 'latency', nodes, ms: by, jitterMs: jitter, ...on }),
  ),
};

export function verbsOf({ workloads }: Pick<TargetSchema, 'workloads'>): ReadonlyMap<string, Verb> {
  const kinds = FaultSpec.options.flatMap((schema): (readonly [string, Verb])[] => {
    const kind = schema.shape.kind.value;
    const { kind: _, nodes: takesNodes, ...fields }: z.ZodRawShape = schema.shape;
    const deed: Verb['deed'] = (nodes, given) => ({
      spec: FaultSpec.parse({ kind, ...(takesNodes && { nodes }), ...given }),
    });
    return kind === 'partition' || kind in SHORT
      ? []
      : [[kind, { fields, isForAll: takesNodes === undefined, deed }]];
  });
  const own = workloads
    .flatMap(({ actions = {} }) => Object.entries(actions))
    .map(([action, { fields }]): readonly [string, Verb] => [
      action,
      { fields, deed: (nodes, given) => ({ action, nodes, fields: given }) },
    ]);
  return new Map([...kinds, ...Object.entries(SHORT), ...own]);
}

function fault<Shape extends z.ZodRawShape>(
  fields: Shape,
  make: (nodes: readonly string[], fields: z.output<z.ZodObject<Shape>>, cast: Cast) => FaultSpec,
): Verb {
  return { fields, deed: (nodes, given, cast) => ({ spec: make(nodes, given as never, cast) }) };
}

/** A partition of all nodes that clients use, in the order of the seed. */
function shape(grudgesOf: (nodes: readonly string[]) => Grudges): Verb {
  return { ...fault(CUT, (_all, cut, { nodes }) => partition(grudgesOf(nodes), cut)), isForAll: true };
}

function partition(grudges: Grudges, cut: z.output<z.ZodObject<typeof CUT>>) {
  return { kind: 'partition', grudges, ...cut } as const;
}
