/**
 * Messages that a member may send, generated from a few numbers between 0 and 1 that the search varies. All are signed
 * and valid, because a node refuses invalid ones before they cost anything.
 */
import { hash } from 'node:crypto';
import type { Beacon } from '../node/protocol/border.ts';
import { countThatFits } from '../node/protocol/gossip/batch.ts';
import type { Digest, NodeId, RecordId } from '../node/protocol/ids.ts';
import { nodeIdOf } from '../node/protocol/ids.ts';
import { AuthorLog } from '../node/protocol/state/author-log.ts';
import { draftRecord, type Dot, type SignedRecord } from '../node/protocol/state/record.ts';
import { identityFromSeed, type SigningIdentity } from '../node/protocol/state/signature.ts';
import { ESTIMATOR_BYTES } from '../node/protocol/state/sketch/estimator.ts';
import { VersionVector } from '../node/protocol/state/version-vector.ts';
import type { SyncRequest } from '../node/protocol/sync/messages.ts';

/** Numbers in [0, 1), one for each property that a kind of message has. */
export type Genes = readonly number[];

export interface Kind {
  readonly name: string;
  /** the values that the genes stand for, for the report */
  readonly describe: (genes: Genes) => string;
  readonly genes: number;
  /** it changes the state, so each try needs a fresh node */
  readonly isWrite: boolean;
  readonly make: (genes: Genes, state: Target) => Sent;
}

/** What a member sends, by channel. */
export type Sent =
  | { readonly by: 'question'; readonly message: SyncRequest }
  | { readonly by: 'gossip'; readonly records: readonly SignedRecord[] }
  | { readonly by: 'heartbeat'; readonly beacon: Beacon };

/** What an attacker knows of its victim. */
export interface Target {
  readonly root: Digest;
  readonly ids: readonly RecordId[];
  readonly wallMs: number;
}

/** Maps a gene to the range from `least` to `most` on a log scale, so most values are small. */
function scaled(gene: number | undefined, least: number, most: number): number {
  return Math.floor(least * (most / least) ** (gene ?? 0) + 1e-9);
}

const identities: SigningIdentity[] = [];
const identity = (n: number): SigningIdentity =>
  (identities[n] ??= identityFromSeed(hash('sha256', `liar ${n}`, 'buffer')));

const inventions: NodeId[] = [];
const invented = (n: number): NodeId => (inventions[n] ??= nodeIdOf(hash('sha256', `nobody ${n}`, 'buffer')));

const OTHER_ROOT = 'ab'.repeat(32) as Digest;
const RECORDS = 1_000;
/** Bytes of records per message, low enough to keep it valid. */
const QUESTION_BYTES = 2_000_000;
const GOSSIP_BYTES = 900_000;

interface Shape {
  readonly keys: number;
  readonly authors: number;
  /** records that share a dot */
  readonly dotsShared: number;
  readonly contextEntries: number;
  readonly valueBytes: number;
}

function shapeOf([keys, authors, dots, context, value]: Genes): Shape {
  return {
    keys: scaled(keys, 1, RECORDS),
    authors: scaled(authors, 1, 300),
    dotsShared: scaled(dots, 1, 100),
    contextEntries: scaled(context, 1, 256) - 1,
    valueBytes: scaled(value, 1, 2_000),
  };
}

function recordsOf(genes: Genes, wallMs: number, bytesMax: number): readonly SignedRecord[] {
  const { keys, authors, dotsShared, contextEntries, valueBytes } = shapeOf(genes);
  const context: readonly Dot[] = Array.from({ length: contextEntries }, (_, n) => ({
    author: invented(n),
    sequence: 1,
  })).toSorted((a, b) => (a.author < b.author ? -1 : 1));
  const value = JSON.stringify('x'.repeat(valueBytes));
  return Array.from({ length: authors }, (_, a) => {
    const author = identity(a);
    const fitting = Math.min(RECORDS, bytesMax / (300 + 48 * contextEntries + valueBytes));
    const share = Math.ceil(fitting / authors);
    const drafts = Array.from({ length: share }, (_, n) =>
      draftRecord({
        key: `k${(a * share + n) % keys}`,
        value,
        dot: { author: author.id, sequence: wallMs * 1_000 + Math.floor(n / dotsShared) },
        context,
        stamp: { wallMs: wallMs + Math.floor(n / 60_000), counter: n % 60_000 },
      }),
    );
    new AuthorLog(author.id, (bytes) => author.sign(bytes)).seal(drafts);
    return drafts;
  }).flat();
}

