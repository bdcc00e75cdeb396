/** Messages with a record that its author never signed, one for each way to lie about a commit. */
import { encodeBatch } from '../node/protocol/gossip/batch.ts';
import type { NodeId } from '../node/protocol/ids.ts';
import { AuthorLog } from '../node/protocol/state/log/author-log.ts';
import { bodyBytesOf, draftRecord, type DraftRecord } from '../node/protocol/state/record.ts';
import type { Forgery } from './schedule.ts';

export interface Claim {
  /** the claimed author */
  readonly author: NodeId;
  /** the liar's signature */
  readonly sign: (bytes: Uint8Array) => Uint8Array;
  readonly key: string;
  readonly wallMs: number;
}

/** Forges the second record of a three-record commit, and returns it as a batch. */
export function forgedBatch(how: Forgery, { author, sign, key, wallMs }: Claim): Uint8Array {
  const first = 1 + Math.floor(wallMs);
  const drafts = [0, 1, 2].map((index) =>
    draftRecord({
      key,
      value: `"${index}"`,
      dot: { author, sequence: first + index },
      context: [],
      stamp: { wallMs, counter: 0 },
    }),
  );
  new AuthorLog(author, sign).seal(drafts);
  const [, record] = drafts as [DraftRecord, DraftRecord, DraftRecord];
  forge(how, record);
  const batch = encodeBatch([record]);
  return how === 'cut-short' ? batch.subarray(0, -1) : batch;
}

/** Changes a digit of the value, a hash, or the commit size from three to four. @param record the second of three */
export function forge(how: Forgery, { bytes }: DraftRecord): void {
  const at = placeOf(how, bodyBytesOf(bytes));
  if (at !== null) bytes[at] = (bytes[at] ?? 0) + 1;
}

/** The byte in which a forged record differs, or null. @param sealAt where its seal begins */
function placeOf(how: Forgery, sealAt: number): number | null {
  switch (how) {
    case 'value':
      return sealAt - 2;
    case 'count':
      return sealAt + 1;
    case 'chain':
      return sealAt + 4;
    case 'signature':
      return sealAt + 4 + 32;
    case 'path':
      return sealAt + 4 + 32 + 64;
    case 'author':
    case 'cut-short':
      return null;
  }
}
