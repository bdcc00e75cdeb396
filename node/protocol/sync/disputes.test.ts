import { testIdentity, testRecord } from '../../../test/support/records.ts';
import type { RecordId } from '../ids.ts';
import { Step } from '../step.ts';
import { Disputes } from './disputes.ts';
import { MAX_DISPUTED_RECORDS } from './options.ts';

const author = testIdentity(1);

it('reports a value that stays disputed', () => {
  expect(reportsAfter([1, 1])).toMatchObject([{ event: { type: 'disputed', records: 1, keys: ['k'] } }]);
});

it('reports nothing if every session catches another overwrite in transit', () => {
  expect(reportsAfter([1, 2, 3])).toEqual([]);
});

it('remembers a new value while there is room beside the old ones', () => {
  const step = new Step();
  const disputes = new Disputes(step);
  const old = Array.from({ length: MAX_DISPUTED_RECORDS - 1 }, (_, i) => ({
    id: `${i}` as RecordId,
    key: 'old',
  }));
  const fresh = testRecord({ author, key: 'new' });
  step.begin({ monotonicMs: 0, wallMs: 0 });
  disputes.update(author.id, old);
  disputes.update(author.id, [...old, fresh]);
  step.end();
  step.begin({ monotonicMs: 5_000, wallMs: 0 });
  disputes.update(author.id, [fresh]);
  expect(step.end()).toMatchObject([{ event: { type: 'disputed', keys: ['new'] } }]);
});

/** @param sequences of the disputed record, in sessions that are 5 s apart */
function reportsAfter(sequences: readonly number[]) {
  const step = new Step();
  const disputes = new Disputes(step);
  return sequences.flatMap((sequence, session) => {
    step.begin({ monotonicMs: 5_000 * session, wallMs: 0 });
    disputes.update(author.id, [testRecord({ author, sequence, key: 'k' })]);
    return step.end();
  });
}
