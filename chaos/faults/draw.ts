/**
 * Draws the faults of a random run, each after the recovery from the one before. Sometimes a second fault overlaps a
 * partition. Only one fault affects the links at a time, so that each can be proven.
 */
import type { FaultSpec, Grudges } from '../core/fault-spec.ts';
import { bridge, halves, isolate, majoritiesRing, minorityThird, oneWay } from '../core/grudges.ts';
import { oneOf, shuffled } from '../core/util/seeded.ts';
import { ScenarioUnsupportedError } from '../core/lab.ts';
import type { PlanContext, Planned } from '../core/scenario/scheduled.ts';

const DURATION_MS = 60_000;
const HOLD_MS = [2_000, 12_000] as const;
const CALM_MS = [1_000, 5_000] as const;
/** share of the partitions that get a process fault on top */
const DOUBLE_SHARE = 0.25;
/** A fault on top of a partition begins this long after the partition begins, and ends this long before it ends. */
const INSIDE_MS = 500;
/** share of the partitions that cut only one port */
const ONE_PORT_SHARE = 0.6;
const DRAWS_MAX = 50;

type Make = (nodes: readonly string[], random: () => number, roles: readonly string[]) => FaultSpec;

const partition: Make = (nodes, random, roles) => ({
  kind: 'partition',
  grudges: grudges(nodes, random),
  ...(roles.length > 0 && random() < ONE_PORT_SHARE && { ports: [oneOf(roles, random)] }),
  how: oneOf(['drop', 'drop', 'reset'] as const, random),
});

function grudges(nodes: readonly string[], random: () => number): Grudges {
  const order = shuffled(nodes, random);
  const victim = oneOf(nodes, random);
  const kinds: readonly (() => Grudges)[] = [
    () => isolate(nodes, victim),
    () => oneWay(nodes, victim),
    () => halves(order),
    () => minorityThird(order),
    ...(nodes.length < 4 ? [] : [() => majoritiesRing(order), () => bridge(order, victim)]),
  ];
  return oneOf(kinds, random)();
}

/** Process faults, which may come on top of a partition. */
const PROCESSES: readonly Make[] = [
  (nodes, random) => ({ kind: 'kill', nodes: someOf(nodes, random) }),
  (nodes, random) => ({
    kind: 'freeze',
    nodes: someOf(nodes, random),
    how: oneOf(['sigstop', 'cgroup'] as const, random),
  }),
  (nodes, random) => ({
    kind: 'restart',
    nodes: [oneOf(nodes, random)],
    how: oneOf(['sigterm', 'sigkill'] as const, random),
  }),
];

const MACHINES: readonly Make[] = [
  (nodes, random) => ({
    kind: 'loss',
    nodes: someOf(nodes, random),
    percent: 5 + Math.floor(random() * 25),
  }),
  (nodes, random) => ({
    kind: 'latency',
    nodes: [oneOf(nodes, random)],
    ms: 20 + Math.floor(random() * 180),
    jitterMs: Math.floor(random() * 20),
  }),
  (nodes, random) => ({ kind: 'disk-full', nodes: [oneOf(nodes, random)] }),
  (nodes, random) => ({ kind: 'dns', nodes: [oneOf(nodes, random)] }),
  (nodes, random) => ({ kind: 'restart-elsewhere', nodes: [oneOf(nodes, random)] }),
];

const ANY: readonly Make[] = [
  partition,
  partition,
  partition,
  partition,
  ...PROCESSES,
  ...PROCESSES,
  ...MACHINES,
];

/**
 * @param roles ports that a partition may cut alone. The nodes must use them with each other, or the cut is unproven
 * @returns one round for each fault. Without the recoveries between them, all end within the run's duration
 */
export function drawFaults(context: PlanContext, roles: readonly string[] = []): readonly Planned[] {
  const { random, durationMs } = context;
  const steps: Planned[] = [];
  for (let round = 1, leftMs = durationMs ?? DURATION_MS; ; round += 1) {
    const [at, holdMs] = [between(CALM_MS, random), between(HOLD_MS, random)];
    if ((leftMs -= at + holdMs) < 0) return steps;
    const spec = drawOne(ANY, context, roles);
    steps.push({ round, at, holdMs, spec });
    if (spec.kind === 'partition' && holdMs > 4 * INSIDE_MS && random() < DOUBLE_SHARE)
      steps.push({
        round,
        at: at + INSIDE_MS,
        holdMs: holdMs - 2 * INSIDE_MS,
        spec: drawOne(PROCESSES, context, roles),
      });
  }
}

/** Draws again if this backend does not support the fault. */
function drawOne(
  makes: readonly Make[],
  { layout: { nodes }, random, supports }: PlanContext,
  roles: readonly string[],
): FaultSpec {
  for (let draws = 0; draws < DRAWS_MAX; draws += 1) {
    const spec = oneOf(makes, random)(nodes, random, roles);
    if (supports(spec) === null) return spec;
  }
  throw new ScenarioUnsupportedError('this backend supports none of the faults');
}

/** One or two, never all. */
function someOf(nodes: readonly string[], random: () => number): readonly string[] {
  const one = oneOf(nodes, random);
  const others = nodes.filter((node) => node !== one);
  return others.length > 1 && random() < 0.3 ? [one, oneOf(others, random)] : [one];
}

function between([least, most]: readonly [number, number], random: () => number): number {
  return Math.round(least + random() * (most - least));
}
