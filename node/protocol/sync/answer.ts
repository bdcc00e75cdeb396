/**
 * The responder's side of anti-entropy, the process by which two nodes compare their states and repair the difference.
 * The protocol core calls `createSyncResponse` for each request from a peer (see messages.ts).
 *
 * The responder keeps no state between requests. It computes each response from its current records, and limits the
 * size of the response. A dot identifies a write by its author and sequence number, and a version vector is a set of
 * dots.
 */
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
 * Creates the response to a request. The caller must already have merged the records that came with the request.
 *
 * @param mergeOutcome The result of that merge, and optionally a function that signs the acknowledgement of a push.
 * @param dotsInFlight The dots of records that one of this node's own requests is delivering to the requester right
 *   now. The response does not send these records again, and omits their dots from its version vector.
 */
export function answer(
  request: SyncRequest,
  mergeOutcome: Offered & { readonly acknowledge?: Acknowledge },
  dotsInFlight: VersionVector,
  replica: Replica,
  options: AnswerOptions,
): SyncReply {
  switch (request.type) {
    case 'delta':
      return respondToDelta(request, dotsInFlight, replica, options);
    case 'compare':
      return respondToCompare(request, replica, options);
    case 'transfer':
      return respondToTransfer(request, mergeOutcome, replica, options);
  }
}

function respondToDelta(
  request: SyncRequest & { type: 'delta' },
  dotsInFlight: VersionVector,
  replica: Replica,
  options: AnswerOptions,
): SyncReply {
  const localVector = replica.vector.without(dotsInFlight);
  const missingDots = localVector.without(request.vector);
  const page = pageOf(replica, missingDots, request.after, {
    bytesMax: Math.min(request.bytesMax, options.recordBytesMax),
    recordsMax: options.recordsMax,
  });

  // If the page omits an unreadable record, no version vector would be correct. A vector with the record's dot would
  // imply that the record has been replaced. A vector without the dot would imply that this node has lost the record
  // permanently (see stability.ts). So the response contains an empty vector in that case.
  const canSendVector = localVector.size <= options.rangesMax && !page.isWithheld;
  return {
    type: 'missing',
    root: replica.root(),
    vector: canSendVector ? localVector : new VersionVector(),
    after: page.after,
    left: page.left,
    records: page.records,
  };
}

function respondToCompare(
  request: SyncRequest & { type: 'compare' },
  replica: Replica,
  options: AnswerOptions,
): SyncReply {
  const differences: Difference[] = [];
  let comparedCount = 0;
  let totalHashCount = 0;
  for (const { prefix, digest } of request.subtrees) {
    if (replica.trie.digest(prefix) !== digest) {
      const difference = describeSubtree(prefix, replica, options);
      const hashCount = difference.kind === 'children' ? difference.digests.length : difference.ids.length;

      // The first subtree is included even if it exceeds the limit, so that the requester always makes progress.
      const exceedsLimit = totalHashCount + hashCount > options.hashesMax;
      if (exceedsLimit && comparedCount > 0) break;

      totalHashCount += hashCount;
      differences.push(difference);
    }
    comparedCount += 1;
  }

  always(comparedCount > 0 || request.subtrees.length === 0, 'every answer advances a descent');
  sometimes(comparedCount < request.subtrees.length, 'an answer in a descent is full');
  return { type: 'differences', root: replica.root(), answered: comparedCount, differences };
}

/** Describes a large subtree by the digests of its children, and a small subtree or a leaf by its record ids. */
function describeSubtree(prefix: string, replica: Replica, options: AnswerOptions): Difference {
  const isSmall = replica.trie.count(prefix) < options.idsBelowKeys;
  const childDigests = isSmall ? null : replica.trie.children(prefix);
  if (childDigests !== null) return { kind: 'children', prefix, digests: childDigests };
  return { kind: 'entries', prefix, ids: replica.trie.ids(prefix, options.hashesMax) };
}

function respondToTransfer(
  request: SyncRequest & { type: 'transfer' },
  mergeOutcome: Offered & { readonly acknowledge?: Acknowledge },
  replica: Replica,
  options: AnswerOptions,
): SyncReply {
  const requestedRecords = lookUpRecords(request.want, replica);
  const selection = fitRecords(requestedRecords, options.recordBytesMax, options.recordsMax);

  const { acknowledge = () => NOT_ACKNOWLEDGED, ...outcome } = mergeOutcome;
  const pushedRecords = isPush(request) ? request.records : [];
  const acknowledgement = acknowledge(pushedRecords, outcome.refused);

  return {
    type: 'transferred',
    root: replica.root(),
    answered: selection.answered,
    ...outcome,
    acknowledgement,
    records: selection.taken,
  };
}

/** Looks up each record only when it is needed. Yields null for a record that this node no longer has. */
function* lookUpRecords(
  ids: readonly RecordId[],
  replica: Replica,
): Generator<SignedRecord | null, void, undefined> {
  for (const id of ids) yield replica.record(id);
}

interface RecordSelection {
  readonly taken: readonly SignedRecord[];
  /** How many candidates were selected or skipped. The next message continues with the following candidate. */
  readonly answered: number;
}

/**
 * Selects records in the given order until a message is full. The first record is selected even if it is larger than
 * `maxBytes`.
 *
 * @param candidates The records to send. Null stands for a record that is unavailable, and is skipped.
 * @param maxCandidates How many candidates to consume at most, including the skipped candidates.
 */
export function fitRecords(
  candidates: Iterable<SignedRecord | null>,
  maxBytes: number,
  maxCandidates: number = WRITTEN_MAX,
): RecordSelection {
  const records: SignedRecord[] = [];
  const sizeCounter = new ListBytes();
  let totalBytes = 0;
  let consumedCount = 0;
  for (const record of candidates) {
    if (consumedCount === maxCandidates) break;
    if (record !== null) {
      totalBytes += sizeCounter.add(record);
      if (records.length > 0 && totalBytes > maxBytes) break;
      records.push(record);
    }
    consumedCount += 1;
  }
  return { taken: records, answered: consumedCount };
}
