/**
 * Checks times-to-live (ADR 59): a value gets the lifetime that its writer requested, no host ends the value before
 * that time, and every host ends it eventually. Each check returns the violation as text, or null.
 */
import type { SignedRecord } from '../node/protocol/state/record.ts';
import type { Host } from './host.ts';

/** @param requestedAtMs the author's clock when the write was requested */
export function checkExpiryTime(
  { key, expiresAt }: SignedRecord,
  ttlMs: number | undefined,
  requestedAtMs: number,
): string | null {
  if (ttlMs === undefined) return expiresAt === undefined ? null : `${key} expires without a time-to-live`;
  if (expiresAt === undefined) return `${key} has a time-to-live, and never expires`;

  const lifetimeMs = expiresAt - requestedAtMs;
  return lifetimeMs >= ttlMs ? null : `${key} expires after ${lifetimeMs} ms instead of ${ttlMs} ms`;
}

/** @param latestClockMs the latest time that the clock of the host that ended the value can have shown */
export function checkEndedValue(
  { key, value, expiresAt }: SignedRecord,
  latestClockMs: number,
): string | null {
  if (value === null) return null;
  if (expiresAt === undefined) return `${key} expired without a time-to-live`;

  const earlyMs = expiresAt - latestClockMs;
  return earlyMs <= 0 ? null : `${key} expired ${earlyMs} ms early`;
}

/** @param dueAtMs a time that the clocks of all hosts have passed */
export function checkOverdueValues({ core, number }: Host, dueAtMs: number): string | null {
  for (const key of core.state.keysIn()) {
    const isOverdue = core.state.live(key).some(({ expiresAt = Infinity }) => expiresAt < dueAtMs);
    if (isOverdue) return `host ${number} still has ${key} after its time-to-live`;
  }
  return null;
}
