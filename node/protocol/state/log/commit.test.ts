/** What an author signs, and what a liar can make of it. */
import { testCommits, testIdentity } from '../../../../test/support/records.ts';
import { CodecError } from '../../codec.ts';
import { hashCommitStatement } from './commit.ts';
import {
  computeBodyLength,
  decodeRecord,
  readRecordSeal,
  getSignedStatement,
  verifyRecord,
  type SignedRecord,
  type VerifiedRecord,
} from '../record.ts';

const ada = testIdentity(1);
const bob = testIdentity(2);
const commits = testCommits(ada, [5, 1, 16]);
const [five = [], one = [], sixteen = []] = commits;

describe('a commit', () => {
  it('proves each of its records alone', () => {
    for (const { bytes } of commits.flat()) expect(verifyRecord(decodeRecord(bytes))).not.toBeNull();
    for (const commit of commits)
      expect(
        new Set(commit.map((record) => Buffer.from(getSignedStatement(record).message).toString('hex'))).size,
      ).toBe(1);
  });

  it('names the one before it', () => {
    const previous = commits.map(([first]) => first && readRecordSeal(first).previousHash);
    const heads = commits.map(([first]) => first && hashCommitStatement(getSignedStatement(first).message));
    expect(previous.map(hexOf)).toEqual([new Uint8Array(32), ...heads.slice(0, 2)].map(hexOf));
  });
});

describe('a liar', () => {
  /** in a seal: leaves, index, previous, signature, path */
  const leaves = 0;
  const index = 2;
  const previous = 4;
  const signature = 36;
  const path = 100;

  it.each<readonly [string, () => SignedRecord]>([
    ['a forged path', () => changed(five[2], path, (byte) => byte ^ 1)],
    ['another signature', () => changed(five[2], signature, (byte) => byte ^ 1)],
    ['a chain in another order', () => spliced(sixteen[3], five[3], previous, signature)],
    ['a commit left out of the chain', () => spliced(sixteen[3], one[0], previous, signature)],
    ['another place in the commit', () => changed(sixteen[3], index + 1, (at) => at ^ 1)],
    ['a smaller number of records', () => changed(sixteen[3], leaves + 1, () => 15)],
    ['a greater number of records', () => changed(sixteen[3], leaves + 1, () => 17)],
    ['the seal of another record', () => sealedAs(sixteen[3], sixteen[4])],
    ['the seal of another author', () => sealedAs(five[0], testCommits(bob, [5])[0]?.[0])],
  ])('gets nothing merged with %s', (_lie, lie) => {
    expect(refusalOf(lie)).toMatch(/^(no valid signature|seal of|record \d+ of a commit)/);
  });

  it('cannot claim a commit that begins before the first sequence, or has no end', () => {
    expect(refusalOf(() => changed(five[0], index + 1, () => 1))).toBe(
      'commit that begins before sequence 1',
    );
    expect(refusalOf(() => changed(five[0], leaves, () => 2))).toBe('commit of 517 records');
    expect(refusalOf(() => changed(one[0], leaves + 1, () => 0))).toBe('commit of 0 records');
  });
});

/** Why nobody would merge it; '' when somebody would. */
function refusalOf(lie: () => SignedRecord): string {
  try {
    return verifyRecord(lie()) === null ? 'no valid signature' : '';
  } catch (error) {
    if (error instanceof CodecError) return error.reason;
    throw error;
  }
}

/** With another byte at this place of its seal. */
function changed(
  record: VerifiedRecord | undefined,
  at: number,
  change: (byte: number) => number,
): SignedRecord {
  const bytes = Uint8Array.from(record?.bytes ?? []);
  const place = computeBodyLength(bytes) + at;
  bytes[place] = change(bytes[place] ?? 0);
  return decodeRecord(bytes);
}

/** With a part of another record's seal. */
function spliced(
  record: VerifiedRecord | undefined,
  other: VerifiedRecord | undefined,
  from: number,
  to: number,
): SignedRecord {
  const bytes = Uint8Array.from(record?.bytes ?? []);
  const taken = other?.bytes.subarray(computeBodyLength(other.bytes)).subarray(from, to) ?? [];
  bytes.set(taken, computeBodyLength(bytes) + from);
  return decodeRecord(bytes);
}

function sealedAs(record: VerifiedRecord | undefined, other: VerifiedRecord | undefined): SignedRecord {
  const [bytes, seal] = [record, other].map((each) => each?.bytes ?? new Uint8Array(0)) as [
    Uint8Array,
    Uint8Array,
  ];
  return decodeRecord(
    Buffer.concat([bytes.subarray(0, computeBodyLength(bytes)), seal.subarray(computeBodyLength(seal))]),
  );
}

function hexOf(bytes: Uint8Array | undefined): string {
  return Buffer.from(bytes ?? []).toString('hex');
}
