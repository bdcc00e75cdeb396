import { testIdentity, testRecord } from '../../../test/support/records.ts';
import { DEADLINE_BYTES, OVERWRITE_ALLOWANCE, RESERVED_KEY_ALLOWANCE } from './options.ts';
import type { QuotaOptions } from './quotas.ts';
import { trustStoredRecord } from './record.ts';
import { Replica, REPLICA_DEFAULTS } from './replica.ts';
import { getReservedPrefix } from './reserved.ts';
import type { WriteEntry } from './write.ts';

const BYTES_MAX = 20_000;
/** Large enough for batches of 128 to fill it closely. */
const LARGE_MAX = 200_000;
const ada = testIdentity(1);
const bob = testIdentity(2);
const eve = testIdentity(3);

describe('a full replica', () => {
  it('takes all deletes of a member, although they need more memory than the values', () => {
    const { full, member, keys } = filled();
    const outcomes = keys.flatMap((key) => pass(member, full, [{ key, value: null }]));
    expect(new Set(outcomes)).toEqual(new Set(['fresh']));
    expect(full.quotas.memory.bytes).toBeGreaterThan((1 + OVERWRITE_ALLOWANCE) * BYTES_MAX);
    expect(full.getRoot()).toBe(member.getRoot());
  });

  it('takes no more than its limit again in tombstones', () => {
    const { full } = filled();
    for (let n = 1; n <= 300; n += 1)
      full.merge(testRecord({ author: eve, key: `e${n}`, value: null, sequence: n }), 1_000);
    expect(full.quotas.memory.bytes).toBeLessThanOrEqual(2 * BYTES_MAX);
  });

  it.each([
    ['longer values', (round: number) => ({ value: JSON.stringify('x'.repeat(50 * round)) })],
    ['deadlines', () => ({ value: '1', expiresAt: 9_000 })],
  ])('does not outgrow its limit through overwrites with %s', (_what, fieldsIn) => {
    const { full, member, keys } = filled(JSON.stringify('x'.repeat(100)));
    for (let round = 1; round <= 8; round += 1)
      for (const key of keys) pass(member, full, [{ key, ...fieldsIn(round) }]);
    // Equal sizes may always be overwritten, although such a record then shares no seal.
    expect(member.quotas.memory.bytes).toBeLessThan((1.05 + OVERWRITE_ALLOWANCE) * BYTES_MAX);
    expect(full.getRoot()).toBe(member.getRoot());
  });

  it('takes the keys of the cluster, which admit members', () => {
    const { full, member } = filled();
    const value = `"${'x'.repeat(700)}"`;
    expect(pass(member, full, [{ key: 'plain', value }])).toEqual([]);
    expect(pass(member, full, [{ key: `${getReservedPrefix(bob.id)}x`, value }])).toEqual(['fresh']);
  });
});

describe.each([
  ['memory', { maxMemoryBytes: LARGE_MAX }],
  ['store', { maxStoreBytes: LARGE_MAX }],
] as const)('replicas far above the limit of their %s', (quota, limits) => {
  it('still write and take the keys of the cluster', () => {
    const full = overfull(ada);
    const member = overfull(bob);
    // Together, these values exceed the share. But each replaces the last.
    for (let n = 1; n <= 50; n += 1)
      expect(
        pass(member, full, [{ key: `${getReservedPrefix(bob.id)}x`, value: '1'.repeat(20 * n) }]),
      ).toEqual(['fresh']);
  });

  it.each([1, 500, 1_000])('take only a share of their limit in such keys, of %i bytes', (length) => {
    const full = overfull(ada);
    const before = full.quotas[quota].bytes;
    const value = JSON.stringify('x'.repeat(length));
    for (let n = 1; n <= 300; n += 1)
      full.merge(
        testRecord({ author: eve, key: `${getReservedPrefix(eve.id)}${n}`, value, sequence: n }),
        1_000,
      );
    expect(full.quotas[quota].bytes - before).toBeLessThanOrEqual(RESERVED_KEY_ALLOWANCE * LARGE_MAX);
  });

  /** Overwrites of equal size take more room than the records of a batch, which shared their seal. */
  function overfull(identity: typeof ada): Replica {
    const replica = replicaOf(identity, limits);
    const written: WriteEntry[] = [];
    const write = (entries: readonly WriteEntry[]): boolean => {
      const { ok } = replica.write(entries, null, 1_000);
      replica.seal();
      return ok;
    };
    for (let n = 0; n < 100; n += 1) {
      const entries = Array.from({ length: n < 50 ? 128 : 16 }, (_, i) => ({ key: `${n}-${i}`, value: '1' }));
      if (write(entries) && write(entries)) written.push(...entries);
    }
    for (const entry of written) write([entry]);
    expect(replica.quotas[quota].bytes).toBeGreaterThan((1 + RESERVED_KEY_ALLOWANCE) * LARGE_MAX);
    return replica;
  }
});

it('counts the deadlines of values that expire', () => {
  const plain = replicaOf(ada);
  const expiring = replicaOf(ada);
  plain.write([{ key: 'k', value: '1' }], null, 1_000);
  expiring.write([{ key: 'k', value: '1', expiresAt: 9_000 }], null, 1_000);
  expect(expiring.quotas.memory.bytes - plain.quotas.memory.bytes).toBeGreaterThanOrEqual(DEADLINE_BYTES);
});

it('keeps no more for the deadline of a long key than it counts', () => {
  const replica = replicaOf(ada);
  replica.write([{ key: 'k'.repeat(500), value: '1', expiresAt: 9_000 }], null, 1_000);
  const deadline = replica.deadlines.own.popEarliestDue(9_000);
  expect(deadline).not.toBeNull();
  expect(Object.values(deadline ?? {}).join('').length).toBeLessThan(DEADLINE_BYTES);
});

/** Two equal replicas at their limit. Records of one commit share their seal, so each takes little memory. */
function filled(value = '1') {
  const full = replicaOf(ada);
  const member = replicaOf(bob);
  const keys: string[] = [];
  for (let n = 0; n < 100; n += 1) {
    const entries = Array.from({ length: 4 }, (_, i) => ({ key: `k${n}-${i}`, value }));
    if (pass(member, full, entries).length > 0) keys.push(...entries.map(({ key }) => key));
  }
  return { full, member, keys };
}

/** @returns how the other replica took each record; nothing if the write was refused */
function pass(from: Replica, to: Replica, entries: readonly WriteEntry[]): readonly string[] {
  const written = from.write(entries, null, 1_000);
  from.seal();
  return written.ok ? written.records.map((record) => to.merge(trustStoredRecord(record), 1_000)) : [];
}

function replicaOf(identity: typeof ada, limits: QuotaOptions = { maxMemoryBytes: BYTES_MAX }): Replica {
  return new Replica(
    { self: identity.id, sign: (bytes) => identity.sign(bytes) },
    { ...REPLICA_DEFAULTS, ...limits },
  );
}
