import * as fc from 'fast-check';
import {
  computeBodyLength,
  decodeRecord,
  signRecord,
  verifyRecord,
  type SignedRecord,
  type VerifiedRecord,
} from '../protocol/state/record.ts';
import { CodecError } from '../protocol/codec.ts';
import { testCommits, testIdentity } from '../../test/support/records.ts';
import {
  VERIFYING_THREADS_DEFAULTS,
  VerifyingThreads,
  type VerifyingThreadsOptions,
} from './verifying-threads.ts';

const authors = [1, 2, 3].map(testIdentity);
const stamp = { wallMs: 1_767_225_600_000, counter: 0 };
const DIES_WITH_THE_FIRST = new URL(
  'data:text/javascript,import{parentPort}from"node:worker_threads";' +
    'parentPort.on("message",()=>process.exit(3));parentPort.postMessage(null)',
);
const CANNOT_START = new URL('data:text/javascript,throw new Error("no")');

type Verdicts = readonly (VerifiedRecord | null)[];

function recordsOf(count: number): readonly SignedRecord[] {
  return Array.from({ length: count }, (_, i) => {
    const author = authors[i % authors.length] ?? testIdentity(9);
    const value = `"${'x'.repeat((i * 37) % 2_000)}"`;
    const dot = { author: author.id, sequence: i + 1 };
    return signRecord({ key: `k${i}`, value, dot, context: [], stamp }, (bytes) => author.sign(bytes));
  });
}

/** The same record with one bit of its bytes turned; null where that is no record. */
function flipped(record: SignedRecord, bit: number): SignedRecord | null {
  const bytes = record.bytes.slice();
  const at = (bit >> 3) % bytes.length;
  bytes[at] = (bytes[at] ?? 0) ^ (1 << (bit & 7));
  try {
    return decodeRecord(bytes);
  } catch (error) {
    if (error instanceof CodecError) return null;
    throw error;
  }
}

/** With the last bit of its signature turned. */
function forged(record: SignedRecord): SignedRecord {
  const bytes = record.bytes.slice();
  bytes[bytes.length - 1] = (bytes.at(-1) ?? 0) ^ 1;
  return decodeRecord(bytes);
}

function make(options: Partial<VerifyingThreadsOptions> = {}, program?: URL) {
  const warnings: string[] = [];
  const logger = { error() {}, warn: (text: string) => warnings.push(text), info() {}, debug() {} };
  const verifier = new VerifyingThreads(program === undefined ? { logger } : { logger, program }, {
    ...VERIFYING_THREADS_DEFAULTS,
    threadCount: 1,
    signaturesPerSecondToStart: 0,
    ...options,
  });
  const verify = (records: readonly SignedRecord[]): Promise<Verdicts> =>
    new Promise((resolve) => verifier.verify(records, resolve));
  return { verifier, verify, warnings };
}

/** Asks until a call is not answered at once: then a thread has its records. */
async function untilAway({ verify }: ReturnType<typeof make>): Promise<void> {
  const records = recordsOf(2 * VERIFYING_THREADS_DEFAULTS.minSignaturesForWorker);
  for (const until = performance.now() + 20_000; performance.now() < until;) {
    let isTold = false;
    const telling = verify(records).then(() => {
      isTold = true;
    });
    await new Promise(setImmediate);
    if (!isTold) return telling;
  }
  throw new Error('the thread did not come up');
}

it('returns the verdicts in order, before and after the thread is up', async () => {
  const made = make();
  const records = recordsOf(100).map((record, i) => (i % 7 === 3 ? forged(record) : record));
  const expected = records.map((record, i) => (i % 7 === 3 ? null : record));
  expect(await made.verify(records)).toEqual(expected);
  await untilAway(made);
  const verdicts = await made.verify(records);
  expect(verdicts.map((verdict, i) => verdict === expected[i])).not.toContain(false);
});

