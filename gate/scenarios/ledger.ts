/** The scenarios of the ledger: every single failure, a sample of them for the gate, and random faults. */
import { drawRandomSteps, ScenarioUnsupportedError, defineScenario, splitNodes } from 'aethel-chaos/plugin';
import type { PlanContext, PlannedStep, StepBody } from 'aethel-chaos/plugin';
import { pickOne, shuffle } from '../util/random.ts';
import { onLungs } from '../cluster/lungs.ts';
import { LATTICE_FAULTS } from '../faults/index.ts';
import { layoutOf, LEDGER_NODES_MIN, sidesOf } from '../ledger/layout.ts';

type Failure = StepBody & Pick<PlannedStep, 'holdMs'>;

/** Longer than the limit of a pause, and than a site needs to find the other one unreachable. */
const HOLD_MS = 5_000;
/** The ledger is the subject, so the store's clients are slower than usual. */
export const LEDGER_SETTINGS = {
  clients: { facts: { writeEveryMs: 1_000, readEveryMs: 200 }, scriptEveryMs: 2_000, operationEveryMs: 300 },
  'status-every': '500ms',
};

export const ledgerFailures = defineScenario({
  name: 'ledger-failures',
  says: 'each single failure of a node, a lung, a ledger process or the link between the sites: both sites pay',
  claims: { ledger: true },
  settings: LEDGER_SETTINGS,
  steps: (context) => inRounds(Object.values(singleFailures(context)).flat()),
});

export const ledger = defineScenario({
  name: 'ledger',
  says: 'payers overspend and repeat ids under a sample of the single failures: both sites go on paying',
  claims: { ledger: true },
  settings: { setup: 'bank', limits: 'small', ...LEDGER_SETTINGS },
  steps: (context) =>
    inRounds(Object.values(singleFailures(context)).map((kind) => pickOne(kind, context.random))),
});

export const ledgerRandom = defineScenario({
  name: 'ledger-random',
  isRandom: true,
  says: "injects random faults for --duration, under the ledger's payers",
  claims: { ledger: true },
  settings: LEDGER_SETTINGS,
  steps(context) {
    const { random, layout, findUnsupportedReason } = context;
    const { witnesses, processes } = layoutOf(layout.nodes);
    const { sites, processes: stops } = singleFailures(context);
    const steps = drawRandomSteps(context, LATTICE_FAULTS, ['p2p', 'http']);
    const rounds = [...Map.groupBy(steps, ({ round }) => round).values()];
    // Every second round aims at the ledger, and stops a process on top of a failure of the nodes.
    return rounds.flatMap((drawn, i): readonly PlannedStep[] => {
      const [{ round, at, holdMs } = { at: 0, holdMs: 0 }] = drawn;
      const power = {
        spec: { kind: 'power-loss', nodes: pickOne(Object.values(witnesses), random) },
        holdMs: 100,
      };
      const homes = shuffle(processes, random)
        .slice(0, 3)
        .map(({ home }) => home);
      const stop = pickOne([...stops, { action: 'kill-ledger', nodes: homes, fields: {} }], random);
      const aimed = pickOne(
        [...sites, ...(findUnsupportedReason(power.spec) === null ? [power] : [])],
        random,
      );
      const base = i % 4 === 0 ? [{ ...aimed, round, at }] : drawn;
      return i % 2 === 1
        ? drawn
        : [...base, { ...stop, round, at: at + 500, holdMs: Math.round(holdMs / 2) }];
    });
  },
});

/** Cuts these nodes off from all others, on both lungs. */
export function createCut(nodes: readonly string[], side: readonly string[]): StepBody {
  const otherSide = nodes.filter((node) => !side.includes(node));
  return {
    spec: { kind: 'partition', grudges: splitNodes(nodes, [side, otherSide]), isolated: side, how: 'drop' },
  };
}

/** @throws ScenarioUnsupportedError */
export function requireLedgerNodes({ layout }: PlanContext): void {
  if (layout.nodes.length < LEDGER_NODES_MIN)
    throw new ScenarioUnsupportedError('the ledger needs five real nodes');
}

/** By kind. The gate plays one of each. */
function singleFailures(context: PlanContext) {
  requireLedgerNodes(context);
  const { nodes } = context.layout;
  const layout = layoutOf(nodes);
  const held = (step: StepBody, holdMs = HOLD_MS): Failure => ({ ...step, holdMs });
  const cut = (side: readonly string[], lung: 'p2p' | 'http' | 'both') => {
    const others = nodes.filter((node) => !side.includes(node));
    const grudges = splitNodes(nodes, side.length === 0 ? [] : [others]);
    return held({
      spec: {
        kind: 'partition',
        grudges,
        isolated: side.length === 0 ? nodes : side,
        ...onLungs(lung),
        how: 'drop',
      },
    });
  };
  const between = (site: string) => held(createCut(nodes, sidesOf(layout, site, nodes)[0]));
  return {
    nodes: nodes.flatMap((node) => [
      held({ spec: { kind: 'kill', nodes: [node] } }),
      held({ spec: { kind: 'freeze', nodes: [node], how: 'sigstop' } }),
      held({ spec: { kind: 'restart', nodes: [node], how: 'sigterm' } }, 100),
    ]),
    // A process is cut off with its home, so this also tries the quorum: that process must stop paying.
    isolations: layout.processes.map(({ home }) => cut([home], 'both')),
    links: [
      cut([layout.shared], 'both'),
      ...(['p2p', 'http'] as const).flatMap((lung) =>
        [[], ...nodes.map((node) => [node])].map((side) => cut(side, lung)),
      ),
    ],
    processes: layout.processes.flatMap(({ home }) =>
      ['kill-ledger', 'freeze-ledger'].map((action) => held({ action, nodes: [home], fields: {} })),
    ),
    sites: Object.keys(layout.witnesses).map(between),
  };
}

function inRounds(failures: readonly Failure[]): readonly PlannedStep[] {
  return failures.map((failure, i) => ({ ...failure, round: i + 1, at: 1_000 }));
}
