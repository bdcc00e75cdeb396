/** Keys of the cluster itself are in the root and on the disk, and clients neither see nor write them. */
import { testIdentity, testRecord } from '../../../test/support/records.ts';
import { CodecError } from '../codec.ts';
import { runToEnd } from '../cooperative-task.ts';
import { toStoredForm } from './stored-form.ts';
import { ALL_KEYS } from './key-range.ts';
import { Replica, REPLICA_DEFAULTS } from './replica.ts';
import { validateClientEntries, isAuthorAllowed, isReserved, getReservedPrefix } from './reserved.ts';

const ada = testIdentity(1);
const bob = testIdentity(2);
const key = `${getReservedPrefix(ada.id)}fact`;

describe('a reserved key', () => {
  it('is in the root, and in no usual listing, page or size', () => {
    const replica = replicaOf();
    const empty = replica.getRoot();
    replica.write([{ key, value: '1' }], null, 1_000);
    expect(replica.getRoot()).not.toBe(empty);
    for (const own of ['\0', 'a', 'z']) replica.write([{ key: own, value: '1' }], null, 1_000);
    expect(replica.countKeys()).toBe(3);
    expect([...replica.iterateKeys()]).toEqual(['\0', 'a', 'z']);
    expect(replica.listEntriesAfter('\0', 1).map((view) => view.key)).toEqual(['a']);
    expect([...replica.iterateKeys(ALL_KEYS, { selectsReservedKeys: true })]).toEqual([key]);
    expect(replica.listEntriesAfter(null, 9, true).map((view) => view.key)).toEqual([key]);
    replica.write([{ key, value: null }], null, 1_000);
    expect(replica.countKeys()).toBe(3);
  });

  it('is still one after a restart, and its change is told', () => {
    const record = testRecord({ author: ada, key });
    const replica = replicaOf();
    runToEnd(replica.load(null, [{ serial: 1, bytes: toStoredForm(record) }], null, 0));
    expect(replica.countKeys()).toBe(0);
    expect([...replica.reservedKeys.drainChanged()]).toEqual([key]);
    expect(replica.reservedKeys.drainChanged().size).toBe(0);
  });

  it('cannot be written by clients, and only its owner writes it', () => {
    expect([isReserved(key), isReserved('\0'), isReserved('aethel/')]).toEqual([true, false, false]);
    expect(() => validateClientEntries([{ key: 'a' }, { key }])).toThrow(CodecError);
    expect(isAuthorAllowed(testRecord({ author: ada, key }))).toBe(true);
    expect(isAuthorAllowed(testRecord({ author: bob, key }))).toBe(false);
    expect(isAuthorAllowed(testRecord({ author: bob, key: 'a' }))).toBe(true);
  });
});

function replicaOf(): Replica {
  const sign = (bytes: Uint8Array): Uint8Array => ada.sign(bytes);
  return new Replica({ self: ada.id, sign }, REPLICA_DEFAULTS);
}
