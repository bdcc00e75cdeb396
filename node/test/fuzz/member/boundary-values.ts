/**
 * The false values that the fuzzer tries in a field. They depend only on the kind of the field's value, never on the
 * message. Many do not fit a given field; the codec sorts those out (lie-queue.ts).
 */
import { hash } from 'node:crypto';
import { isNodeId, toNodeId, type NodeId } from '../../../protocol/ids.ts';
import { getReservedPrefix } from '../../../protocol/state/reserved.ts';
import { VersionVector } from '../../../protocol/state/version-vector.ts';
import { createVectorUpTo } from '../../../../sim/lies/false-claims.ts';
import { isRecord, type RecordForger } from './record-forger.ts';

/** What the lying member knows at the moment of a lie. */
export interface LieContext {
  readonly self: NodeId;
  /** The member that the fuzzer is aimed at. */
  readonly victim: NodeId;
  readonly victimRoot: string;
  /** The id of a record that the victim has. */
  readonly knownRecordId: string;
  readonly forger: RecordForger;
}

/** Computes a false value from the true one. */
export type Falsifier<T = unknown> = (truth: T, context: LieContext) => unknown;
type Falsifiers<T> = Readonly<Record<string, Falsifier<T>>>;

/** Clients write this key too, so that false records meet true ones. A member may replace it, so nobody checks it. */
export const CONTESTED_KEY = 'contested';

/** Lengths of lists: the limits of the codecs, and a few short ones. */
const LIST_LENGTHS = [2, 4, 16, 64, 256, 4_096, 8_192, 10_000];
/** Longer lists of records would make every later session slow. sim/lies/floods.ts sends those. */
const RECORDS_MAX = 256;
const SOON_MS = 5_000;

const NUMBERS: Falsifiers<number> = {
  ...toConstants([0, 1, 2, 127, 128, 65_535, 2 ** 31, 2 ** 32 - 1, 2 ** 48 - 1, Number.MAX_SAFE_INTEGER]),
  ...toConstants([-1, 0.5, -Number.MAX_VALUE, Number.MAX_VALUE, Infinity, NaN]),
  'one less': (truth) => truth - 1,
  'one more': (truth) => truth + 1,
  'a time that comes soon': () => Date.now() + SOON_MS,
  'a sequence that comes soon': () => (Date.now() + SOON_MS) * 1_000,
};

const DIGESTS: Falsifiers<string> = {
  zeros: () => '0'.repeat(64),
  ones: () => 'f'.repeat(64),
  "the victim's root": (_truth, { victimRoot }) => victimRoot,
  'the id of a known record': (_truth, { knownRecordId }) => knownRecordId,
};

const NODE_IDS: Falsifiers<string> = {
  'the liar': (_truth, { self }) => self,
  'the victim': (_truth, { victim }) => victim,
  zeros: () => toNodeId(new Uint8Array(32)),
  ones: () => toNodeId(new Uint8Array(32).fill(0xff)),
};

/** All addresses are on this machine, because the victim may dial them. */
const ADDRESSES = [
  '/ip4/127.0.0.1/tcp/0',
  '/ip4/127.0.0.1/tcp/65536',
  '/ip6/::1/tcp/1/p2p/x',
  '/dns4//tcp/1',
  '/p2p-circuit',
  'http://127.0.0.1:0',
  'https://a:b@127.0.0.1:1/%?#',
  'http://[',
];

const TEXTS: Falsifiers<string> = {
  ...toConstants([
    '',
    'f',
    '__proto__',
    '%',
    '\0\n\u2028"\\\u{10ffff}',
    '\ud800',
    CONTESTED_KEY,
    ...ADDRESSES,
  ]),
  ...toConstants(['null', '-0', '1e999', '{"__proto__":{"toString":1}}', '"\\ud800"']),
  ...Object.fromEntries([63, 64, 200, 512, 4_096].map((n) => [`${n} characters`, () => 'f'.repeat(n)])),
  'the longest JSON string': () => JSON.stringify('f'.repeat(65_534)),
  'the deepest JSON': () => '['.repeat(32_768) + ']'.repeat(32_768),
  'its last number as 0': (truth) => truth.replace(/\d+(?=\D*$)/, '0'),
  'its last number with 15 digits': (truth) => truth.replace(/\d+(?=\D*$)/, '9'.repeat(15)),
  'a reserved key of the victim': (_truth, { victim }) => `${getReservedPrefix(victim)}rest`,
  'a reserved key that has no meaning': (_truth, { forger }) => `${getReservedPrefix(forger.accomplice)}/`,
};

const BYTES: Falsifiers<Uint8Array> = {
  empty: () => new Uint8Array(0),
  zeros: (truth) => new Uint8Array(truth.length),
  ones: (truth) => new Uint8Array(truth.length).fill(0xff),
};

