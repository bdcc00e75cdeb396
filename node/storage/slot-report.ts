/**
 * What a start logs about its slot. An unexpected slot without state means lost data: the wrong volume is mounted, or a
 * slot was removed, while everything looks healthy.
 */
import type { Logger } from '../ports.ts';
import type { Slot } from './slots.ts';

/** The first `up` creates the key and all slots within minutes, in any order. Anything older was there before. */
const OLD_MS = 5 * 60_000;
const ADVICE = 'see "What keeps your data" in docs/how-to/run.md';

interface Report {
  readonly level: 'info' | 'warn';
  readonly message: string;
}

/**
 * @param keyMadeAt when the file with the cluster's key was written, in ms since the epoch; null: the key is not in a
 *   file
 * @param now ms since the epoch
 */
export function logSlot(
  logger: Logger,
  slot: Pick<Slot, 'number' | 'dir' | 'isNew' | 'others'>,
  keyMadeAt: number | null,
  now: number,
): void {
  const { number, dir, isNew, others } = slot;
  const fields = { tag: 'STARTUP', slot: number, dir, new: isNew, other_slots_with_state: others.length };
  logger.info(`State slot ${number}`, fields);
  const report = reportOf(slot, keyMadeAt, now);
  if (report !== null) logger[report.level](report.message, { tag: 'STARTUP', slot: number });
}

export function reportOf(
  { number, isNew, others }: Pick<Slot, 'number' | 'isNew' | 'others'>,
  keyMadeAt: number | null,
  now: number,
): Report | null {
  if (!isNew) return null;
  if (others.length > 0) {
    const hold = others.length === 1 ? '1 other slot holds' : `${others.length} other slots hold`;
    // Low slots are taken first, so this one existed before those above it.
    const isGap = others.some((other) => other.number > number && now - other.since > OLD_MS);
    const message = `slot ${number} is new; ${hold} state`;
    return isGap
      ? { level: 'warn', message: `${message}, also above it: ${ADVICE}` }
      : { level: 'info', message };
  }
  if (keyMadeAt === null || now - keyMadeAt < OLD_MS) return null;
  return {
    level: 'warn',
    message:
      `this cluster starts empty although its key is ${ageText(now - keyMadeAt)} old: ` +
      `no slot holds state; ${ADVICE}`,
  };
}

function ageText(ms: number): string {
  const minutes = Math.floor(ms / 60_000);
  if (minutes < 120) return `${minutes} minutes`;
  const hours = Math.floor(minutes / 60);
  return hours < 48 ? `${hours} hours` : `${Math.floor(hours / 24)} days`;
}
