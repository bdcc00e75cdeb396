/**
 * Defines the shutdown notice, a signed record in which a member announces that it has stopped, or that it has left the
 * cluster permanently. The other members then no longer count that member when they compute a majority.
 *
 * A member that has merely fallen silent still counts. Otherwise, the minority side of a network partition could
 * consider itself a majority (ADR 28).
 *
 * The notice has a reserved key, which only the member itself may write. The key ends in `rest`, as in "at rest".
 *
 *     key      \0aethel/<member>/rest
 *     value    {"version":1,"returns":true}      The member has stopped, and will return.
 *              {"version":1,"returns":false}     The member has left.
 *              {"version":1}                     The member wants to leave, but still runs.
 *              no value                          The member is running, or has stopped without a notice.
 */
import type { NodeId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import { getReservedPrefix, parseReservedKeyOwner } from '../state/reserved.ts';
import type { WriteEntry } from '../state/write.ts';

export type ShutdownState = 'stopped' | 'left';
export type ShutdownNotice = ShutdownState | 'leaving';

const VALUE_BY_NOTICE: Readonly<Record<ShutdownNotice, string>> = {
  leaving: '{"version":1}',
  stopped: '{"version":1,"returns":true}',
  left: '{"version":1,"returns":false}',
};

/**
 * Creates the write entry for this node's shutdown notice.
 *
 * @param notice Pass null to withdraw the notice when the node is running again.
 */
export function createShutdownEntry(self: NodeId, notice: ShutdownNotice | null): WriteEntry {
  return { key: `${getReservedPrefix(self)}rest`, value: notice === null ? null : VALUE_BY_NOTICE[notice] };
}

/** Returns the member that the key of a shutdown notice belongs to, or null for any other reserved key. */
export function parseShutdownKey(key: string): NodeId | null {
  return parseReservedKeyOwner(key, 'rest');
}

/**
 * Returns the state that a shutdown notice announces, or null if the member has neither stopped nor left.
 *
 * @param liveRecords The current records of the notice's key, newest first.
 */
export function parseShutdownState(
  liveRecords: readonly Pick<SignedRecord, 'value'>[],
): ShutdownState | null {
  const [newestRecord] = liveRecords;
  const states = ['stopped', 'left'] as const;
  return states.find((state) => VALUE_BY_NOTICE[state] === newestRecord?.value) ?? null;
}