const VECTORS: Falsifiers<VersionVector> = {
  empty: () => new VersionVector(),
  'every sequence of all members': (truth, { self, victim }) =>
    createVectorUpTo([...new Set([self, victim, ...truth.listAuthors()])], Number.MAX_SAFE_INTEGER),
  'writes that the victim makes soon': (_truth, { victim }) =>
    createVectorUpTo([victim], (Date.now() + SOON_MS) * 1_000),
  'only the last sequence': (_truth, { victim }) =>
    VersionVector.fromRange(victim, Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER),
  ...Object.fromEntries([64, 4_096].map((count) => [`${count} authors`, () => createWideVector(count)])),
  ...Object.fromEntries(
    [96, 24_576].map((count): [string, Falsifier<VersionVector>] => [
      `${count} ranges`,
      (_truth, { victim }) => createVectorWithHoles(victim, count),
    ]),
  ),
};

const RECORDS: Falsifiers<unknown> = {
  'a wrong signature': (_truth, { forger }) => forger.createWithWrongSignature(),
  'another record with the same dot': (_truth, { forger }) => forger.createEquivocation(),
};

/** Only a message in JSON can have a value of the wrong type and still be delivered. */
export const WRONG_JSON_TYPES: Falsifiers<unknown> = toConstants([
  true,
  -1,
  'text',
  [],
  [null],
  { toString: 1 },
]);

/** @param sample a value of the field that is not null, and not empty if it is a list */
export function getBoundaryValues(sample: unknown): Falsifiers<unknown> {
  // The functions are selected by the kind of value that they are called with.
  const byKind = getValuesOfKind(sample) as Falsifiers<unknown>;
  return { ...byKind, absent: () => null };
}

function getValuesOfKind(sample: unknown): Falsifiers<never> {
  if (typeof sample === 'number') return NUMBERS;
  if (typeof sample === 'boolean') return toConstants([true, false]);
  if (typeof sample === 'string') {
    if (isDigest(sample)) return DIGESTS;
    return isNodeId(sample) ? NODE_IDS : TEXTS;
  }
  if (sample instanceof Uint8Array) return BYTES;
  if (sample instanceof VersionVector) return VECTORS;
  if (Array.isArray(sample)) return getListValues(sample[0]);
  return isRecord(sample) ? RECORDS : {};
}

function getListValues(sampleItem: unknown): Falsifiers<readonly unknown[]> {
  const lengths = LIST_LENGTHS.filter((length) => !isRecord(sampleItem) || length <= RECORDS_MAX);
  const longLists = lengths.map((length): [string, Falsifier] => [
    `${length} items`,
    (_truth, context) => Array.from({ length }, (_, index) => createNthItem(sampleItem, index, context)),
  ]);

  return {
    empty: () => [],
    reversed: (truth) => truth.toReversed(),
    'without its first item': (truth) => truth.slice(1),
    'one item twice': ([first = sampleItem]) => [first, first],
    ...Object.fromEntries(longLists),
  };
}

/** Creates items that differ from each other and ascend, because some lists must be sorted. */
function createNthItem(sample: unknown, index: number, context: LieContext): unknown {
  if (typeof sample === 'number') return sample + index;
  if (typeof sample === 'string') {
    if (isDigest(sample)) return hash('sha256', String(index), 'hex');
    return isNodeId(sample) ? createNthNodeId(index) : `${sample}${index}`;
  }
  if (isRecord(sample)) return context.forger.getNth(index);
  if (!isPlainObject(sample)) return sample;

  const fields = Object.entries(sample).map(([name, value]) => [
    name,
    isDiscriminator(name) ? value : createNthItem(value, index, context),
  ]);
  return Object.fromEntries(fields);
}

export function isPlainObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype;
}

/** Whether a field with this name selects a variant of a tagged union. */
export function isDiscriminator(name: string): boolean {
  return name === 'type' || name === 'kind';
}

function isDigest(text: string): boolean {
  return /^[0-9a-f]{64}$/.test(text);
}

function createNthNodeId(index: number): NodeId {
  const publicKey = Buffer.alloc(32, 1);
  publicKey.writeUInt32BE(index + 1);
  return toNodeId(publicKey);
}

function createWideVector(authorCount: number): VersionVector {
  const authors = Array.from({ length: authorCount }, (_, index) => createNthNodeId(index));
  return createVectorUpTo(authors, 1);
}

function createVectorWithHoles(author: NodeId, rangeCount: number): VersionVector {
  const vector = new VersionVector();
  for (let range = 0; range < rangeCount; range += 1) vector.add({ author, sequence: 1 + 2 * range });
  return vector;
}

function toConstants(values: readonly unknown[]): Falsifiers<unknown> {
  const getName = (value: unknown): string =>
    typeof value === 'number' ? String(value) : JSON.stringify(value);
  return Object.fromEntries(values.map((value) => [getName(value), () => value]));
}
