import fc from 'fast-check';
import { testIdentity } from '../../../test/support/records.ts';
import { SUSPECTS_MAX, suspectsEntry, suspectsIn, watcherAt } from './suspects.ts';

const WATCHER = testIdentity(200).id;
const MEMBER = testIdentity(1).id;
const suspectsOf = (count: number) =>
  new Map(Array.from({ length: count }, (_, n) => [testIdentity(n).id, 1_767_225_600_000_000 + n]));

describe('a record with suspects', () => {
  it.each([0, 1, SUSPECTS_MAX])('reads back with %i members', (count) => {
    const { key, value } = suspectsEntry(WATCHER, suspectsOf(count));
    expect([watcherAt(key), suspectsIn(value)]).toEqual([WATCHER, suspectsOf(count)]);
  });

  it('names nobody if it names too many', () => {
    const short = new Map([...suspectsOf(SUSPECTS_MAX + 1).keys()].map((id) => [id, 1]));
    expect(suspectsIn(suspectsEntry(WATCHER, short).value).size).toBe(0);
  });

  it.each([
    `{"version":2,"suspects":{"${MEMBER}":1}}`,
    `{"version":1,"suspects":{"${MEMBER}":-1}}`,
    `{"version":1,"suspects":{"${MEMBER}":1.5}}`,
    `{"version":1,"suspects":{"${MEMBER}":1,"${MEMBER}":2}}`,
    `{"version":1,"suspects":{"${MEMBER}":1,"__proto__":1}}`,
  ])('names nobody if it is %s', (value) => {
    expect(suspectsIn(value).size).toBe(0);
  });

  it('is read without an error, whatever the text', () => {
    fc.assert(fc.property(fc.string(), (tail) => suspectsIn(`{"version":1,"suspects":${tail}`).size === 0));
  });
});
