/**
 * Graceful shutdown: a member signs that it stops, or that it has left for good. Only then does a cluster get
 * smaller: silence alone must not turn a minority into a majority (ADR 28).
 *
 *     key      \0aethel/<member>/rest
 *     value    {"version":1,"returns":true}      it has stopped, and will return
 *              {"version":1,"returns":false}     it has left
 *              {"version":1}                     it wants to leave, and still runs (runtime/leaving.ts)
 *     none     it runs, or stopped without notice
 */
import { isNodeId, type NodeId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import { partOf } from '../state/reserved.ts';
import type { WriteEntry } from '../state/write.ts';

export type ShutdownState = 'stopped' | 'left';
export type ShutdownNotice = ShutdownState | 'leaving';

const VALUES: Readonly<Record<ShutdownNotice, string>> = {
  leaving: '{"version":1}',
  stopped: '{"version":1,"returns":true}',
  left: '{"version":1,"returns":false}',
};

/** @param notice null: it runs again */
export function shutdownEntry(self: NodeId, notice: ShutdownNotice | null): WriteEntry {
  return { key: `${partOf(self)}rest`, value: notice === null ? null : VALUES[notice] };
}

/** The member whose `rest` key this is; null for any other key. */
export function shutdownOwnerOf(key: string): NodeId | null {
  const [, member = '', kind, ...more] = key.split('/');
  return kind === 'rest' && more.length === 0 && isNodeId(member) ? member : null;
}

/** What the live records of a member's `rest` key say; null: nothing. */
export function shutdownStateOf(live: readonly Pick<SignedRecord, 'value'>[]): ShutdownState | null {
  const [newest] = live;
  return (['stopped', 'left'] as const).find((state) => VALUES[state] === newest?.value) ?? null;
}
