import * as fc from 'fast-check';
import { testIdentity } from '../../../test/support/records.ts';
import { MAX_SUSPECTS, createSuspectsEntry, parseSuspects, parseSuspectsKey } from './suspects.ts';

const WATCHER = testIdentity(200).id;
const MEMBER = testIdentity(1).id;
const suspectsOf = (count: number) =>
  new Map(Array.from({ length: count }, (_, n) => [testIdentity(n).id, 1_767_225_600_000_000 + n]));

describe('a record with suspects', () => {
  it.each([0, 1, MAX_SUSPECTS])('reads back with %i members', (count) => {
    const { key, value } = createSuspectsEntry(WATCHER, suspectsOf(count));
    expect([parseSuspectsKey(key), parseSuspects(value)]).toEqual([WATCHER, suspectsOf(count)]);
  });

  it('names nobody if it names too many', () => {
    const short = new Map([...suspectsOf(MAX_SUSPECTS + 1).keys()].map((id) => [id, 1]));
    expect(parseSuspects(createSuspectsEntry(WATCHER, short).value).size).toBe(0);
  });

  it.each([
    `{"version":2,"suspects":{"${MEMBER}":1}}`,
    `{"version":1,"suspects":{"${MEMBER}":-1}}`,
    `{"version":1,"suspects":{"${MEMBER}":1.5}}`,
    `{"version":1,"suspects":{"${MEMBER}":1,"${MEMBER}":2}}`,
    `{"version":1,"suspects":{"${MEMBER}":1,"__proto__":1}}`,
  ])('names nobody if it is %s', (value) => {
    expect(parseSuspects(value).size).toBe(0);
  });

  it('is read without an error, whatever the text', async () => {
    await fc.assert(
      fc.property(fc.string(), (tail) => parseSuspects(`{"version":1,"suspects":${tail}`).size === 0),
    );
  });
});
