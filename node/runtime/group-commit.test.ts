import { testIdentity, testRecord } from '../../test/support/records.ts';
import type { PreviousKeyState } from '../protocol/state/pending-changes.ts';
import { FlushGroup } from './group-commit.ts';

const step = { type: 'persist', before: [], commits: [], sequence: 1, wallMs: 1, counter: 0 } as const;

it('names a record that it does not store, because members must not get it before the flush', () => {
  const record = testRecord({ author: testIdentity(1) });
  const group = new FlushGroup();
  group.add({ ...step, put: [{ serial: 1, record }], remove: [] });
  group.add({ ...step, put: [], remove: [1] });
  expect([group.toBatch({ metadata: new Uint8Array() }).put.size, [...group.listRecordIds()]]).toEqual([
    0,
    [record.id],
  ]);
});

it('removes a repaired record from the store, which has its damaged bytes', () => {
  const record = testRecord({ author: testIdentity(1) });
  const group = new FlushGroup();
  group.add({ ...step, put: [{ serial: 1, record, isRepair: true }], remove: [] });
  group.add({ ...step, put: [], remove: [1] });
  const { put, remove } = group.toBatch({ metadata: new Uint8Array() });
  expect([put.size, remove]).toEqual([0, [1]]);
});

it('knows a key as it was before its first change, whenever it is asked', () => {
  const first = [testRecord({ author: testIdentity(1) })];
  const second = [testRecord({ author: testIdentity(2) })];
  const group = new FlushGroup();
  const change = (...before: PreviousKeyState[]): void => group.add({ ...step, put: [], remove: [], before });
  change(['a', []], ['a', first]);
  expect(group.findPreviousRecords('a')).toEqual([]);
  change(['a', second], ['b', first]);
  change(['b', second]);
  expect([...group.listChangedKeys()].map((key) => [key, group.findPreviousRecords(key)])).toEqual([
    ['a', []],
    ['b', first],
  ]);
});
