import { testIdentity, testRecord } from '../../../test/support/records.ts';
import { Step } from '../step.ts';
import { Disputes } from './disputes.ts';

const author = testIdentity(1);

it('reports a value that stays disputed', () => {
  expect(reportsAfter([1, 1])).toMatchObject([{ event: { type: 'disputed', records: 1, keys: ['k'] } }]);
});

it('reports nothing if every session catches another overwrite in transit', () => {
  expect(reportsAfter([1, 2, 3])).toEqual([]);
});

/** @param sequences of the disputed record, in sessions that are 5 s apart */
function reportsAfter(sequences: readonly number[]) {
  const step = new Step(0);
  const disputes = new Disputes(step);
  return sequences.flatMap((sequence, session) => {
    step.begin({ monotonicMs: 5_000 * session, wallMs: 0 });
    disputes.hear(author.id, [testRecord({ author, sequence, key: 'k' })]);
    return step.end();
  });
}
