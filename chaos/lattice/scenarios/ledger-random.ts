/** Random faults under the ledger's clients. Every second round is one that aims at the ledger. */
import { drawFaults, oneOf, scheduled, split } from '../../plugin.ts';
import type { PlanContext, Planned } from '../../plugin.ts';
import { TWO_SITES } from '../ledger/sites.ts';

/** Long enough for a site to find the other one unreachable. */
const CUT_MS_MIN = 6_000;

export const ledgerRandom = scheduled({
  name: 'ledger-random',
  isRandom: true,
  says: "injects random faults for --duration, under the ledger's payers",
  claims: { ledger: true },
  settings: {
    clients: {
      facts: { writeEveryMs: 1_000, readEveryMs: 200 },
      scriptEveryMs: 1_200,
      operationEveryMs: 160,
    },
  },
  steps: (context) =>
    [...Map.groupBy(drawFaults(context, ['p2p', 'http']), ({ round }) => round).values()].flatMap(
      (drawn, i) => {
        const aimed = i % 2 === 0 && drawn[0] !== undefined ? aimedRound(drawn[0], i === 0, context) : drawn;
        return aimed.every((step) => !('spec' in step) || context.supports(step.spec) === null)
          ? aimed
          : drawn;
      },
    ),
});

function aimedRound(
  { round, at, holdMs }: Planned,
  isFirst: boolean,
  { layout, random }: PlanContext,
): readonly Planned[] {
  const site: readonly string[] = oneOf(Object.values(TWO_SITES), random);
  const nodes = [oneOf(site, random)];
  const during = (share: number, ms: number) => ({
    round,
    at: Math.round(at + share * holdMs),
    holdMs: Math.round(ms),
  });
  const onLedger = (action: string, share: number, ms: number): Planned => ({
    ...during(share, ms),
    action,
    nodes,
    fields: {},
  });
  const cutOff = (side: readonly string[], ms: number, how: 'drop' | 'reset'): Planned => {
    const grudges = split(layout.nodes, [side, layout.nodes.filter((node) => !side.includes(node))]);
    return { ...during(0, ms), spec: { kind: 'partition', grudges, how } };
  };
  const cut = [cutOff(site, Math.max(holdMs, CUT_MS_MIN), 'drop')];
  const rounds: readonly (readonly Planned[])[] = [
    cut,
    [...cut, onLedger('kill-ledger', 0.5, 500)],
    [onLedger('clone-ledger', 0, Math.max(holdMs, 4_000))],
    [{ ...during(0, 100), spec: { kind: 'power-loss', nodes: site } }, onLedger('kill-ledger', 0, 100)],
    [
      { ...during(0, 100), spec: { kind: 'backup', nodes } },
      { ...during(0.9, 100), spec: { kind: 'restore', nodes } },
      onLedger(oneOf(['clone-ledger', 'kill-ledger'], random), 0.5, holdMs / 2),
    ],
  ];
  return isFirst ? cut : oneOf(rounds, random);
}
