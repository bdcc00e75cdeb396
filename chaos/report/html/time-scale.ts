/**
 * Maps the times of a run to x coordinates on the charts of an HTML report, and chooses the ticks of the time axis.
 * Times are in ms, and coordinates are in SVG pixels.
 */

/** A linear mapping from a period of time to a range of x coordinates. */
export interface TimeScale {
  /** The time at the left edge. */
  readonly startTime: number;
  /** The time at the right edge. */
  readonly endTime: number;
  /** The x coordinate of the left edge. */
  readonly left: number;
  /** The x coordinate of the right edge. */
  readonly right: number;
  /** Returns the x coordinate of a time. A time outside the period maps to the nearest edge. */
  toX(time: number): number;
  /** Returns the time at an x coordinate. */
  toTime(x: number): number;
}

/** Creates a scale for the period between two times. The period is extended to at least 1 ms. */
export function createTimeScale(
  startTime: number,
  requestedEndTime: number,
  left: number,
  right: number,
): TimeScale {
  const durationMs = Math.max(1, requestedEndTime - startTime);
  const endTime = startTime + durationMs;
  const width = right - left;

  return {
    startTime,
    endTime,
    left,
    right,
    toX: (time) => {
      const fraction = (clamp(time, startTime, endTime) - startTime) / durationMs;
      return roundCoordinate(left + fraction * width);
    },
    toTime: (x) => {
      const fraction = (x - left) / width;
      return startTime + fraction * durationMs;
    },
  };
}

/** The round intervals that may separate two ticks of the time axis. */
const TICK_INTERVALS_SECONDS = [1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1_200, 1_800, 3_600, 7_200];
const TICK_INTERVALS_MS = TICK_INTERVALS_SECONDS.map((seconds) => seconds * 1_000);

/** Two ticks of the time axis are at least this far apart, in SVG pixels. */
const MIN_TICK_DISTANCE = 56;

/** Returns the times within the scale at which the time axis has a tick. They are multiples of a round interval. */
export function computeTickTimes(scale: TimeScale): readonly number[] {
  const durationMs = scale.endTime - scale.startTime;
  const maxIntervalCount = Math.max(1, Math.floor((scale.right - scale.left) / MIN_TICK_DISTANCE));
  const roundIntervalMs = TICK_INTERVALS_MS.find(
    (candidateMs) => durationMs / candidateMs <= maxIntervalCount,
  );
  const intervalMs = roundIntervalMs ?? durationMs / maxIntervalCount;

  const firstMultiple = Math.ceil(scale.startTime / intervalMs);
  const lastMultiple = Math.floor(scale.endTime / intervalMs);
  const tickCount = Math.max(0, lastMultiple - firstMultiple + 1);
  return Array.from({ length: tickCount }, (_element, index) => (firstMultiple + index) * intervalMs);
}

/** Rounds a coordinate to a tenth of a pixel, which keeps the report's file small. */
export function roundCoordinate(coordinate: number): number {
  return Math.round(coordinate * 10) / 10;
}

/** Limits a value to the range from `min` to `max`. */
export function clamp(value: number, min: number, max: number): number {
  return Math.min(Math.max(value, min), max);
}
