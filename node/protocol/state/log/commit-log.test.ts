/** The log against RFC 6962 as written, and `node/test/vectors/log-v1.json`. */
import { readFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { logOf, rfcPath, rfcProof, rfcRoot, testEntries } from '../../../../test/support/commit-log.ts';
import { testCommits, testIdentity } from '../../../../test/support/records.ts';
import { signCheckpoint } from './checkpoint.ts';
import { hashCommitStatement } from './commit.ts';
import { isValidConsistencyProof, isValidInclusionProof } from './log-proofs.ts';
import { getSignedStatement, type VerifiedRecord } from '../record.ts';
import { toBase64 } from '../proof/strict-json.ts';

const FILE = new URL('../../../test/vectors/log-v1.json', import.meta.url);
const entries = testEntries(600);
const hashes = entries.map(({ hash }) => hash);
const size = fc.oneof(fc.integer({ min: 1, max: 600 }), fc.constantFrom(1, 64, 65, 128, 192, 256, 384, 512));
const sizes = fc.tuple(size, size).map(([a, b]) => [Math.min(a, b), Math.max(a, b)] as const);
const headAt = (at: number) => ({ size: at, root: rfcRoot(hashes.slice(0, at)) });

it('has the root that Certificate Transparency gives for its test entries', () => {
  const texts = [
    '',
    '00',
    '10',
    '2021',
    '3031',
    '40414243',
    '5051525354555657',
    '606162636465666768696a6b6c6d6e6f',
  ];
  const log = logOf(
    texts.map((hex, i) => ({
      firstSequence: i + 1,
      recordCount: 1,
      hash: hashCommitStatement(Buffer.from(hex, 'hex')),
    })),
  );
  expect(Buffer.from(log.computeRoot(8) ?? []).toString('hex')).toBe(
    '5dc9da79a70659a9ad559cb701ded9a2ab9d823aad2f4960cfe370eff4604328',
  );
});

it('gives the roots and proofs of the RFC without the pages before the older size', async () => {
  await fc.assert(
    fc.property(sizes, ([m, n]) => {
      const log = logOf(entries, Math.floor((m - 1) / 64));
      const leaves = hashes.slice(0, n);
      expect(toBase64(log.computeRoot(n) as Uint8Array)).toBe(toBase64(rfcRoot(leaves)));
      expect(log.createInclusionProof(m - 1, n)?.map(toBase64)).toEqual(rfcPath(m - 1, leaves).map(toBase64));
      expect(log.createConsistencyProof(m, n)?.map(toBase64)).toEqual(rfcProof(m, leaves).map(toBase64));
    }),
  );
});

it('accepts a proof, and none with a hash changed, added or left out', async () => {
  const wrong = Buffer.alloc(32);
  await fc.assert(
    fc.property(sizes, ([m, n]) => {
      const older = headAt(m);
      const newer = headAt(n);
      const leaves = hashes.slice(0, n);
      const leaf = hashes[m - 1] as Uint8Array;
      for (const [proof, holds] of [
        [rfcPath(m - 1, leaves), (one: readonly Buffer[]) => isValidInclusionProof(leaf, m - 1, one, newer)],
        [rfcProof(m, leaves), (one: readonly Buffer[]) => isValidConsistencyProof(older, newer, one)],
      ] as const) {
        expect(holds(proof)).toBe(true);
        const forged = proof.flatMap((_, i) => [proof.with(i, wrong), proof.toSpliced(i, 1)]);
        expect([...forged, [...proof, wrong]].some(holds)).toBe(false);
      }
      expect(isValidConsistencyProof({ size: m, root: wrong }, newer, rfcProof(m, leaves))).toBe(false);
    }),
    { numRuns: 40 },
  );
});

it('finds the commit of each sequence that it keeps, also beside damaged pages', () => {
  const log = logOf(entries, 1, [4, 5]);
  for (const [index, { firstSequence }] of entries.entries()) {
    const expected = [0, 4, 5].includes(Math.floor(index / 64)) ? undefined : index;
    const found = [firstSequence, firstSequence + 2, firstSequence + 3].map(
      (sequence) => log.findCommit(sequence)?.index,
    );
    expect(found).toEqual([expected, expected, undefined]);
  }
});

it('has no proof that needs a dropped, damaged or future page', () => {
  const log = logOf(entries, 1, [3]);
  const proofs = [
    log.createConsistencyProof(64, 600),
    log.createConsistencyProof(70, 600),
    log.createConsistencyProof(599, 601),
  ];
  expect([...proofs, log.computeRoot(200), log.createInclusionProof(599, 599)]).toEqual([
    null,
    null,
    null,
    null,
    null,
  ]);
});

it('keeps to the vectors', () => {
  const ada = testIdentity(1);
  const commits = testCommits(ada, [1, 3, 16, 2, 1, 1, 5]).map((records) => {
    const record = records[0] as VerifiedRecord;
    const { message } = getSignedStatement(record);
    return {
      message,
      firstSequence: record.dot.sequence,
      recordCount: records.length,
      hash: hashCommitStatement(message),
    };
  });
  const log = logOf(commits);
  const made = {
    statements: commits.map(({ message }) => Buffer.from(message).toString('hex')),
    checkpoints: commits.map((_, i) =>
      signCheckpoint({ name: log.name, size: i + 1, root: log.computeRoot(i + 1) as Uint8Array }, ada),
    ),
    inclusions: commits.map((_, i) => log.createInclusionProof(i, log.size)?.map(toBase64)),
    consistencies: commits.slice(1).map((_, i) => log.createConsistencyProof(i + 1, log.size)?.map(toBase64)),
  };
  expect(made).toEqual(JSON.parse(readFileSync(FILE, 'utf8')));
});
