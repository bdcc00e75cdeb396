/** The tombstone of an expiry has a dot like any write, although it replaces only one record (ADR 59). */
import { testIdentity } from '../../../test/support/records.ts';
import { trustStoredRecord, type SignedRecord } from './record.ts';
import { Replica, REPLICA_DEFAULTS } from './replica.ts';

const KEY = 'key';
const HOUR_MS = 3_600_000;

it('neither erases nor revives a value through a write that knows only the tombstone', () => {
  const a = replicaOf(1);
  const b = replicaOf(2);
  const c = replicaOf(3);
  const d = replicaOf(4);
  send(put(d, '"old"', 1_000), [b], 1_000);
  const overwriting = put(b, '"new"', 2_000);
  const brief = put(a, '"brief"', 3_000, 3_500);
  send(brief, [b, c], 3_000);
  send(expire(b, brief, 4_000), [c], 4_000);
  const last = put(c, '"last"', 5_000, 5_500);
  send(last, [b, d], 5_000);
  send(overwriting, [d], 5_000);
  send(expire(c, last, 6_000), [b, d], 6_000);
  expect([b, c, d].map(valuesOf)).toEqual([['"new"', null], [null], ['"new"', null]]);
});

it.each([
  ['another node', false],
  ['the node itself', true],
])('deletes no write of %s when it gets a new stamp, after clocks were ahead', (_who, isOwn) => {
  const a = replicaOf(1);
  const b = replicaOf(2);
  const ahead = 2 * HOUR_MS;
  const right = HOUR_MS;
  const kept = put(isOwn ? b : a, '"keep"', ahead);
  const brief = put(replicaOf(3), '"brief"', ahead + 1, ahead + 2);
  send(brief, [a, b], ahead + 1);
  send(kept, [a, b], ahead + 1);
  expire(b, brief, ahead + 2);
  for (const [from, to] of [
    [b, a],
    [a, b],
  ] as const) {
    from.resetClock(right);
    const again = from.correctTimestamps(right, 10);
    from.seal();
    for (const record of again) send(record, [to], right);
  }
  expect([a, b].map((replica) => valuesOf(replica)[0])).toEqual(['"keep"', '"keep"']);
});

function put(replica: Replica, value: string, wallMs: number, expiresAt?: number): SignedRecord {
  const result = replica.write([{ key: KEY, value, expiresAt }], null, wallMs);
  replica.seal();
  if (!result.ok || result.records[0] === undefined) throw new Error('refused');
  return result.records[0];
}

function expire(replica: Replica, { id }: SignedRecord, wallMs: number): SignedRecord {
  const tombstone = replica.expire({ id, expiresAtMs: wallMs }, wallMs);
  replica.seal();
  if (tombstone === null) throw new Error('it is gone already');
  return tombstone;
}

function send(record: SignedRecord, replicas: readonly Replica[], wallMs: number): void {
  for (const replica of replicas) replica.merge(trustStoredRecord(record), wallMs);
}

function valuesOf(replica: Replica): readonly (string | null)[] {
  return replica.getLiveRecords(KEY).map(({ value }) => value);
}

function replicaOf(number: number): Replica {
  const identity = testIdentity(number);
  return new Replica({ self: identity.id, sign: (bytes) => identity.sign(bytes) }, REPLICA_DEFAULTS);
}
