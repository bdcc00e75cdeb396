/**
 * Simulates a malicious member that abuses commits (ADR 30). Each exported function implements one kind of
 * misbehaviour, which table.ts lists as a "lie".
 *
 * A commit is a group of records that an author signs together, and each commit refers to the author's previous commit.
 * Every record carries a seal, which proves that the record belongs to the commit. The seal consists of the commit's
 * signature, its number of records, and a path of hashes.
 *
 * The malicious member's signatures are valid, so that each lie has only the one flaw that it is meant to test.
 */
import type { NodeId } from '../../node/protocol/ids.ts';
import { AuthorLog } from '../../node/protocol/state/log/author-log.ts';
import {
  createDraftRecord,
  readRecordSeal,
  type Dot,
  type DraftRecord,
  type SignedRecord,
} from '../../node/protocol/state/record.ts';
import type { VersionVector } from '../../node/protocol/state/version-vector.ts';
import { forgeRecord } from '../forgery.ts';
import type { LieDependencies, Falsifications } from '../message-falsifier.ts';
import { computeFirstSequence } from './floods.ts';
import { NONEXISTENT_ROOT } from './false-claims.ts';

/**
 * Creates an unsigned record. `context` lists the writes that the record replaces. Each write is identified by its dot,
 * which is its author and sequence number.
 */
type DraftFactory = (key: string, value?: number, context?: readonly Dot[]) => DraftRecord;

/**
 * One forged commit might never arrive, because a busy member may drop gossip, and no honest member resends a forgery.
 * Several commits are therefore forged.
 */
const FORGED_COMMIT_COUNT = 5;

/**
 * Signs commits of three records. The first record of each commit is sent unchanged, so that the other members know the
 * commit's signature. The second record is then sent with a falsified seal.
 *
 * @param flaw With `path`, the seal has a wrong hash. With `count`, it claims that the commit has four records.
 */
export function forgeSeals(flaw: 'path' | 'count', dependencies: LieDependencies): Falsifications {
  const log = new AuthorLog(dependencies.self, dependencies.sign);
  const createDraft = createDraftFactory(dependencies);

  const unsentBatches: (readonly DraftRecord[])[] = [];
  for (let commitIndex = 0; commitIndex < FORGED_COMMIT_COUNT; commitIndex += 1) {
    const genuineRecord = createDraft(`${flaw}/genuine/${commitIndex}`);
    const forgedRecord = createDraft(`${flaw}/forged/${commitIndex}`);
    const omittedRecord = createDraft(`${flaw}/unsent/${commitIndex}`);
    log.seal([genuineRecord, forgedRecord, omittedRecord]);

    // This falsifies the record's seal in place.
    forgeRecord(flaw, forgedRecord);
    unsentBatches.push([genuineRecord], [forgedRecord]);
  }
  // The simulator calls `forgeRecords` repeatedly, and spreads each returned batch by gossip.
  return { forgeRecords: () => unsentBatches.shift() ?? [] };
}

/**
 * Signs three commits, and sends the newest commit first. Both older commits refer to the newest commit as their
 * predecessor, so the chain of commits runs backwards and forks. Commit n writes the key `chain/n`, and overwrites the
 * key `chain` with n.
 */
export function reorderCommitChain(dependencies: LieDependencies): Falsifications {
  const log = new AuthorLog(dependencies.self, dependencies.sign);
  const createDraft = createDraftFactory(dependencies);

  let replacedWrites: readonly Dot[] = [];
  const createCommit = (commitIndex: number): readonly DraftRecord[] => {
    const uniqueKeyRecord = createDraft(`chain/${commitIndex}`);
    const sharedKeyRecord = createDraft('chain', commitIndex, replacedWrites);
    replacedWrites = [sharedKeyRecord.dot];
    return [uniqueKeyRecord, sharedKeyRecord];
  };
  const oldestCommit = createCommit(0);
  const middleCommit = createCommit(1);
  const newestCommit = createCommit(2);

  log.seal(newestCommit);
  // A log refuses to sign lower sequence numbers than it has signed before, so each older commit needs a new log.
  for (const olderCommit of [middleCommit, oldestCommit]) {
    const forkedLog = new AuthorLog(dependencies.self, dependencies.sign);
    forkedLog.load(log.lastCommitHash);
    forkedLog.seal(olderCommit);
  }

  const unsentBatches = [newestCommit, middleCommit, oldestCommit];
  return { forgeRecords: () => unsentBatches.shift() ?? [] };
}

