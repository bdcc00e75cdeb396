/** Keys of the cluster itself are in the root and on the disk, and clients neither see nor write them. */
import { testIdentity, testRecord } from '../../../test/support/records.ts';
import { CodecError } from '../codec.ts';
import { runToEnd } from '../cooperative-task.ts';
import { keptForm } from './kept-record.ts';
import { ALL_KEYS } from './key-range.ts';
import { Replica, REPLICA_DEFAULTS } from './replica.ts';
import { fromClient, isInPlace, isReserved, partOf } from './reserved.ts';

const ada = testIdentity(1);
const bob = testIdentity(2);
const key = `${partOf(ada.id)}fact`;

describe('a reserved key', () => {
  it('is in the root, and in no usual listing, page or size', () => {
    const replica = replicaOf();
    const empty = replica.root();
    replica.write([{ key, value: '1' }], null, 1_000);
    expect(replica.root()).not.toBe(empty);
    for (const own of ['\0', 'a', 'z']) replica.write([{ key: own, value: '1' }], null, 1_000);
    expect(replica.size()).toBe(3);
    expect([...replica.keysIn()]).toEqual(['\0', 'a', 'z']);
    expect(replica.entriesAfter('\0', 1).map((view) => view.key)).toEqual(['a']);
    expect([...replica.keysIn(ALL_KEYS, { areReserved: true })]).toEqual([key]);
    expect(replica.entriesAfter(null, 9, true).map((view) => view.key)).toEqual([key]);
    replica.write([{ key, value: null }], null, 1_000);
    expect(replica.size()).toBe(3);
  });

  it('is still one after a restart, and its change is told', () => {
    const record = testRecord({ author: ada, key });
    const replica = replicaOf();
    runToEnd(replica.loading(null, [{ serial: 1, bytes: keptForm(record) }], null, 0));
    expect(replica.size()).toBe(0);
    expect([...replica.reserved.drainChanged()]).toEqual([key]);
    expect(replica.reserved.drainChanged().size).toBe(0);
  });

  it('cannot be written by clients, and only its owner writes it', () => {
    expect([isReserved(key), isReserved('\0'), isReserved('aethel/')]).toEqual([true, false, false]);
    expect(() => fromClient([{ key: 'a' }, { key }])).toThrow(CodecError);
    expect(isInPlace(testRecord({ author: ada, key }))).toBe(true);
    expect(isInPlace(testRecord({ author: bob, key }))).toBe(false);
    expect(isInPlace(testRecord({ author: bob, key: 'a' }))).toBe(true);
  });
});

function replicaOf(): Replica {
  const sign = (bytes: Uint8Array): Uint8Array => ada.sign(bytes);
  return new Replica({ self: ada.id, sign }, REPLICA_DEFAULTS);
}
