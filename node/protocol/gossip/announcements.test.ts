import { testIdentity, testRecord } from '../../../test/support/records.ts';
import { AnnouncementQueue } from './announcements.ts';
import { ANNOUNCEMENT_QUEUE_DEFAULTS } from './options.ts';

const author = testIdentity(1);
const RECORDS = [1, 2, 3].map((sequence) => testRecord({ author, sequence, key: `k${sequence}` }));
const [first, second, third] = RECORDS;

it('waits for a moment, and leaves out what gossip brings meanwhile', () => {
  const announcements = new AnnouncementQueue(
    { ...ANNOUNCEMENT_QUEUE_DEFAULTS, maxQueuedRecords: 3 },
    () => 0.5,
  );
  expect(announcements.getTimeUntilDueMs(0)).toBe(Infinity);
  announcements.enqueue(RECORDS, 100);
  expect(announcements.getTimeUntilDueMs(110)).toBe(20);
  if (second !== undefined) announcements.removeGossipedRecords([second]);
  expect(announcements.getTimeUntilDueMs(130)).toBe(0);
  expect(announcements.drain()).toEqual([first, third]);
  expect(announcements.getTimeUntilDueMs(130)).toBe(Infinity);
});

it('has room again once gossip brought what waited', () => {
  const maxQueuedBytes = RECORDS.reduce((sum, { bytes }) => sum + bytes.length, 0);
  const announcements = new AnnouncementQueue({ ...ANNOUNCEMENT_QUEUE_DEFAULTS, maxQueuedBytes }, () => 0.5);
  announcements.enqueue(RECORDS, 0);
  announcements.removeGossipedRecords(RECORDS);
  announcements.enqueue(RECORDS, 0);
  expect(announcements.drain()).toEqual(RECORDS);
});

it('leaves more than it may keep to sessions', () => {
  const announcements = new AnnouncementQueue(
    { ...ANNOUNCEMENT_QUEUE_DEFAULTS, maxQueuedRecords: 2 },
    () => 0.5,
  );
  announcements.enqueue(RECORDS, 0);
  expect(announcements.drain()).toEqual([]);
});
