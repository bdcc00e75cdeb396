import { testIdentity, testRecord } from '../../../test/support/records.ts';
import { Announcements } from './announcements.ts';
import { ANNOUNCEMENTS_DEFAULTS } from './options.ts';

const author = testIdentity(1);
const RECORDS = [1, 2, 3].map((sequence) => testRecord({ author, sequence, key: `k${sequence}` }));
const [first, second, third] = RECORDS;

it('waits for a moment, and leaves out what gossip brings meanwhile', () => {
  const announcements = new Announcements({ ...ANNOUNCEMENTS_DEFAULTS, waitingMax: 3 }, () => 0.5);
  expect(announcements.dueInMs(0)).toBe(Infinity);
  announcements.offer(RECORDS, 100);
  expect(announcements.dueInMs(110)).toBe(20);
  if (second !== undefined) announcements.heard([second]);
  expect(announcements.dueInMs(130)).toBe(0);
  expect(announcements.drain()).toEqual([first, third]);
  expect(announcements.dueInMs(130)).toBe(Infinity);
});

it('has room again once gossip brought what waited', () => {
  const waitingBytesMax = RECORDS.reduce((sum, { bytes }) => sum + bytes.length, 0);
  const announcements = new Announcements({ ...ANNOUNCEMENTS_DEFAULTS, waitingBytesMax }, () => 0.5);
  announcements.offer(RECORDS, 0);
  announcements.heard(RECORDS);
  announcements.offer(RECORDS, 0);
  expect(announcements.drain()).toEqual(RECORDS);
});

it('leaves more than it may keep to sessions', () => {
  const announcements = new Announcements({ ...ANNOUNCEMENTS_DEFAULTS, waitingMax: 2 }, () => 0.5);
  announcements.offer(RECORDS, 0);
  expect(announcements.drain()).toEqual([]);
});
