/**
 * Records, gossip batches and sync messages by mutation. Each has one encoding, so whatever is decoded must be encoded
 * to the same bytes again.
 */
import { pickIntegerBelow, type Rng } from '../../../sim/rng.ts';
import { CodecError } from '../../protocol/codec.ts';
import { decodeBatch, decodeRelayed, encodeBatch, encodeRelayed } from '../../protocol/gossip/batch.ts';
import type { Digest } from '../../protocol/ids.ts';
import { computeBodyLength, decodeRecord, createDraftRecord } from '../../protocol/state/record.ts';
import { testCommits, testIdentity, testRecord } from '../../../test/support/records.ts';
import { VersionVector } from '../../protocol/state/version-vector.ts';
import {
  decodeSyncResponse,
  decodeSyncRequest,
  encodeSyncResponse,
  encodeSyncRequest,
} from '../../protocol/sync/codec.ts';
import { mutated, type Failure, type Fuzzer } from './fuzzer.ts';

/** Decodes, and encodes what came out of it. */
type RoundTrip = (bytes: Uint8Array) => Uint8Array;

const AUTHORS = [1, 2, 3].map((n) => testIdentity(n));
/** Under signatures of their own, and a whole commit followed by a part of one. */
const RECORDS = [
  ...AUTHORS.flatMap((author, n) => [
    testRecord({ author, key: `key-${n}`, value: '{"a":[1,"ä"]}', sequence: 7 }),
    testRecord({
      author,
      value: null,
      sequence: 9,
      context: AUTHORS.toSorted((a, b) => (a.id < b.id ? -1 : 1)).map(({ id }) => ({
        author: id,
        sequence: 3,
      })),
    }),
  ]),
  ...testCommits(testIdentity(4), [3, 5]).flatMap((commit) => commit.slice(0, 3)),
];
const ROOT = 'ab'.repeat(32) as Digest;
const VECTOR = new VersionVector();
for (const { dot } of RECORDS) VECTOR.add(dot);

/** The seal is no part of the canonical body. */
const recordAgain: RoundTrip = (bytes) => {
  const record = decodeRecord(bytes);
  return Buffer.concat([
    createDraftRecord(record).bytes,
    record.bytes.subarray(computeBodyLength(record.bytes)),
  ]);
};

const requestAgain: RoundTrip = (bytes) => encodeSyncRequest(decodeSyncRequest(bytes));
const replyAgain: RoundTrip = (bytes) => encodeSyncResponse(decodeSyncResponse(bytes));

const batchAgain: RoundTrip = (bytes) => {
  const { records, awaited } = decodeBatch(bytes);
  return encodeBatch(records, awaited);
};

const SEEDS: readonly (readonly [Uint8Array, RoundTrip])[] = [
  ...RECORDS.map((record) => [record.bytes, recordAgain] as const),
  [encodeBatch(RECORDS), batchAgain],
  [encodeBatch(RECORDS, { by: testIdentity(4).id, number: 300 }), batchAgain],
  [
    encodeRelayed({
      by: testIdentity(4).id,
      number: 300,
      signatures: AUTHORS.map(({ id }) => ({ member: id, signature: new Uint8Array(64) })),
    }),
    (bytes) => encodeRelayed(decodeRelayed(bytes)),
  ],
  [
    encodeSyncRequest({
      type: 'delta',
      root: ROOT,
      vector: VECTOR,
      after: null,
      bytesMax: 9_999,
      records: RECORDS,
    }),
    requestAgain,
  ],
  [
    encodeSyncRequest({ type: 'compare', root: ROOT, subtrees: [{ prefix: 'ab1', digest: ROOT }] }),
    requestAgain,
  ],
  [
    encodeSyncRequest({
      type: 'transfer',
      root: ROOT,
      want: RECORDS.map(({ id }) => id),
      records: [],
    }),
    requestAgain,
  ],
  [
    encodeSyncResponse({
      type: 'missing',
      root: ROOT,
      vector: VECTOR,
      after: null,
      left: 3,
      records: RECORDS,
    }),
    replyAgain,
  ],
  [
    encodeSyncResponse({
      type: 'transferred',
      root: ROOT,
      answered: 1,
      refused: 0,
      covered: [0, 2],
      acknowledgement: new Uint8Array(64),
      records: RECORDS,
    }),
    replyAgain,
  ],
  [encodeSyncResponse({ type: 'refused', reason: 'busy' }), replyAgain],
];

export function codecs(): Fuzzer {
  return { attempt };
}

async function attempt(rng: Rng): Promise<Failure | null> {
  const [valid, again] = SEEDS[pickIntegerBelow(rng, SEEDS.length)] ?? [new Uint8Array(), recordAgain];
  const bytes = mutated(valid, rng);
  const input = bytes.toString('hex');
  try {
    if (Buffer.from(again(bytes)).equals(bytes)) return null;
    return { what: 'decoded, though its encoding is different', input };
  } catch (error) {
    return error instanceof CodecError ? null : { what: String(error), input };
  }
}
