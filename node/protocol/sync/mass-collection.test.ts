import { SHRINK_HOLD_MAX_MS, SHRINK_HOLD_MS, SHRINK_RECORDS_MIN } from './options.ts';
import { MassCollection } from './mass-collection.ts';

it.each([1_000, SHRINK_HOLD_MS])('ends the wait although a member shrinks every %i ms', (everyMs) => {
  const massCollection = new MassCollection();
  const replica = { recordCount: () => 1_000, tombstoneCount: 1_000 };
  for (let now = 0; now < 2 * SHRINK_HOLD_MAX_MS; now += everyMs) {
    for (const records of [SHRINK_RECORDS_MIN, 0]) massCollection.onRecordCount(records, replica, now);
    expect(massCollection.isUnderWay(replica, now)).toBe(now < SHRINK_HOLD_MAX_MS);
  }
});
