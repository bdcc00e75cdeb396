/**
 * An impostor that answers over HTTP in a member's name. Any member could do this, because all share the HTTP key. It
 * claims that the member has the records on disk, and `w=` must not count that claim.
 */
import type { SignedRecord } from '../node/protocol/state/record.ts';
import { acknowledgerOf } from '../node/protocol/state/acknowledgement.ts';
import type { SyncReply } from '../node/protocol/sync/messages.ts';
import type { Host } from './host.ts';
import type { Lie } from './schedule.ts';

/** @returns a function that answers pushes to the member */
export function impostorOf(
  member: Host,
  liar: Host,
  how: Lie,
): (pushed: readonly SignedRecord[]) => SyncReply {
  const acknowledge = acknowledgerOf(member.id, (bytes) => liar.signAs(bytes));
  return (pushed) => ({
    type: 'transferred',
    root: member.core.state.root(),
    answered: 0,
    refused: 0,
    covered: [],
    acknowledgement: how === 'stale' ? member.exchanges.lastAcknowledgement : acknowledge(pushed, 0),
    records: [],
  });
}
