import { modeAfterCut, RECOVERY } from '../../gate/budgets.ts';
import { withSandbox } from '../sandbox.ts';
import { BLACK_HOLE, groupMeasurements, runSteps } from './lab-run.ts';

it('gets one time of the failover and of the failback from each round', async () => {
  const { signal } = new AbortController();
  const options = { backend: 'simulated', build: {}, steps: [BLACK_HOLE], rounds: 2 } as const;

  const results = await withSandbox(signal, (sandbox) => runSteps(options, { sandbox, signal }));

  const series = groupMeasurements(results);
  expect(results.verdict).toBe('pass');
  expect(series.get(modeAfterCut('a node', 'HTTP'))?.times).toHaveLength(2);
  expect(series.get(RECOVERY)?.times).toHaveLength(2);
});

it('counts an event that never happened as infinitely late', () => {
  const sample = { what: 'cut → mode', from: 0, budgetMs: 5, round: 1 };

  const series = groupMeasurements({
    measurements: [
      { ...sample, ms: 3 },
      { ...sample, ms: null },
    ],
  });

  expect(series.get('cut → mode')).toEqual({ times: [3, Infinity], budgetMs: 5 });
});
