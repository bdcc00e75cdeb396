import { UploadMeter } from './upload-meter.ts';

it.each([
  ['keeps the line busy in the gap after a slow upload', 4_000, true, true],
  ['frees the line at once after an upload that has turned out to be fast', 10, true, false],
  ['frees the line at once after an upload that has failed', 4_000, false, false],
])('%s', (_title, endedAt, hasArrived, isBusyAfterwards) => {
  const meter = new UploadMeter();
  meter.onStart(1, 60_000, 0);
  expect(meter.isLineBusy(5)).toBe(true);

  meter.onEnd(1, hasArrived, endedAt);

  expect(meter.isLineBusy(endedAt + 1)).toBe(isBusyAfterwards);
  expect(meter.isLineBusy(endedAt + 1_000)).toBe(false);
});
