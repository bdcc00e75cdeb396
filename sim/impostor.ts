/**
 * Simulates an impostor, which responds to HTTP pushes (deliveries of new records) in the name of another member. Any
 * member could do this, because all members share the HTTP key. The impostor claims that its victim has stored the
 * records on disk. A write that waits for acknowledgements (`w=`) must not count that claim.
 *
 * schedule-runner.ts installs an impostor for the step `impersonate`.
 */
import type { SignedRecord } from '../node/protocol/state/record.ts';
import { acknowledgerOf } from '../node/protocol/state/acknowledgement.ts';
import type { SyncReply } from '../node/protocol/sync/messages.ts';
import type { Host } from './host.ts';
import type { Lie } from './schedule.ts';

/**
 * Creates a function that responds to the pushes that are addressed to the victim.
 *
 * @param kind Whether the response replays the victim's last acknowledgement (`stale`), or contains an acknowledgement
 *   that the attacker has signed in the victim's name (`forged`).
 */
export function impostorOf(
  victim: Host,
  attacker: Host,
  kind: Lie,
): (pushedRecords: readonly SignedRecord[]) => SyncReply {
  const forgeAcknowledgement = acknowledgerOf(victim.id, (bytes) => attacker.signAs(bytes));
  const refusedCount = 0;

  return (pushedRecords) => ({
    type: 'transferred',
    root: victim.core.state.root(),
    answered: 0,
    refused: refusedCount,
    covered: [],
    acknowledgement:
      kind === 'stale'
        ? victim.exchanges.lastAcknowledgement
        : forgeAcknowledgement(pushedRecords, refusedCount),
    records: [],
  });
}
