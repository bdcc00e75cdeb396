import {
  MAX_MASS_COLLECTION_WAIT_MS,
  MASS_COLLECTION_WAIT_MS,
  MIN_MASS_COLLECTION_RECORDS,
} from './options.ts';
import { MassCollectionDetector } from './mass-collection.ts';

it.each([1_000, MASS_COLLECTION_WAIT_MS])(
  'ends the wait although a member shrinks every %i ms',
  (everyMs) => {
    const massCollection = new MassCollectionDetector();
    const replica = { countRecords: () => 1_000, tombstoneCount: 1_000 };
    for (let now = 0; now < 2 * MAX_MASS_COLLECTION_WAIT_MS; now += everyMs) {
      for (const records of [MIN_MASS_COLLECTION_RECORDS, 0])
        massCollection.onPeerRecordCount(records, replica, now);
      expect(massCollection.isInProgress(replica, now)).toBe(now < MAX_MASS_COLLECTION_WAIT_MS);
    }
  },
);
