/** One checker for each property. All of them ask the same model. */
import { createFinding, requireCoverage } from 'aethel-chaos/plugin';
import type { Checker, CoverageCondition, Finding } from 'aethel-chaos/plugin';
import { PROPERTIES, SITUATIONS } from './properties.ts';
import type { Property } from './properties.ts';
import { StoreModel } from './store.ts';

export const MODEL_CHECKERS: readonly Checker[] = (Object.keys(PROPERTIES) as Property[]).map((name) => ({
  name,
  claim: PROPERTIES[name].claim,
  promises: PROPERTIES[name].promises,
  needsRealNodes: name === 'watch',
  begin: (_nodes, share) => {
    const model = share(StoreModel);
    return { add: () => {}, evaluate: () => findingOf(name, model) };
  },
}));

function findingOf(property: Property, model: StoreModel): Finding {
  const faults = model.judge();
  const counts = PROPERTIES[property].needs.map(
    (situation) => [situation, model.situations.get(situation) ?? 0] as const,
  );
  const texts = counts.map(([situation, count]) => `${SITUATIONS[situation]} × ${count}`);
  const finding = requireCoverage(
    createFinding(
      model.violations.get(property) ?? [],
      `judged: ${texts.join('; ')}`,
      property === 'no-lost-writes' ? { lost: model.lostKeys.size } : {},
    ),
    ...counts.map(([situation, count]): CoverageCondition => [count > 0, SITUATIONS[situation]]),
    [model.unread.size === 0, `no final read of ${[...model.unread].join(', ')}`],
  );
  const hasRestarts = property === 'no-lost-writes' && faults.hasRestarted(null, -Infinity, Infinity);
  return hasRestarts ? { ...finding, promises: ['P1', 'P9'] } : finding;
}
