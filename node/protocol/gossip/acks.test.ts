import { testIdentity, testRecord } from '../../../test/support/records.ts';
import type { SignedRecord } from '../state/record.ts';
import { AckRequestQueues } from './ack-requests.ts';
import { AckTracker } from './acks.ts';
import { ACK_REQUEST_DEFAULTS } from './options.ts';

const [author, near, far] = [1, 2, 3].map(testIdentity) as [Identity, Identity, Identity];
const SELF = author.id;
const REQUESTS_DUE_AT = 400;
const ROOMY = { maxPushBytes: Infinity, canPush: () => true };

describe('writes that gossip brings to the members', () => {
  it('are done when enough members acknowledged their batch', () => {
    const { acks, write } = make();
    const one = write(1, 3);
    const other = write(2, 3);
    const number = acks.registerBatch([...one, ...other]);
    if (number === null) throw new Error('somebody waits for it');
    expect(acks.findRecordsToAcknowledge(near.id, number)).toEqual(
      [...one, ...other].map(({ id }) => ({ id })),
    );
    expect(acks.handleBatchAck(near.id, number, true)).toEqual([]);
    expect(acks.findRecordsToAcknowledge(near.id, number)).toBeNull();
    expect(acks.handleBatchAck(far.id, number, true).map(({ request }) => request)).toEqual([1, 2]);
    expect(acks.isIdle).toBe(true);
  });

  it('need every batch that brought a part of them', () => {
    const { acks, write } = make();
    const [first, second] = write(1, 2, 2).map((record) => acks.registerBatch([record])) as [number, number];
    expect(acks.handleBatchAck(near.id, second, true)).toEqual([]);
    expect(acks.handleBatchAck(far.id, first, true)).toEqual([]);
    expect(acks.handleBatchAck(near.id, first, true)).toHaveLength(1);
  });

  it('count no false signature, and ask its member after a while', () => {
    const { acks, write } = make();
    const records = write(1, 2);
    const number = acks.registerBatch(records) ?? 0;
    expect(acks.handleBatchAck(near.id, number, false)).toEqual([]);
    acks.queueMissingRequests(near.id, REQUESTS_DUE_AT - 1);
    expect(acks.directRequests.startNextRequest(near.id, 0, ROOMY)).toBeNull();
    acks.queueMissingRequests(near.id, REQUESTS_DUE_AT);
    acks.queueMissingRequests(near.id, REQUESTS_DUE_AT + 1);
    expect(acks.directRequests.startNextRequest(near.id, 0, ROOMY)).toEqual(records);
    expect(acks.handleRequestSuccess(near.id)).toHaveLength(1);
  });

  it('leave at once unless an earlier batch is waited for', () => {
    const { acks, write } = make();
    expect(acks.needsImmediateBatch).toBe(false);
    const number = acks.registerBatch([...write(1, 2)]) ?? 0;
    write(2, 2);
    expect(acks.needsImmediateBatch).toBe(false);
    acks.handleBatchAck(near.id, number, true);
    expect(acks.needsImmediateBatch).toBe(true);
  });

  it('are forgotten when their time is over', () => {
    const { acks, write } = make();
    const number = acks.registerBatch(write(1, 2)) ?? 0;
    write(2, 2);
    expect(acks.expire(1)).toMatchObject({ requiredAcks: 2 });
    expect(acks.findRecordsToAcknowledge(near.id, number)).toBeNull();
    acks.expire(2);
    expect(acks.needsImmediateBatch).toBe(false);
    expect(acks.isIdle).toBe(true);
  });
});

it('wants a signature for every question of a write that needs several', () => {
  const { acks, write } = make();
  const records = write(1, 2, 2);
  acks.queueRequest(near.id, 1);
  for (const record of records) {
    expect(acks.directRequests.startNextRequest(near.id, 0, { ...ROOMY, maxPushBytes: 1 })).toEqual([record]);
    expect(acks.directRequests.findRecordsNeedingAck(near.id)).toEqual([record]);
    acks.handleRequestSuccess(near.id);
  }
  expect(acks.isIdle).toBe(true);
});

it('hands back the records of ended writes while a member does not answer', () => {
  const { write } = make();
  const options = { ...ACK_REQUEST_DEFAULTS, cleanupAfterBytes: 1 };
  const unsentRecords: SignedRecord[] = [];
  const requests = new AckRequestQueues(
    (request) => request % 2 === 1,
    (_member, records) => unsentRecords.push(...records),
    options,
  );
  const writes = [0, 1, 2, 3].map((request) => write(request, 2, 3));
  writes.forEach((records, request) => requests.enqueue(far.id, request, records));
  expect(requests.startNextRequest(far.id, 0, ROOMY)).toEqual([writes[1], writes[3]].flat());
  expect(requests.handleSuccess(far.id)).toEqual([1, 3]);
  expect(unsentRecords).toEqual([writes[0], writes[2]].flat());
});

it('keeps only the ids of a batch, which may hold large values of other writes', () => {
  const { acks, write } = make();
  const batch = [...write(1, 2), testRecord({ author, sequence: 99 })];
  expect(acks.findRecordsToAcknowledge(near.id, acks.registerBatch(batch) ?? 0)).toEqual(
    batch.map(({ id }) => ({ id })),
  );
});

it('gives no number to a batch that nobody waits for', () => {
  const { acks, write } = make();
  write(1, 2);
  expect(acks.registerBatch([testRecord({ author, sequence: 99 })])).toBeNull();
});

type Identity = ReturnType<typeof testIdentity>;

function make() {
  const acks = new AckTracker(
    1_000,
    () => 0,
    () => undefined,
  );
  let sequence = 0;
  const write = (request: number, requiredAcks: number, count = 1) => {
    const records = Array.from({ length: count }, (_, index) =>
      testRecord({ author, sequence: sequence + index + 1 }),
    );
    sequence += count;
    acks.addWrite(
      request,
      { requiredAcks, requiredZones: 0, acceptsFewer: false, written: [], records, signatures: null },
      SELF,
      REQUESTS_DUE_AT,
    );
    return records;
  };
  return { acks, write };
}