it('returns the verdicts of verifyRecord, whichever bits are flipped', async () => {
  const made = make({ minSignaturesForWorker: 1 });
  await untilAway(made);
  const [record] = recordsOf(1);
  if (record === undefined) throw new Error('no record');
  const bits = fc.array(fc.nat({ max: record.bytes.length * 8 - 1 }), { minLength: 1, maxLength: 40 });
  await fc.assert(
    fc.property(bits, async (turned) => {
      const records = [record, ...turned.flatMap((bit) => flipped(record, bit) ?? [])];
      expect(await made.verify(records)).toEqual(records.map((each) => verifyRecord(each)));
    }),
    { numRuns: 30 },
  );
});

it('refuses another author’s signature', async () => {
  const made = make({ minSignaturesForWorker: 1 });
  await untilAway(made);
  const [one, other] = authors;
  if (one === undefined || other === undefined) throw new Error('no authors');
  const dot = { author: one.id, sequence: 1 };
  const stolen = signRecord({ key: 'k', value: '1', dot, context: [], stamp }, (bytes) => other.sign(bytes));
  expect(await made.verify([stolen])).toEqual([null]);
});

it('does not take the signature of a genuine commit for that of another one', async () => {
  const made = make();
  const [commit = []] = testCommits(testIdentity(1), [4]);
  const lies = commit.map(({ bytes }) => {
    const forgery = bytes.slice();
    const at = computeBodyLength(bytes) - 1;
    // the value is a digit
    forgery[at] = (forgery[at] ?? 0) + 1;
    return decodeRecord(forgery);
  });
  const nobody = lies.map(() => null);
  expect(await made.verify([...lies, ...commit])).toEqual([...nobody, ...commit]);
  expect(await made.verify([...commit, ...lies])).toEqual([...commit, ...nobody]);
});

it('verifies a few records in place', () => {
  const { verifier } = make();
  let told: Verdicts = [];
  const records = recordsOf(VERIFYING_THREADS_DEFAULTS.minSignaturesForWorker - 1);
  verifier.verify(records, (verdicts) => {
    told = verdicts;
  });
  expect(told).toEqual(records);
});

it('answers every batch once with its own verdicts, with several threads', async () => {
  const made = make({ threadCount: 2 });
  await untilAway(made);
  const records = recordsOf(60);
  const batches = Array.from({ length: 30 }, (_, n) =>
    records.map((record, i) => (i === n ? forged(record) : record)),
  );
  const told = await Promise.all(batches.map((batch) => made.verify(batch)));
  expect(told.map((verdicts) => verdicts.indexOf(null))).toEqual(batches.map((_, n) => n));
  expect(told.flat().filter((verdict) => verdict === null)).toHaveLength(batches.length);
});

it('verifies in place what a dying thread had, warns once, and continues', async () => {
  const made = make({}, DIES_WITH_THE_FIRST);
  const records = recordsOf(50).map((record, i) => (i === 11 ? forged(record) : record));
  for (const until = performance.now() + 20_000; made.warnings.length === 0 && performance.now() < until;) {
    const told = await Promise.all([made.verify(records), made.verify(records)]);
    for (const verdicts of told) expect(verdicts.indexOf(null)).toBe(11);
    await new Promise(setImmediate);
  }
  expect((await made.verify(records)).indexOf(null)).toBe(11);
  expect(made.warnings).toEqual(['a verifier thread died; other threads verify its records']);
});

it('starts no thread for the few hundred signatures of a short cut, but for a long page', async () => {
  const { signaturesPerSecondToStart } = VERIFYING_THREADS_DEFAULTS;
  const { verifier, verify } = make({ signaturesPerSecondToStart });
  const records = recordsOf(signaturesPerSecondToStart);
  await verify(records.slice(0, 300));
  expect(verifier.hasStartedThreads).toBe(false);
  await verify(records);
  expect(verifier.hasStartedThreads).toBe(true);
});

it('verifies in place when no thread can start', async () => {
  const made = make({ threadCount: 2 }, CANNOT_START);
  const records = recordsOf(50);
  for (const until = performance.now() + 20_000; made.warnings.length < 2 && performance.now() < until;) {
    expect(await made.verify(records)).toEqual(records);
    await new Promise(setImmediate);
  }
  expect(made.warnings).toHaveLength(2);
});
