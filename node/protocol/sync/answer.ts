/** The answerer's half of anti-entropy: stateless, limited in size, based on the current state. */
import { always, sometimes } from '../assertions.ts';
import type { RecordId } from '../ids.ts';
import { ListBytes, WRITTEN_MAX } from '../record-list.ts';
import { NOT_ACKNOWLEDGED, type Acknowledge } from '../state/acknowledgement.ts';
import type { Replica } from '../state/replica.ts';
import type { SignedRecord } from '../state/record.ts';
import { VersionVector } from '../state/version-vector.ts';
import { pageOf } from './delta.ts';
import type { AnswerOptions } from './options.ts';
import { isPush, type Difference, type Offered, type SyncReply, type SyncRequest } from './messages.ts';

/**
 * @param offered the outcome for the request's records, and the function that acknowledges a push
 * @param onTheirWay dots of records that a question of ours is bringing to the asker now: neither sent again nor
 *   claimed
 */
export function answer(
  request: SyncRequest,
  { acknowledge = () => NOT_ACKNOWLEDGED, ...offered }: Offered & { readonly acknowledge?: Acknowledge },
  onTheirWay: VersionVector,
  replica: Replica,
  options: AnswerOptions,
): SyncReply {
  switch (request.type) {
    case 'delta':
      return missing(request, onTheirWay, replica, options);
    case 'compare':
      return compare(request, replica, options);
    case 'transfer': {
      const wanted = wantedRecords(request.want, replica);
      const { taken, answered } = fitRecords(wanted, options.recordBytesMax, options.recordsMax);
      const acknowledgement = acknowledge(isPush(request) ? request.records : [], offered.refused);
      return {
        type: 'transferred',
        root: replica.root(),
        answered,
        ...offered,
        acknowledgement,
        records: taken,
      };
    }
  }
}

function* wantedRecords(
  ids: readonly RecordId[],
  replica: Replica,
): Generator<SignedRecord | null, void, undefined> {
  for (const id of ids) yield replica.record(id);
}

function missing(
  { vector, after, bytesMax }: SyncRequest & { type: 'delta' },
  onTheirWay: VersionVector,
  replica: Replica,
  options: AnswerOptions,
): SyncReply {
  const own = replica.vector.without(onTheirWay);
  const lacking = own.without(vector);
  const {
    records,
    after: end,
    left,
    isWithheld,
  } = pageOf(replica, lacking, after, {
    bytesMax: Math.min(bytesMax, options.recordBytesMax),
    recordsMax: options.recordsMax,
  });
  // A dot without its record would count as replaced, and a vector without that dot as a loss for good (stability.ts).
  // So a page that leaves out an unreadable record states no vector.
  const seen = own.size <= options.rangesMax && !isWithheld ? own : new VersionVector();
  return { type: 'missing', root: replica.root(), vector: seen, after: end, left, records };
}

function compare(
  request: SyncRequest & { type: 'compare' },
  replica: Replica,
  options: AnswerOptions,
): SyncReply {
  const differences: Difference[] = [];
  let answered = 0;
  let hashes = 0;
  for (const { prefix, digest } of request.subtrees) {
    if (replica.trie.digest(prefix) !== digest) {
      const difference = describe(prefix, replica, options);
      const size = difference.kind === 'children' ? difference.digests.length : difference.ids.length;
      if (hashes + size > options.hashesMax && answered > 0) break;
      hashes += size;
      differences.push(difference);
    }
    answered += 1;
  }
  always(answered > 0 || request.subtrees.length === 0, 'every answer advances a descent');
  sometimes(answered < request.subtrees.length, 'an answer in a descent is full');
  return { type: 'differences', root: replica.root(), answered, differences };
}

function describe(prefix: string, replica: Replica, options: AnswerOptions): Difference {
  const children = replica.trie.count(prefix) < options.idsBelowKeys ? null : replica.trie.children(prefix);
  if (children !== null) return { kind: 'children', prefix, digests: children };
  return { kind: 'entries', prefix, ids: replica.trie.ids(prefix, options.hashesMax) };
}

/**
 * @param wanted null where a record is gone
 * @param countMax the most records to look up
 * @returns records in the order wanted, as many as fit, at least one; `answered` counts those that are gone as well
 */
export function fitRecords(
  wanted: Iterable<SignedRecord | null>,
  bytesMax: number,
  countMax: number = WRITTEN_MAX,
): { readonly taken: readonly SignedRecord[]; readonly answered: number } {
  const taken: SignedRecord[] = [];
  const list = new ListBytes();
  let bytes = 0;
  let answered = 0;
  for (const record of wanted) {
    if (answered === countMax) break;
    if (record !== null) {
      bytes += list.add(record);
      if (taken.length > 0 && bytes > bytesMax) break;
      taken.push(record);
    }
    answered += 1;
  }
  return { taken, answered };
}
