import { computeSendPauseMs } from './send-pause.ts';

const OPTIONS = {
  maxRecordsWithoutPause: 30,
  pausePerRecordMs: 15,
  pausePerOverloadPointMs: 1_000,
  maxPauseMs: 200,
};

it.each([
  { records: 0, multiplier: 1, ms: 0 },
  { records: 32, multiplier: 1, ms: 30 },
  { records: 0, multiplier: 1.125, ms: 125 },
  { records: 40, multiplier: 1.125, ms: 150 },
  { records: 99, multiplier: 1, ms: 200 },
  { records: 0, multiplier: 1.0625, weight: 2, ms: 125 },
])('is the longer of the gaps by rate and by health, up to a limit: %j', (row) => {
  expect(computeSendPauseMs(OPTIONS, row.records, row.multiplier, row.weight)).toBe(row.ms);
});
