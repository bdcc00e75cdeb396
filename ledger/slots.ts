/**
 * Keys of the lattice that are used again and again. The ledger does not delete what it no longer needs, because the
 * nodes keep a tombstone for every deleted key while any member is offline, and would fill up with them.
 *
 * A pool is a prefix with numbered slots, `<pool><number>`. A value takes a free slot, and a new slot is added only if
 * none is free. So a pool has about as many keys as it has ever held values at one time.
 *
 * Every write names the version that it has read, so a delayed process cannot overwrite a later value. A slot is freed
 * with an empty text and not with a delete. If two nodes take concurrent writes, readers then see both values, whereas
 * a tombstone could hide the other value.
 *
 * All functions throw LatticeError if the node fails.
 */
import { isDeepStrictEqual } from 'node:util';
import { LatticeError, type Json, type LatticeClient, type Range } from '../client/index.ts';

export interface Slot {
  readonly key: string;
  readonly version: string;
  /** A free slot has no value. Concurrent writes leave several. */
  readonly values: readonly Json[];
}

const FREE = '';
/** Slots that are freed at one time share a commit at the node. More would delay the votes. */
const CONCURRENT_WRITES = 8;
const COPIES_TIMEOUT_MS = 2_000;

export async function readSlots(client: LatticeClient, range: Range): Promise<readonly Slot[]> {
  const slots: Slot[] = [];
  for await (const { key, version, value, siblings } of client.list(range)) {
    const values = [value, ...siblings.map((sibling) => sibling.value)];
    slots.push({ key, version, values: values.filter((one) => one !== FREE && one !== null) });
  }
  return slots;
}

/**
 * Resolves when this many nodes have each value on disk. A value that the pool has already is written to the same slot
 * again, because only a write tells how many nodes have it. If another process takes a slot first, the call throws.
 */
export async function storeInPool(
  client: LatticeClient,
  pool: string,
  values: readonly Json[],
  copies: number,
): Promise<void> {
  const slots = await readSlots(client, { prefix: pool });
  const vacantSlots = slots.filter((slot) => slot.values.length === 0);
  const usedKeys = new Set(slots.map(({ key }) => key));
  const options = { w: copies, timeoutMs: COPIES_TIMEOUT_MS };

  for (const value of values) {
    const slot = slots.find((one) => holdsOnly(one, value)) ?? vacantSlots.shift();
    if (slot !== undefined) {
      await client.put(slot.key, value, { ...options, ifMatch: slot.version });
      continue;
    }
    const key = findUnusedKey(pool, usedKeys);
    usedKeys.add(key);
    await client.put(key, value, { ...options, ifNoneMatch: '*' });
  }
}

/** Frees those of the slots that hold only obsolete values. A slot that changes meanwhile is left as it is. */
export async function freeSlots(
  client: LatticeClient,
  slots: readonly Slot[],
  isObsolete: (value: Json) => boolean,
): Promise<void> {
  const obsolete = slots.filter(({ values }) => values.length > 0 && values.every(isObsolete));
  while (obsolete.length > 0)
    await Promise.all(obsolete.splice(0, CONCURRENT_WRITES).map((slot) => freeSlot(client, slot)));
}

async function freeSlot(client: LatticeClient, { key, version }: Slot): Promise<void> {
  try {
    await client.put(key, FREE, { ifMatch: version });
  } catch (error) {
    if (!(error instanceof LatticeError) || error.status !== 412) throw error;
  }
}

function holdsOnly({ values }: Slot, value: Json): boolean {
  return values.length > 0 && values.every((one) => isDeepStrictEqual(one, value));
}

function findUnusedKey(pool: string, usedKeys: ReadonlySet<string>): string {
  let number = 0;
  while (usedKeys.has(pool + number)) number += 1;
  return pool + number;
}
