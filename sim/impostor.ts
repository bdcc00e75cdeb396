/**
 * Simulates an impostor, which responds to HTTP pushes (deliveries of new records) in the name of another member. Any
 * member could do this, because all members share the HTTP key. The impostor claims that its victim has stored the
 * records on disk. A write that waits for acknowledgements (`w=`) must not count that claim.
 *
 * schedule-runner.ts installs an impostor for the step `impersonate`.
 */
import type { SignedRecord } from '../node/protocol/state/record.ts';
import { createAcknowledgementSigner } from '../node/protocol/state/acknowledgement.ts';
import type { SyncResponse } from '../node/protocol/sync/messages.ts';
import type { Host } from './host.ts';
import type { ImpersonationKind } from './schedule.ts';

/**
 * Creates a function that responds to the pushes that are addressed to the victim.
 *
 * @param kind Whether the response replays the victim's last acknowledgement (`stale`), or contains an acknowledgement
 *   that the attacker has signed in the victim's name (`forged`).
 */
export function createImpostor(
  victim: Host,
  attacker: Host,
  kind: ImpersonationKind,
): (pushedRecords: readonly SignedRecord[]) => SyncResponse {
  const forgeAcknowledgement = createAcknowledgementSigner(victim.id, (bytes) => attacker.sign(bytes));
  const refusedCount = 0;

  // The response claims that all pushed records were stored: none was `refused`, and none was already outdated
  // (`covered`). The fields `answered` and `records` are for requests that fetch records, so they are empty here.
  return (pushedRecords) => ({
    type: 'transferred',
    root: victim.core.state.getRoot(),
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
