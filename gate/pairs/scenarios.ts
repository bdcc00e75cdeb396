/**
 * The scenarios that combine two faults while payments run. Serious bugs hide where two recovery features meet, and a
 * scenario with one fault cannot reach them. ./state-faults.ts has the faults, and ./pair.ts has the steps of one pair.
 */
import { ScenarioUnsupportedError, defineScenario } from 'aethel-chaos/plugin';
import type { PlanContext, PlannedStep, Scenario } from 'aethel-chaos/plugin';
import { shuffle } from '../util/random.ts';
import { LEDGER_SETTINGS, requireLedgerNodes } from '../scenarios/ledger.ts';
import { CIRCUMSTANCES, planPair } from './pair.ts';
import type { Pair } from './pair.ts';
import { STATE_FAULTS } from './state-faults.ts';
import type { StateFault } from './state-faults.ts';

/**
 * A machine with two cores must have time left to start nodes and refill their stores. At twice this load, two slow
 * cores are never idle, requests time out, and their retries keep a restarted node from catching up.
 */
const CLIENTS = {
  facts: { writeEveryMs: 3_000, readEveryMs: 500 },
  scriptEveryMs: 4_000,
  operationEveryMs: 800,
  payersSlowdown: 5,
};
/**
 * Even at that load, two slow cores have no idle time while a node starts or fetches a minute of records. The usual
 * limits would then measure the machine. The scenarios with one fault at a time check those limits.
 */
const TIME_LIMIT_FACTOR = 3;
const COMMON = {
  claims: { ledger: true },
  settings: { ...LEDGER_SETTINGS, clients: CLIENTS, setup: 'bank', 'time-limit-factor': TIME_LIMIT_FACTOR },
} as const;

/** The gate's sample. The seed divides the faults that the cluster supports into pairs, so that each fault occurs. */
export const pairsSample = defineScenario({
  ...COMMON,
  name: 'pairs',
  says: 'a sample of the pairs of faults that change state, while payments run: every promise holds',
  steps(context) {
    requireLedgerNodes(context);
    const faults = shuffle(STATE_FAULTS, context.random).filter((fault) => isSupported(fault, context));
    const combinations = faults.flatMap((first, i) => {
      const second = faults[(i + 1) % faults.length];
      return i % 2 === 0 && second !== undefined ? { first, second } : [];
    });
    if (combinations.length === 0) throw new ScenarioUnsupportedError('the pairs need real nodes');
    return planRounds(combinations, context);
  },
});

/** Together they run every ordered pair. Each scenario has the pairs that end with one fault, on its own cluster. */
export const ALL_PAIRS: readonly Scenario[] = STATE_FAULTS.map((second) =>
  defineScenario({
    ...COMMON,
    name: `pairs-${second.name}`,
    says: 'each other fault that changes state, and then the one in the name, while payments run',
    steps(context) {
      requireLedgerNodes(context);
      const others = shuffle(STATE_FAULTS, context.random).filter((first) => first !== second);
      return planRounds(
        others.map((first) => ({ first, second })),
        context,
      );
    },
  }),
);

/** The circumstances take turns, so that each of them occurs whatever the seed is. */
function planRounds(
  combinations: readonly Omit<Pair, 'circumstance'>[],
  context: PlanContext,
): readonly PlannedStep[] {
  return combinations.flatMap((combination, i) => {
    const circumstance = CIRCUMSTANCES[i % CIRCUMSTANCES.length] ?? 'healthy';
    const steps = planPair({ ...combination, circumstance }, context.layout.nodes, context.random);
    return steps.map((step) => ({ ...step, round: i + 1 }));
  });
}

function isSupported(fault: StateFault, { layout: { nodes }, findUnsupportedReason }: PlanContext): boolean {
  const steps = fault.createSteps({ nodes, runningNodes: nodes, victim: nodes[0] ?? '', random: () => 0 });
  return steps.every((step) => !('spec' in step) || findUnsupportedReason(step.spec) === null);
}
