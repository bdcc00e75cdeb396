import * as fc from 'fast-check';
import { testIdentity, testRecord } from '../../../test/support/records.ts';
import type { SignedRecord } from '../state/record.ts';
import { AckRequestQueues } from './ack-requests.ts';
import { ACK_REQUEST_DEFAULTS } from './options.ts';

const MEMBER = testIdentity(2).id;
const RECORDS = Array.from({ length: 32 }, (_, n) =>
  testRecord({ author: testIdentity(1), sequence: n + 1 }),
);
/** For each write, whether the member refuses each of its records. */
const WRITES = fc.array(fc.array(fc.constantFrom(false, false, true), { minLength: 1, maxLength: 4 }), {
  maxLength: 8,
});

it('completes at once exactly the writes without a refused record, and the others when there is room', async () => {
  await fc.assert(
    fc.property(WRITES, fc.constantFrom(1, 400, 700, Infinity), (writes, push) => {
      const { refused, taken, play } = laneOf(writes, push);
      const [sound, others] = [false, true].map((isRefused) =>
        [...writes.keys()].filter((request) => writes[request]?.includes(true) === isRefused),
      );

      expect(play(0).completed).toEqual(sound);
      expect(play(10_000).completed).toEqual([]);
      refused.clear();
      expect(play(20_000).completed).toEqual(others);
      expect(taken.size).toBe(writes.flat().length);
    }),
  );
});

it('repeats refused writes together, and ever more rarely', () => {
  const { play } = laneOf([[true], [true], [true]], Infinity);
  expect([0, 99, 100, 299, 300].map((now) => play(now).asked)).toEqual([1, 0, 1, 0, 1]);
});

function laneOf(writes: readonly (readonly boolean[])[], maxPushBytes: number) {
  const requests = new AckRequestQueues(
    () => true,
    () => undefined,
    ACK_REQUEST_DEFAULTS,
  );
  const unused = [...RECORDS];
  writes.forEach(({ length }, request) => requests.enqueue(MEMBER, request, unused.splice(0, length)));
  const refused = new Set<SignedRecord>(RECORDS.filter((_, n) => writes.flat()[n] === true));
  const taken = new Set<SignedRecord>();
  /** Answers questions until the lane has no more at this time. */
  const play = (now: number) => {
    const completed: number[] = [];
    for (let asked = 0; asked < 100; asked += 1) {
      const records = requests.startNextRequest(MEMBER, now, { maxPushBytes, canPush: () => true });
      if (records === null) return { completed, asked };
      const count = records.filter((record) => refused.has(record)).length;
      if (count > 0) requests.handleFailure(MEMBER, now, { refused: count });
      else {
        for (const record of records) taken.add(record);
        completed.push(...requests.handleSuccess(MEMBER));
      }
    }
    throw new Error('the lane never pauses');
  };
  return { refused, taken, play };
}
