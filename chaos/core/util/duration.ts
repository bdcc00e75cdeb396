/** Converts durations between milliseconds and text. */

/** Two hours, which leaves room for time limits that are a multiple of a slow test suite's duration. */
export const MAX_DURATION_MS = 7_200_000;

const MS_PER_UNIT = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 };
const DURATION_PATTERN = /^(\d{1,7}(?:\.\d{1,3})?)([a-z]+)$/;

/** From this duration on, the formats `clock` and `rough` show minutes. */
const MINUTES_THRESHOLD_SECONDS = 120;

const FORMATS = {
  /** `1234 ms` */
  milliseconds: (ms: number) => `${Math.round(ms)} ms`,
  /** `1.2 s` */
  tenths: (ms: number) => `${(ms / 1_000).toFixed(1)} s`,
  /** `1 s` */
  seconds: (ms: number) => `${Math.round(ms / 1_000)} s`,
  /** `12 s` or `2:05` */
  clock: (ms: number) =>
    formatWithMinutes(ms, (s) => `${Math.floor(s / 60)}:${String(s % 60).padStart(2, '0')}`),
  /** `12 s` or `2 min` */
  rough: (ms: number) => formatWithMinutes(ms, (s) => `${Math.round(s / 60)} min`),
  /** `1.234s`, as in a scenario or a target file */
  file: (ms: number) => `${Math.round(ms) / 1_000}s`,
  /** `2s`, as a time limit in such a file. It is rounded up, and capped at `MAX_DURATION_MS`. */
  limit: (ms: number) => `${Math.ceil(Math.min(ms, MAX_DURATION_MS) / 1_000)}s`,
};

/** Parses a text such as `250ms`, `1.5s` or `2h`. Returns NaN unless it is a duration in one of these units. */
export function parseDurationMs(text: string, units: readonly (keyof typeof MS_PER_UNIT)[]): number {
  const [, amount, unitText] = DURATION_PATTERN.exec(text) ?? [];
  const unit = units.find((candidate) => candidate === unitText);
  return unit === undefined ? NaN : Number(amount) * MS_PER_UNIT[unit];
}

/** Formats a duration. Null or Infinity is the time until something that did not happen, and gives `never`. */
export function formatDuration(
  durationMs: number | null,
  format: keyof typeof FORMATS = 'milliseconds',
): string {
  return durationMs !== null && Number.isFinite(durationMs) ? FORMATS[format](durationMs) : 'never';
}

function formatWithMinutes(durationMs: number, formatLongDuration: (seconds: number) => string): string {
  const seconds = Math.round(durationMs / 1_000);
  return Math.abs(seconds) < MINUTES_THRESHOLD_SECONDS ? `${seconds} s` : formatLongDuration(seconds);
}
