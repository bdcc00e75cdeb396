/**
 * `node/test/vectors/commit-v1.json`: the first commits of an author, with each record alone and as groups in messages.
 * Another implementation can check all of them.
 */
import { readFileSync } from 'node:fs';
import { testCommits, testIdentity } from '../../../../test/support/records.ts';
import { ByteReader, ByteWriter } from '../../codec.ts';
import { readRecords, writeRecords } from '../../record-list.ts';
import { hashCommitStatement } from './commit.ts';
import { decodeRecord, getSignedStatement, verifyRecord, type SignedRecord } from '../record.ts';

interface CommitVector {
  /** hex, as everything else: what the author signed, its signature, and what the next commit names as `previous` */
  readonly statement: string;
  readonly signature: string;
  readonly hash: string;
  /** canonical, each with its seal */
  readonly records: readonly string[];
  /** Some of these records as a list in a message. */
  readonly messages: readonly { readonly records: readonly number[]; readonly bytes: string }[];
}

const FILE = new URL('../../../test/vectors/commit-v1.json', import.meta.url);
const BYTES_MAX = 1_048_576;
const ada = testIdentity(1);

it('the vectors of commits are kept to', () => {
  const made = testCommits(ada, [1, 3, 16]).map(vectorOf);
  const kept: readonly CommitVector[] = JSON.parse(readFileSync(FILE, 'utf8'));
  expect(made).toEqual(kept);
  for (const { records, messages } of kept) {
    for (const bytes of records) expect(verifyRecord(decodeRecord(Buffer.from(bytes, 'hex')))).not.toBeNull();
    for (const message of messages) {
      const read = readRecords(new ByteReader(Buffer.from(message.bytes, 'hex')), BYTES_MAX);
      expect(read.map(({ bytes }) => hexOf(bytes))).toEqual(message.records.map((index) => records[index]));
    }
  }
});

function vectorOf(commit: readonly SignedRecord[]): CommitVector {
  const [first] = commit;
  if (first === undefined) throw new Error('a commit without records');
  const { message, signature } = getSignedStatement(first);
  const all = commit.map((_, index) => index);
  const chosen = [all, all.slice(-1), all.filter((index) => index % 5 === 1)].filter(
    (some) => some.length > 0,
  );
  return {
    statement: hexOf(message),
    signature: hexOf(signature),
    hash: hexOf(hashCommitStatement(message)),
    records: commit.map(({ bytes }) => hexOf(bytes)),
    messages: chosen.map((some) => {
      const writer = new ByteWriter(BYTES_MAX);
      writeRecords(
        writer,
        commit.filter((_, index) => some.includes(index)),
      );
      return { records: some, bytes: hexOf(writer.finish()) };
    }),
  };
}

function hexOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}
