import { formatDuration, parseDurationMs } from './duration.ts';

it.each([
  ['250ms', 250],
  ['1.5s', 1_500],
  ['2m', 120_000],
  ['2h', NaN],
  ['5', NaN],
  ['-5s', NaN],
  ['5 s', NaN],
  ['1.2345s', NaN],
  ['', NaN],
])('parses %j as %d ms if hours are not allowed', (text, durationMs) => {
  expect(parseDurationMs(text, ['ms', 's', 'm'])).toBe(durationMs);
});

it.each([
  ['milliseconds', '1234 ms'],
  ['tenths', '1.2 s'],
  ['seconds', '1 s'],
  ['file', '1.234s'],
] as const)('formats a duration as %s', (format, text) => {
  expect(formatDuration(1_234, format)).toBe(text);
});

it.each([
  ['clock', 119_000, '119 s'],
  ['clock', 125_000, '2:05'],
  ['rough', 119_000, '119 s'],
  ['rough', 170_000, '3 min'],
] as const)('shows minutes from two minutes on: as %s, %d ms is %s', (format, durationMs, text) => {
  expect(formatDuration(durationMs, format)).toBe(text);
});

it.each([null, Infinity])('formats %s as never', (durationMs) => {
  expect(formatDuration(durationMs)).toBe('never');
});
