/** Formats and parses the target of a pickup. reverse-channel.ts explains what a pickup is. */
import { PICKUP_PATH } from '../member-protocol.ts';

/** A member sends one pickup at a time in each slot. With two slots, a request need not wait for the previous one. */
export const PICKUP_SLOTS = [0, 1] as const;

export type PickupSlot = (typeof PICKUP_SLOTS)[number];

export interface Pickup {
  readonly slot: PickupSlot;
  /** The numbers of the requests that the member has received, and whose replies it has not finished sending. */
  readonly servedRequests: readonly number[];
}

const TARGET_PATTERN = new RegExp(`^${PICKUP_PATH}\\?slot=([0-9])&serving=([0-9,]{0,200})$`);

export function formatPickupTarget({ slot, servedRequests }: Pickup): string {
  return `${PICKUP_PATH}?slot=${slot}&serving=${servedRequests.join(',')}`;
}

/** Returns null if the path and the query string are not those of a pickup. */
export function parsePickupTarget(target: string): Pickup | null {
  const [, slotText, numbersText = ''] = TARGET_PATTERN.exec(target) ?? [];
  const slot = PICKUP_SLOTS.find((candidate) => String(candidate) === slotText);
  if (slot === undefined) return null;

  return { slot, servedRequests: numbersText === '' ? [] : numbersText.split(',').map(Number) };
}
