/**
 * Implements the lies of table.ts with which a malicious member floods the cluster. The records are validly signed, but
 * no honest node would write them. They aim to fill the memory and the disks of other members, or to block a key.
 */
import { hash } from 'node:crypto';
import { CERTIFICATE, certificateKey } from '../../node/protocol/members/certificate.ts';
import { signRecord, type Dot, type VerifiedRecord } from '../../node/protocol/state/record.ts';
import { identityFromSeed, type Signer } from '../../node/protocol/state/signature.ts';
import type { LiarModules, Lies } from '../liar.ts';

/** This many records fit into one gossip message. */
const RECORDS_PER_BATCH = 250;

const EQUIVOCATING_RECORD_COUNT = 1_000;
const CONFLICTING_WRITE_COUNT = 2_000;
const CONTEXT_AUTHOR_COUNT = 255;
const INVENTED_AUTHOR_COUNT = 4_200;
const INVENTED_MEMBER_COUNT = 100;

interface FloodRecordFields {
  /** The key, without the malicious member's key prefix. */
  readonly key: string;
  readonly value: string;
  readonly sequence: number;
  /** The writes that the record replaces. By default, it replaces none. */
  readonly context?: readonly Dot[];
  /** The identity that signs the record. The default is the malicious member itself. */
  readonly author?: Signer;
}

/** Signs many different records with the same sequence number. */
export function equivocates(dependencies: LiarModules): Lies {
  const sequence = nextSequence(dependencies);
  return createFlood(EQUIVOCATING_RECORD_COUNT, (index) =>
    signFloodRecord(dependencies, { key: `twice/${index}`, value: `${index}`, sequence }),
  );
}

/** Writes one key many times. No write replaces another, so all of them conflict. */
export function crowdsKey(dependencies: LiarModules): Lies {
  const firstSequence = nextSequence(dependencies);
  return createFlood(CONFLICTING_WRITE_COUNT, (index) =>
    signFloodRecord(dependencies, { key: 'crowded', value: `${index}`, sequence: firstSequence + index }),
  );
}

/** Writes one record whose context, the list of writes that it replaces, is filled with authors that do not exist. */
export function fillsContext(dependencies: LiarModules): Lies {
  const context = Array.from({ length: CONTEXT_AUTHOR_COUNT }, (_, index) => ({
    author: createInventedIdentity(index).id,
    sequence: 1,
  }));
  const sequence = nextSequence(dependencies);
  return createFlood(1, () =>
    signFloodRecord(dependencies, { key: 'locked', value: '0', sequence, context }),
  );
}

/** Spreads the writes of thousands of authors that do not exist. */
export function inventsAuthors(dependencies: LiarModules): Lies {
  return createFlood(INVENTED_AUTHOR_COUNT, (index) => {
    const author = createInventedIdentity(index);
    return signFloodRecord(dependencies, {
      key: `stranger/${index}`,
      value: `${index}`,
      sequence: 1,
      author,
    });
  });
}

/** Signs membership certificates for nodes that do not exist. */
export function inventsMembers(dependencies: LiarModules): Lies {
  const firstSequence = nextSequence(dependencies);
  // A certificate is recognised by its key, so that key must not get the malicious member's prefix.
  const dependenciesWithoutPrefix: LiarModules = { ...dependencies, keys: '' };

  return createFlood(INVENTED_MEMBER_COUNT, (index) => {
    const key = certificateKey(dependencies.self, createInventedIdentity(index).id);
    const sequence = firstSequence + index;
    return signFloodRecord(dependenciesWithoutPrefix, { key, value: CERTIFICATE, sequence });
  });
}

/** Returns the member's clock in microseconds, which is also where an honest node starts its sequence numbers. */
export function nextSequence({ wallMs }: LiarModules): number {
  return Math.floor(wallMs() * 1_000);
}

/** Creates a lie that spreads `recordCount` records, one batch at a time. */
function createFlood(recordCount: number, createRecord: (index: number) => VerifiedRecord): Lies {
  let sentCount = 0;
  const createNextBatch = (): readonly VerifiedRecord[] => {
    const firstIndex = sentCount;
    const batchSize = Math.min(RECORDS_PER_BATCH, recordCount - sentCount);
    sentCount += batchSize;
    return Array.from({ length: batchSize }, (_, offset) => createRecord(firstIndex + offset));
  };
  return { records: createNextBatch };
}

function signFloodRecord(dependencies: LiarModules, fields: FloodRecordFields): VerifiedRecord {
  const { self, sign, wallMs, keys } = dependencies;
  const author = fields.author ?? { id: self, sign };
  const context = fields.context ?? [];

  return signRecord(
    {
      key: `${keys}${fields.key}`,
      value: fields.value,
      dot: { author: author.id, sequence: fields.sequence },
      // A valid record has its context sorted by author.
      context: context.toSorted((a, b) => (a.author < b.author ? -1 : 1)),
      stamp: { wallMs: wallMs(), counter: 0 },
    },
    (bytes) => author.sign(bytes),
  );
}

/** Derives a key pair from the index. The same index always gives the same identity. */
function createInventedIdentity(index: number): Signer {
  const seedHex = hash('sha256', `invented ${index}`, 'hex');
  return identityFromSeed(Buffer.from(seedHex, 'hex'));
}
