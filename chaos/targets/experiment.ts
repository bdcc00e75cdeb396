/** An experiment is a file: which faults strike whom, one after the other, and which claims are to hold. */
import { z } from 'zod';
import { Duration, Name } from './files.ts';

/** `false` takes back a claim of the target. */
export const Claims = z.strictObject({
  'no-lost-writes': z.boolean().optional(),
  'no-stale-reads': z.boolean().optional(),
  'monotonic-reads': z.boolean().optional(),
  linearizable: z.boolean().optional(),
  convergence: z.boolean().optional(),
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

/** Claims that only a target with an adapter can make. */
export const ABOUT_DATA: readonly ClaimName[] = [
  'no-lost-writes',
  'no-stale-reads',
  'monotonic-reads',
  'linearizable',
  'convergence',
];

/** The seed chooses among equals. A minority and a majority include the leader. */
export const ROLES = ['leader', 'follower', 'one', 'minority', 'majority', 'all'] as const;

const Who = z
  .string()
  .min(1)
  .max(100)
  .describe(`${ROLES.join(', ')}, or the name of a service or a node`);

const Step = z
  .strictObject({
    kill: Who.optional().describe('SIGKILL; they start again when the fault ends'),
    freeze: Who.optional().describe('the freezer of the control group'),
    isolate: Who.optional().describe('no packets between these and the others; clients reach all'),
    ports: z.array(Name).min(1).max(32).optional().describe('of isolate: only these roles; default: all'),
    how: z.enum(['drop', 'reset']).optional().describe('of isolate; default: drop'),
    after: Duration.default(2_000).describe('calm time before it'),
    for: Duration.default(5_000),
  })
  .refine(
    (step) => [step.kill, step.freeze, step.isolate].filter((who) => who !== undefined).length === 1,
    'needs exactly one of kill, freeze and isolate',
  )
  .refine(
    ({ isolate, ports, how }) => isolate !== undefined || (ports ?? how) === undefined,
    'ports and how belong to isolate',
  );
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
  seed: z.int().min(0).max(0xffff_ffff).optional().describe('default: that of --seed, or a random one'),
});
export type Experiment = z.infer<typeof Experiment>;

export function faultOf({ kill, freeze, isolate }: Step) {
  if (kill !== undefined) return { kind: 'kill', who: kill } as const;
  if (freeze !== undefined) return { kind: 'freeze', who: freeze } as const;
  return { kind: 'partition', who: isolate ?? '' } as const;
}