function vectorOf(authors: number, ranges: number): VersionVector {
  const vector = new VersionVector();
  for (let a = 0; a < authors; a += 1)
    for (let n = 0; n < ranges; n += 1) vector.add({ author: invented(a), sequence: 2 * n + 1 });
  return vector;
}

function describeShape(genes: Genes): string {
  return Object.entries(shapeOf(genes))
    .map(([name, value]) => `${name} ${value}`)
    .join(', ');
}

function asked(message: SyncRequest): Sent {
  return { by: 'question', message };
}

const TRANSFER = { type: 'transfer', root: OTHER_ROOT, want: [], wantShort: [], records: [] } as const;

export const KINDS: readonly Kind[] = [
  {
    name: 'records',
    genes: 5,
    isWrite: true,
    describe: describeShape,
    make: (genes, { wallMs }) => asked({ ...TRANSFER, records: recordsOf(genes, wallMs, QUESTION_BYTES) }),
  },
  {
    name: 'gossip',
    genes: 5,
    isWrite: true,
    describe: describeShape,
    make: (genes, { wallMs }) => {
      const records = recordsOf(genes, wallMs, GOSSIP_BYTES);
      return { by: 'gossip', records: records.slice(0, countThatFits(records, GOSSIP_BYTES)) };
    },
  },
  {
    name: 'heartbeat',
    genes: 2,
    isWrite: false,
    describe: ([a, r]) => `authors ${scaled(a, 1, 90) - 1}, ranges of each ${scaled(r, 1, 1_000)}`,
    make: ([a, r], { wallMs }) => {
      const authors = scaled(a, 1, 90) - 1;
      const ranges = Math.min(scaled(r, 1, 1_000), Math.floor((3_900 / Math.max(1, authors) - 40) / 3));
      const vector = authors === 0 ? null : vectorOf(authors, Math.max(1, ranges));
      const told = { wallMs, records: 1, isWatching: true, isResting: false };
      return { by: 'heartbeat', beacon: { ...told, root: OTHER_ROOT, vector } };
    },
  },
  {
    name: 'delta',
    genes: 3,
    isWrite: false,
    describe: ([a, r, b]) =>
      `authors ${scaled(a, 1, 4_096) - 1}, ranges of each ${scaled(r, 1, 100)}, bytes asked ${scaled(b, 1, 3_670_016)}`,
    make: ([a, r, b]) => {
      const authors = scaled(a, 1, 4_096) - 1;
      const ranges = Math.min(scaled(r, 1, 100), Math.floor(24_576 / Math.max(1, authors)));
      const vector = vectorOf(authors, ranges);
      const bytesMax = scaled(b, 1, 3_670_016);
      return asked({ type: 'delta', root: OTHER_ROOT, vector, after: null, bytesMax, records: [] });
    },
  },
  {
    name: 'sketch',
    genes: 2,
    isWrite: false,
    describe: ([from, count]) => `from ${scaled(from, 1, 32_768) - 1}, cells ${scaled(count, 1, 32_768) - 1}`,
    make: ([from, cells]) => {
      const count = scaled(cells, 1, 32_768) - 1;
      const estimator = new Uint8Array(count === 0 ? ESTIMATOR_BYTES : 0);
      return asked({ type: 'sketch', root: OTHER_ROOT, from: scaled(from, 1, 32_768) - 1, count, estimator });
    },
  },
  {
    name: 'compare',
    genes: 2,
    isWrite: false,
    describe: ([count, depth]) => `subtrees ${scaled(count, 1, 4_096)}, depth ${scaled(depth, 1, 9) - 1}`,
    make: ([count, depth]) => {
      const subtrees = Array.from({ length: scaled(count, 1, 4_096) }, (_, n) => ({
        prefix: hash('sha256', `${n}`, 'hex').slice(0, scaled(depth, 1, 9) - 1),
        digest: OTHER_ROOT,
      }));
      return asked({ type: 'compare', root: OTHER_ROOT, subtrees });
    },
  },
  {
    name: 'transfer',
    genes: 2,
    isWrite: false,
    describe: ([count, different]) =>
      `wanted ${scaled(count, 1, 8_192)}, different ones ${scaled(different, 1, 10_000)}`,
    make: ([count, different], { ids }) => {
      const among = scaled(different, 1, 10_000);
      const want = Array.from(
        { length: scaled(count, 1, 8_192) },
        (_, n) => ids[(n % among) % ids.length] ?? (OTHER_ROOT as string as RecordId),
      );
      return asked({ ...TRANSFER, want });
    },
  },
];
