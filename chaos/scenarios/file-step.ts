/**
 * One step of a scenario file, such as `{ freeze: first, how: sigstop, at: 2s, for: 6s }`. Its verb is a kind of fault,
 * and it has the fields of that kind. So a new kind of fault needs no change here.
 */
import { z } from 'zod';
import { bridge, oneWay, halves, isolate, majoritiesRing } from '../faults/grudges.ts';
import { FaultSpec } from '../faults/registry.ts';
import type { Grudges } from '../faults/schema.ts';
import { Duration } from '../kernel/files.ts';
import { say } from '../kernel/messages/message.ts';
import { ScenarioUnsupportedError } from '../nemesis/stage.ts';
import type { Action, Strike } from './scheduled.ts';

/** Nodes by their place in the order that the seed gives them. A cluster has at least three. */
const PLACES = { first: [0, 1], second: [1, 2], third: [2, 3], others: [1], all: [0] } as const;
const Place = z.enum(Object.keys(PLACES) as (keyof typeof PLACES)[]);
const Who = z.union(
  [z.literal('each'), Place.transform((place) => [place]), z.array(Place).min(1).max(5)],
  `must be each, or one or several of ${Place.options.join(', ')}`,
);

/** In a ring of three nodes, nothing would be cut. */
const RING_MIN = 4;

const PARTITIONS = {
  isolate: (nodes, first) => isolate(nodes, first),
  deafen: (nodes, first) => oneWay(nodes, first),
  bridge: (nodes, first) => bridge(nodes, first),
  halves: (nodes) => halves(nodes),
  ring: (nodes) => {
    if (nodes.length >= RING_MIN) return majoritiesRing(nodes);
    throw new ScenarioUnsupportedError(
      say('scenario.ring-too-small', { least: RING_MIN, nodes: nodes.length }),
    );
  },
} as const satisfies Readonly<Record<string, (nodes: readonly string[], first: string) => Grudges>>;
const Partition = z.enum(Object.keys(PARTITIONS) as (keyof typeof PARTITIONS)[]);

/** Clients would not notice a shorter fault. The limit also catches `for: 6`, which means 6 ms. */
const HOLD_MIN_MS = 100;
/** With `each` of 20 nodes, the step still ends within the day that a schedule may last. */
const SPAN_MAX_MS = 3_600_000;

const Timing = z.object({
  at: Duration.default(500),
  for: Duration,
  times: z.int().min(1).max(100).default(1),
  every: Duration.optional(),
});

/** What a step does: one list of actions after the other, `every` apart. */
type Actions = (nodes: readonly string[]) => readonly (readonly Action[])[];

/** By verb: the schema of a step without its timing. */
const VERBS: ReadonlyMap<string, z.ZodType<Actions>> = new Map([
  ...FaultSpec.options.map(({ shape }) => [shape.kind.value, faultStep(shape.kind.value, shape)] as const),
  [
    'force',
    z
      .strictObject({ force: Who, mode: z.enum(['P2P', 'HTTP']) })
      .transform(({ force, mode }) => onEach(force, (nodes) => nodes.map((node) => ({ force: mode, node })))),
  ],
  [
    'intrude',
    z
      .strictObject({ intrude: Who })
      .transform(({ intrude }) => onEach(intrude, (nodes) => nodes.map((node) => ({ intrude: node })))),
  ],
]);

export const FileStep = Timing.loose().transform(({ at, for: holdMs, times, every, ...rest }, context) => {
  const [verb = '', ...others] = Object.keys(rest).filter((name) => VERBS.has(name));
  const parsed = others.length === 0 ? VERBS.get(verb)?.safeParse(rest) : undefined;
  if (parsed === undefined) context.addIssue(`needs exactly one of ${[...VERBS.keys()].join(', ')}`);
  for (const issue of parsed?.error?.issues ?? []) context.addIssue({ ...issue });
  if (holdMs < HOLD_MIN_MS && verb !== 'intrude') context.addIssue(`must last at least ${HOLD_MIN_MS}ms`);
  if (times * (every ?? 0) > SPAN_MAX_MS) context.addIssue('`times` × `every` must be at most an hour');
  if ((times > 1 || rest[verb] === 'each') !== (every !== undefined))
    context.addIssue('needs `every` if it has `times` or strikes `each` node, and only then');
  return parsed?.data === undefined
    ? z.NEVER
    : { at, holdMs, times, everyMs: every ?? 0, actions: parsed.data };
});

/** @param nodes in the order of the seed. @throws ScenarioUnsupportedError */
export function strikesOf(step: z.infer<typeof FileStep>, nodes: readonly string[]): readonly Strike[] {
  const { at, holdMs, times, everyMs, actions } = step;
  return Array.from({ length: times }, () => actions(nodes))
    .flat()
    .flatMap((together, i) => together.map((action) => ({ ...action, at: at + i * everyMs, holdMs })));
}

/** The verb names the nodes, or the shape of a partition. A fault of the whole cluster takes `all`. */
function faultStep(kind: string, shape: z.ZodRawShape): z.ZodType<Actions> {
  const { kind: _, nodes: takesNodes, grudges: takesGrudges, ...fields } = shape;
  const whom = takesGrudges ? Partition : takesNodes ? Who : z.literal('all');
  return z.strictObject({ ...fields, [kind]: whom }).transform(({ [kind]: value, ...details }): Actions => {
    const fault = (more: object): readonly Action[] => [
      { spec: FaultSpec.parse({ kind, ...more, ...details }) },
    ];
    if (takesNodes) return onEach(value as z.infer<typeof Who>, (nodes) => fault({ nodes }));
    if (!takesGrudges) return () => [fault({})];
    const partition = PARTITIONS[value as z.infer<typeof Partition>];
    return (nodes) => [fault({ grudges: partition(nodes, nodes[0] ?? '') })];
  });
}

function onEach(who: z.infer<typeof Who>, act: (nodes: readonly string[]) => readonly Action[]): Actions {
  if (who === 'each') return (nodes) => nodes.map((node) => act([node]));
  return (nodes) => [act([...new Set(who.flatMap((place) => nodes.slice(...PLACES[place])))])];
}
