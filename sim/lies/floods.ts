/**
 * Implements the attacks ("lies") in which a malicious member floods the simulated cluster with records. The records
 * are validly signed, but no honest node would write them. They aim to fill the memory and the disks of other members,
 * or to make a key unwritable. table.ts lists all lies.
 */
import { hash } from 'node:crypto';
import { ADMISSION_VALUE, toCertificateKey } from '../../node/protocol/members/certificate.ts';
import { signRecord, type Dot, type VerifiedRecord } from '../../node/protocol/state/record.ts';
import { createIdentityFromSeed, type Signer } from '../../node/protocol/state/signature.ts';
import type { LieDependencies, Falsifications } from '../message-falsifier.ts';

/** This many records fit into one gossip message. */
const RECORDS_PER_BATCH = 250;

/** To equivocate is to sign different records with the same sequence number. */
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
  /**
   * The writes that the record replaces. A `Dot` identifies a write by its author and sequence number. By default, the
   * record replaces none.
   */
  readonly context?: readonly Dot[];
  /** The identity that signs the record. The default is the malicious member itself. */
  readonly author?: Signer;
}

/** Signs many different records with the same sequence number. */
export function reuseSequenceNumber(dependencies: LieDependencies): Falsifications {
  const sequence = computeFirstSequence(dependencies);
  return createFlood(EQUIVOCATING_RECORD_COUNT, (index) =>
    signFloodRecord(dependencies, { key: `twice/${index}`, value: `${index}`, sequence }),
  );
}

/** Writes one key many times. No write replaces another, so all of them conflict. */
export function floodKeyWithConflicts(dependencies: LieDependencies): Falsifications {
  const firstSequence = computeFirstSequence(dependencies);
  return createFlood(CONFLICTING_WRITE_COUNT, (index) =>
    signFloodRecord(dependencies, { key: 'crowded', value: `${index}`, sequence: firstSequence + index }),
  );
}

/** Writes one record whose context, the list of writes that it replaces, is filled with authors that do not exist. */
export function fillRecordContext(dependencies: LieDependencies): Falsifications {
  const context = Array.from({ length: CONTEXT_AUTHOR_COUNT }, (_, index) => ({
    author: createInventedIdentity(index).id,
    sequence: 1,
  }));
  const sequence = computeFirstSequence(dependencies);
  return createFlood(1, () =>
    signFloodRecord(dependencies, { key: 'locked', value: '0', sequence, context }),
  );
}

/** Spreads the writes of thousands of authors that do not exist. */
export function inventAuthors(dependencies: LieDependencies): Falsifications {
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
export function inventMembers(dependencies: LieDependencies): Falsifications {
  const firstSequence = computeFirstSequence(dependencies);
  // A certificate is recognised by its key, so that key must not get the malicious member's prefix.
  const dependenciesWithoutPrefix: LieDependencies = { ...dependencies, keyPrefix: '' };

  return createFlood(INVENTED_MEMBER_COUNT, (index) => {
    const key = toCertificateKey(dependencies.self, createInventedIdentity(index).id);
    const sequence = firstSequence + index;
    return signFloodRecord(dependenciesWithoutPrefix, { key, value: ADMISSION_VALUE, sequence });
  });
}

/**
 * Returns the sequence number of a flood's first record. It is the current time in microseconds, which is also where an
 * honest node starts.
 */
export function computeFirstSequence({ getWallMs }: LieDependencies): number {
  return Math.floor(getWallMs() * 1_000);
}

/**
 * Creates a lie that spreads `recordCount` records. The simulator calls `forgeRecords` repeatedly, and each call
 * returns the next batch. After the last record, the batches are empty.
 */
function createFlood(recordCount: number, createRecord: (index: number) => VerifiedRecord): Falsifications {
  let sentCount = 0;
  const createNextBatch = (): readonly VerifiedRecord[] => {
    const firstIndex = sentCount;
    const batchSize = Math.min(RECORDS_PER_BATCH, recordCount - sentCount);
    sentCount += batchSize;
    return Array.from({ length: batchSize }, (_, offset) => createRecord(firstIndex + offset));
  };
  return { forgeRecords: createNextBatch };
}

function signFloodRecord(dependencies: LieDependencies, fields: FloodRecordFields): VerifiedRecord {
  const { self, sign, getWallMs, keyPrefix } = dependencies;
  const author = fields.author ?? { id: self, sign };
  const context = fields.context ?? [];

  return signRecord(
    {
      key: `${keyPrefix}${fields.key}`,
      value: fields.value,
      dot: { author: author.id, sequence: fields.sequence },
      // A valid record has its context sorted by author.
      context: context.toSorted((a, b) => (a.author < b.author ? -1 : 1)),
      // This is a timestamp of a hybrid logical clock, whose counter orders the writes within one millisecond.
      stamp: { wallMs: getWallMs(), counter: 0 },
    },
    (bytes) => author.sign(bytes),
  );
}

/** Derives a key pair from the index. The same index always gives the same identity. */
function createInventedIdentity(index: number): Signer {
  const seedHex = hash('sha256', `invented ${index}`, 'hex');
  return createIdentityFromSeed(Buffer.from(seedHex, 'hex'));
}
