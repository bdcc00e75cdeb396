/**
 * Logs which slot a starting node has taken, and warns if the slot is unexpectedly empty. A slot is one node's state
 * directory on a volume that all nodes share (see slots.ts).
 *
 * An unexpectedly empty slot means lost data, because the wrong volume is mounted or the slot was deleted. Without the
 * warning, the node would look healthy.
 */
import type { Logger } from '../ports.ts';
import type { Slot } from './slots.ts';

const MINUTE_MS = 60_000;
/**
 * The first `docker compose up` creates the cluster's key and all slots within this time, in any order. A key or slot
 * that is older must come from an earlier start.
 */
const FIRST_START_DURATION_MS = 5 * MINUTE_MS;
const ADVICE = 'see "What keeps your data" in docs/how-to/run.md';

interface LogLine {
  readonly level: 'info' | 'warn';
  readonly message: string;
}

/**
 * Logs the slot's number and directory, and one more line if a new slot deserves the operator's attention.
 *
 * @param keyCreatedAtMs the time at which the file with the cluster's key was written, in ms since the epoch, or null
 *   if the key does not come from a file
 * @param nowMs the current time, in ms since the epoch
 */
export function logSlot(
  logger: Logger,
  slot: Pick<Slot, 'number' | 'dir' | 'isNew' | 'otherSlots'>,
  keyCreatedAtMs: number | null,
  nowMs: number,
): void {
  logger.info(`State slot ${slot.number}`, {
    tag: 'STARTUP',
    slot: slot.number,
    dir: slot.dir,
    new: slot.isNew,
    other_slots_with_state: slot.otherSlots.length,
  });

  const line = describeNewSlot(slot, keyCreatedAtMs, nowMs);
  if (line !== null) logger[line.level](line.message, { tag: 'STARTUP', slot: slot.number });
}

/**
 * Returns the line to log about a new slot. Returns null if the slot is not new, or if this looks like the first start
 * of the cluster. The parameters are those of `logSlot`.
 */
export function describeNewSlot(
  slot: Pick<Slot, 'number' | 'isNew' | 'otherSlots'>,
  keyCreatedAtMs: number | null,
  nowMs: number,
): LogLine | null {
  if (!slot.isNew) return null;
  if (slot.otherSlots.length > 0) return describeNewSlotAmongOthers(slot, nowMs);
  if (keyCreatedAtMs === null) return null;

  // No slot holds state. That is suspicious if the cluster's key comes from an earlier start.
  const keyAgeMs = nowMs - keyCreatedAtMs;
  if (keyAgeMs < FIRST_START_DURATION_MS) return null;
  return {
    level: 'warn',
    message:
      `this cluster starts empty although its key is ${formatAge(keyAgeMs)} old: no slot in AETHEL_STATE_SLOTS ` +
      `holds data. If you expected data, check that the right volume is mounted; ${ADVICE}`,
  };
}

function describeNewSlotAmongOthers(slot: Pick<Slot, 'number' | 'otherSlots'>, nowMs: number): LogLine {
  const { otherSlots } = slot;
  const otherSlotsText =
    otherSlots.length === 1 ? '1 other slot holds' : `${otherSlots.length} other slots hold`;
  const message = `slot ${slot.number} is new; ${otherSlotsText} state`;

  // Low slots are taken first. If a higher slot comes from an earlier start, this slot must have had state too.
  const oldSlots = otherSlots.filter((otherSlot) => nowMs - otherSlot.createdAtMs > FIRST_START_DURATION_MS);
  const hasOldHigherSlot = oldSlots.some((oldSlot) => oldSlot.number > slot.number);
  if (hasOldHigherSlot)
    return {
      level: 'warn',
      message:
        `${message}, including a slot with a higher number, so the earlier data ` +
        `of this slot may have been deleted; ${ADVICE}`,
    };
  return { level: 'info', message };
}

/** Formats an age in minutes up to two hours, in hours up to two days, and otherwise in days. */
function formatAge(ageMs: number): string {
  const minutes = Math.floor(ageMs / MINUTE_MS);
  if (minutes < 120) return `${minutes} minutes`;

  const hours = Math.floor(minutes / 60);
  if (hours < 48) return `${hours} hours`;

  return `${Math.floor(hours / 24)} days`;
}
