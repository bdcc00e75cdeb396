/**
 * Provides the simulator's checks for values with a time-to-live (ADR 59). A value must get the lifetime that its
 * writer requested, no host (simulated node) may expire the value early, and every host must expire it eventually. Each
 * check returns a description of the violation, or null if there is none.
 */
import type { SignedRecord } from '../node/protocol/state/record.ts';
import type { Host } from './host.ts';

/**
 * Checks that a written record has at least the requested lifetime, and expires only if a lifetime was requested.
 *
 * @param ttlMs the requested time-to-live, or undefined if the value must never expire
 * @param requestedAtMs the time on the author's clock when the write was requested
 */
export function checkExpiryTime(
  { key, expiresAt }: SignedRecord,
  ttlMs: number | undefined,
  requestedAtMs: number,
): string | null {
  if (ttlMs === undefined) {
    if (expiresAt === undefined) return null;
    return `${key} expires without a time-to-live`;
  }
  if (expiresAt === undefined) return `${key} has a time-to-live, and never expires`;

  const lifetimeMs = expiresAt - requestedAtMs;
  return lifetimeMs >= ttlMs ? null : `${key} expires after ${lifetimeMs} ms instead of ${ttlMs} ms`;
}

/**
 * Checks that a record was really due to expire when a host removed it as expired. The record of a delete has no value,
 * so it always passes.
 *
 * @param latestClockMs the latest time that the clock of that host can have shown so far
 */
export function checkExpiredValue(
  { key, value, expiresAt }: SignedRecord,
  latestClockMs: number,
): string | null {
  if (value === null) return null;
  if (expiresAt === undefined) return `${key} expired without a time-to-live`;

  const earlyMs = expiresAt - latestClockMs;
  return earlyMs <= 0 ? null : `${key} expired ${earlyMs} ms early`;
}

/**
 * Checks that a host has no value that should have expired.
 *
 * @param dueAtMs a time that the clocks of all hosts have passed
 */
export function checkOverdueValues(host: Host, dueAtMs: number): string | null {
  const { state } = host.core;
  for (const key of state.iterateKeys()) {
    const isOverdue = state
      .getLiveRecords(key)
      .some(({ expiresAt }) => expiresAt !== undefined && expiresAt < dueAtMs);
    if (isOverdue) return `host ${host.number} still has ${key} after its time-to-live`;
  }
  return null;
}
