/** An experiment is a file: which faults strike whom, one after the other, and which claims must hold. */
import { z } from 'zod';
import { Duration, Name } from '../kernel/files.ts';

/** `false` withdraws a claim of the target. */
export const Claims = z.strictObject({
  'no-lost-writes': z.boolean().optional(),
  'no-stale-reads': z.boolean().optional(),
  'monotonic-reads': z.boolean().optional(),
  linearizable: z.boolean().optional(),
  convergence: z.boolean().optional(),
  conservation: z.boolean().optional(),
  'linearizable-bank': z.boolean().optional(),
  availability: z
    .union([z.literal(false), Duration])
    .optional()
    .describe('longest time without an acknowledged write, or without an answer to the steady probe'),
  recovery: z
    .union([z.literal(false), Duration])
    .optional()
    .describe('longest time from the end of a fault until all nodes are ready and serve'),
});
export type Claims = z.infer<typeof Claims>;
export const ClaimName = Claims.keyof();
export type ClaimName = z.infer<typeof ClaimName>;

/** Claims that need an adapter with `transfer` and `balances`. */
export const ABOUT_BANK: readonly ClaimName[] = ['conservation', 'linearizable-bank'];

/** Claims that only a target with an adapter can make. */
export const ABOUT_DATA: readonly ClaimName[] = [
  'no-lost-writes',
  'no-stale-reads',
  'monotonic-reads',
  'linearizable',
  'convergence',
  ...ABOUT_BANK,
];

/** If several nodes fit a role, the seed chooses. A minority and a majority include the leader. */
export const ROLES = ['leader', 'follower', 'one', 'minority', 'majority', 'all'] as const;

const Who = z
  .string()
  .min(1)
  .max(100)
  .describe(`${ROLES.join(', ')}, or the name of a service or a node`);

/** By a step's verb: the name of the fault in histories and reports, and the fields that such a step may have. */
const VERBS = {
  kill: { kind: 'kill', takes: [], says: 'SIGKILL; they start again when the fault ends' },
  stop: { kind: 'stop', takes: [], says: 'as docker stop; they start again when the fault ends' },
  crash: { kind: 'crash', takes: [], says: 'SIGKILL; only their restart policy starts them again' },
  freeze: { kind: 'freeze', takes: [], says: 'the freezer of the control group' },
  'power-cut': { kind: 'power-loss', takes: [], says: 'SIGKILL, and their disks lose what was not flushed' },
  'fill-disk': { kind: 'disk-full', takes: [], says: 'a file fills their disks' },
  isolate: { kind: 'partition', takes: ['ports', 'how'], says: 'no packets between these and the others' },
  lose: { kind: 'loss', takes: ['ports', 'percent'], says: 'some packets from other nodes are lost' },
  delay: { kind: 'latency', takes: ['ports', 'by'], says: 'connections with other nodes are slower' },
  'no-dns': { kind: 'dns', takes: [], says: 'they cannot resolve names' },
} as const;
export type Verb = keyof typeof VERBS;
const VERB_NAMES = Object.keys(VERBS) as readonly Verb[];
export const FaultKind = z.enum(VERB_NAMES.map((verb) => VERBS[verb].kind));

const VERB_FIELDS = Object.fromEntries(
  VERB_NAMES.map((verb) => [verb, Who.optional().describe(VERBS[verb].says)]),
) as Record<Verb, z.ZodOptional<typeof Who>>;

const DETAILS = {
  ports: z.array(Name).min(1).max(32).optional().describe('only these roles; default: all'),
  how: z.enum(['drop', 'reset']).optional().describe('for isolate; default: drop'),
  percent: z.int().min(1).max(99).optional().describe('for lose; default: 20'),
  by: Duration.refine((ms) => Number.isInteger(ms) && ms >= 1 && ms <= 10_000, 'must be 1ms to 10s')
    .optional()
    .describe('for delay, in each direction; default: 100ms'),
};

const Step = z
  .strictObject({
    ...VERB_FIELDS,
    ...DETAILS,
    after: Duration.default(2_000).describe('calm time before it'),
    for: Duration.default(5_000).describe('how long it lasts; a crash has no length'),
  })
  .superRefine((step, context) => {
    const [verb, ...others] = VERB_NAMES.filter((name) => step[name] !== undefined);
    if (verb === undefined || others.length > 0)
      return context.addIssue(`needs exactly one of ${VERB_NAMES.join(', ')}`);
    const takes: readonly string[] = VERBS[verb].takes;
    for (const field of Object.keys(DETAILS))
      if (field in step && !takes.includes(field)) context.addIssue(`${verb} takes no ${field}`);
  });
export type Step = z.infer<typeof Step>;

export const VariableValues = z.record(
  Name,
  z.union([z.string().max(2_000), z.number(), z.boolean()]).transform(String),
);

export const Experiment = z.strictObject({
  name: Name,
  hypothesis: z.string().min(1).max(1_000),
  steps: z.array(Step).min(1).max(100),
  claims: Claims.default({}),
  variables: VariableValues.default({}),
  seed: z.int().min(0).max(0xffff_ffff).optional().describe('--seed overrides it; default: a random one'),
});
export type Experiment = z.infer<typeof Experiment>;

export function faultOf(step: Step) {
  const verb = VERB_NAMES.find((name) => step[name] !== undefined) ?? 'kill';
  return { verb, kind: VERBS[verb].kind, who: step[verb] ?? '' };
}

/** Whether the nodes must keep their data on disks of the lab. */
export function needsDisk(step: Step): boolean {
  return ['power-cut', 'fill-disk'].includes(faultOf(step).verb);
}

export function hasBank(claims: Claims): boolean {
  return ABOUT_BANK.some((name) => claims[name] === true);
}