/**
 * Signs a chain of three commits with one record each, and includes all three in its version vector, which is the list
 * of writes that it claims to have. It sends the first record to no member, the second record only to the first member
 * that requests missing records, and the third record to all members.
 */
export function withholdOwnCommits(dependencies: LieDependencies): Falsifications {
  const log = new AuthorLog(dependencies.self, dependencies.sign);
  const createDraft = createDraftFactory(dependencies);
  const withheldRecord = createDraft('withheld');
  const privateRecord = createDraft('confided');
  const publicRecord = createDraft('public');
  const chain = [withheldRecord, privateRecord, publicRecord];
  for (const record of chain) log.seal([record]);

  const addChainToVector = (realVector: VersionVector): VersionVector => {
    const vector = realVector.clone();
    for (const { dot } of chain) vector.add(dot);
    return vector;
  };

  const unsentBatches = [[publicRecord]];
  let privateRecordReceiver: NodeId | null = null;
  // No other member has the withheld record, so the reported Merkle root must differ from all of theirs.
  const root = NONEXISTENT_ROOT;
  return {
    forgeRecords: () => unsentBatches.shift() ?? [],
    // The private record is removed from all real messages. `falsifyResponse` adds it again for one requester.
    shouldHide: (record) => record.id === privateRecord.id,
    // A beacon is the summary of its state that a node sends with each heartbeat.
    falsifyBeacon: (realBeacon) => {
      const vector = realBeacon.vector === null ? null : addChainToVector(realBeacon.vector);
      return { ...realBeacon, root, vector };
    },
    falsifyRequest: (realRequest) => {
      // A `delta` request asks for missing records, and `missing` is its response. Only these two carry a vector.
      if (realRequest.type !== 'delta') return { ...realRequest, root };
      return { ...realRequest, root, vector: addChainToVector(realRequest.vector) };
    },
    falsifyResponse: (realResponse, _request, requester) => {
      if (realResponse.type !== 'missing') return { ...realResponse, root };

      privateRecordReceiver ??= requester;
      const records =
        requester === privateRecordReceiver ? [...realResponse.records, privateRecord] : realResponse.records;
      return { ...realResponse, root, vector: addChainToVector(realResponse.vector), records };
    },
  };
}

/**
 * Withholds about half of the other authors' commits, namely those that begin at an odd sequence number. The member's
 * version vector and Merkle root still include those commits.
 */
export function omitForeignCommits({ self }: LieDependencies): Falsifications {
  const isInOmittedCommit = (record: SignedRecord): boolean => {
    if (record.dot.author === self) return false;

    const indexInCommit = readRecordSeal(record).index;
    const firstSequenceOfCommit = record.dot.sequence - indexInCommit;
    return firstSequenceOfCommit % 2 === 1;
  };
  return { shouldHide: isInOmittedCommit };
}

/** Returns a function that creates the member's unsigned records, with consecutive sequence numbers and timestamps. */
function createDraftFactory(dependencies: LieDependencies): DraftFactory {
  const { self, keyPrefix, getWallMs } = dependencies;
  const baseSequence = computeFirstSequence(dependencies);
  const startMs = getWallMs();
  let draftCount = 0;

  return (key, value = 0, context = []) => {
    draftCount += 1;
    return createDraftRecord({
      key: `${keyPrefix}${key}`,
      value: `${value}`,
      dot: { author: self, sequence: baseSequence + draftCount },
      context,
      stamp: { wallMs: startMs, counter: draftCount },
    });
  };
}
