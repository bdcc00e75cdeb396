/**
 * Defines the departure notice, a signed record in which a member announces that it has left the cluster permanently.
 * The other members then no longer count that member when they compute a majority. A member that has merely stopped or
 * fallen silent still counts (ADR 28).
 *
 * The notice has a reserved key, which only the member itself may write. The key ends in `rest`, as in "at rest".
 *
 *     key      \0aethel/<member>/rest
 *     value    {"version":1,"returns":false}     The member has left.
 *              {"version":1}                     The member wants to leave, but still runs.
 *              no value, or any other value      The node is a member.
 */
import type { NodeId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import { getReservedPrefix, parseReservedKeyOwner } from '../state/reserved.ts';
import type { WriteEntry } from '../state/write.ts';

export type DepartureNotice = 'leaving' | 'left';

const VALUE_BY_NOTICE: Readonly<Record<DepartureNotice, string>> = {
  leaving: '{"version":1}',
  left: '{"version":1,"returns":false}',
};

/**
 * Creates the write entry for this node's departure notice.
 *
 * @param notice Pass null to withdraw the notice when the node is running again.
 */
export function createDepartureEntry(self: NodeId, notice: DepartureNotice | null): WriteEntry {
  return { key: `${getReservedPrefix(self)}rest`, value: notice === null ? null : VALUE_BY_NOTICE[notice] };
}

/** Returns the member that the key of a departure notice belongs to, or null for any other reserved key. */
export function parseDepartureKey(key: string): NodeId | null {
  return parseReservedKeyOwner(key, 'rest');
}

/**
 * Returns whether a notice announces that its member has left.
 *
 * @param liveRecords The current records of the notice's key, newest first.
 */
export function isDeparture(liveRecords: readonly Pick<SignedRecord, 'value'>[]): boolean {
  return liveRecords[0]?.value === VALUE_BY_NOTICE.left;
}
