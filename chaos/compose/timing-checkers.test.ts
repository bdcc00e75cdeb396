import { LAB_EVENTS } from '../core/history/events.ts';
import { formatRecoveryMeasurementName } from '../core/history/measurement-names.ts';
import { checked } from '../test/support/adapter-history.ts';
import type { AdapterOperation } from '../workloads/adapter/operations.ts';

it.each([
  [['3xx', null, '3xx'], 'only ever redirected'],
  [['4xx'], 'got a 4xx response'],
  [['3xx', '2xx'], undefined],
])('warns of a probe with the responses %j: %s', (statusClasses, warning) => {
  const probes = statusClasses.map((value, index): AdapterOperation => ({
    f: 'probe',
    node: 'web',
    key: '',
    value,
    outcome: value === null ? 'info' : 'ok',
    invokedAt: index,
    endedAt: index + 1,
  }));
  const measurement = { what: formatRecoveryMeasurementName(0), from: 0, ms: 1, budgetMs: null, round: 0 };
  const recovery = { ...LAB_EVENTS.measured.createOp(measurement), time: 0 };

  const detail = checked({}, [recovery, ...probes]).find(({ checker }) => checker === 'recovery')?.detail;
  expect(detail).toMatch(warning ?? /within the limit$/);
});
