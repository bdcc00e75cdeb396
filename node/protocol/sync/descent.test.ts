import { testIdentity, testRecord } from '../../../test/support/records.ts';
import type { Digest, RecordId } from '../ids.ts';
import { Replica, REPLICA_DEFAULTS } from '../state/replica.ts';
import { Descent } from './descent.ts';
import { NO_TRANSFER_LIMITS } from './transfer-limits.ts';
import { MAX_DESCENT_LIST_LENGTH, MAX_DESCENT_KEYS_PER_RESPONSE, SESSION_DEFAULTS } from './options.ts';
import type { SubtreeDifference } from './messages.ts';
import { Transfers } from './transfers.ts';

const IDS_A_REPLY = 30_000;

it('ends although a liar keeps listing ids and subtrees, and knows that it is incomplete', () => {
  const replica = newReplica();
  const transfers = new Transfers(SESSION_DEFAULTS, NO_TRANSFER_LIMITS);
  const descent = new Descent(transfers, 2);
  const root = 'f'.repeat(64) as Digest;
  let listed = 0;
  const lie = ({ prefix }: { readonly prefix: string }, n: number): SubtreeDifference => {
    if (n === 0) return { kind: 'children', prefix, digests: Array.from({ length: 16 }, () => root) };
    const ids = Array.from({ length: IDS_A_REPLY }, (_, index) => `${listed + index + 1}` as RecordId);
    listed += IDS_A_REPLY;
    return { kind: 'entries', prefix, ids };
  };
  for (let round = 0; round < 10; round += 1) {
    const question = descent.createNextRequest(replica);
    if (question?.type !== 'compare') break;
    const differences = question.subtrees.map(lie);
    const reply = { type: 'differences', root, answered: differences.length, differences } as const;
    expect(descent.onResponse(reply, replica)).toBeNull();
  }
  expect(listed).toBeLessThanOrEqual(MAX_DESCENT_LIST_LENGTH + IDS_A_REPLY);
  expect([transfers.hasSkippedRecords, descent.isCutShort]).toEqual([true, true]);
});

it('does not fetch listed records that gossip has brought meanwhile', () => {
  const replica = newReplica();
  const recordOf = (sequence: number) =>
    testRecord({ author: testIdentity(2), key: `k${sequence}`, sequence });
  const arrived = recordOf(1);
  const lacking = recordOf(2);
  const transfers = new Transfers(SESSION_DEFAULTS, NO_TRANSFER_LIMITS);
  for (const { id } of [arrived, lacking]) transfers.queuePull(id);
  replica.merge(arrived, arrived.stamp.wallMs);
  expect(transfers.createNextRequest(replica)).toMatchObject({ want: [lacking.id] });
});

it('lists all records for an empty peer, but not in one step', () => {
  const replica = newReplica();
  const entries = Array.from({ length: MAX_DESCENT_KEYS_PER_RESPONSE + 1 }, (_, n) => ({
    key: `k${n}`,
    value: '1',
  }));
  replica.write(entries, null, 1_000);
  const transfers = new Transfers(SESSION_DEFAULTS, NO_TRANSFER_LIMITS);
  const listed = new Set<RecordId>();
  transfers.queuePush = (id) => {
    listed.add(id);
  };
  const descent = new Descent(transfers, 256);
  for (let round = 0; round < 10; round += 1) {
    const question = descent.createNextRequest(replica);
    if (question?.type !== 'compare') break;
    const differences = question.subtrees.map(
      ({ prefix }) => ({ kind: 'entries', prefix, ids: [] }) as const,
    );
    const before = listed.size;
    descent.onResponse(
      { type: 'differences', root: question.root, answered: differences.length, differences },
      replica,
    );
    expect(listed.size - before).toBeLessThanOrEqual(MAX_DESCENT_KEYS_PER_RESPONSE);
  }
  expect([listed.size, transfers.hasSkippedRecords]).toEqual([entries.length, false]);
});

function newReplica(): Replica {
  const self = testIdentity(1);
  return new Replica({ self: self.id, sign: (bytes) => self.sign(bytes) }, REPLICA_DEFAULTS);
}
