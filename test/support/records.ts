/** Records for tests: nodes with fixed keys, and writes by them. */
import { AuthorLog } from '../../node/protocol/state/log/author-log.ts';
import type { Timestamp } from '../../node/protocol/state/clock.ts';
import {
  createDraftRecord,
  signRecord,
  trustStoredRecord,
  type Dot,
  type VerifiedRecord,
} from '../../node/protocol/state/record.ts';
import {
  createIdentityFromSeed,
  SEED_BYTES,
  type SigningIdentity,
} from '../../node/protocol/state/signature.ts';

/** The nth node: its seed is that number, 32 times. */
export function testIdentity(n: number): SigningIdentity {
  return createIdentityFromSeed(new Uint8Array(SEED_BYTES).fill(n));
}

export interface TestWrite {
  readonly author: SigningIdentity;
  readonly key?: string;
  readonly value?: string | null;
  readonly expiresAt?: number | undefined;
  readonly sequence?: number;
  readonly context?: readonly Dot[];
  readonly stamp?: Timestamp;
}

export function testRecord({
  author,
  key = 'key',
  value = '1',
  expiresAt,
  sequence = 1,
  context = [],
  stamp = { wallMs: 1000, counter: 0 },
}: TestWrite): VerifiedRecord {
  const dot: Dot = { author: author.id, sequence };
  return signRecord({ key, value, expiresAt, dot, context, stamp }, (bytes) => author.sign(bytes));
}

/**
 * The commits of one author, a chain from its first one on.
 *
 * @param sizes records in each commit
 * @param prefix of the keys, which end in the sequences
 */
export function testCommits(
  author: SigningIdentity,
  sizes: readonly number[],
  prefix = 'k',
): readonly (readonly VerifiedRecord[])[] {
  const log = new AuthorLog(author.id, (bytes) => author.sign(bytes));
  let sequence = 0;
  return sizes.map((size) => {
    const drafts = Array.from({ length: size }, () => {
      sequence += 1;
      const dot: Dot = { author: author.id, sequence };
      const stamp = { wallMs: 1_000 + sequence, counter: 0 };
      return createDraftRecord({
        key: `${prefix}${sequence}`,
        value: String(sequence),
        dot,
        context: [],
        stamp,
      });
    });
    log.seal(drafts);
    return drafts.map(trustStoredRecord);
  });
}
