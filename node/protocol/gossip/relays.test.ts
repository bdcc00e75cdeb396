import { testIdentity } from '../../../test/support/records.ts';
import { CodecError } from '../codec.ts';
import {
  MAX_ACKNOWLEDGEMENT_BYTES,
  decodeRelayed,
  encodeRelayed,
  MAX_RELAYED_ACKS,
  type RelayedAcks,
} from './batch.ts';
import { AckRelay } from './relays.ts';

const AWAITED = { by: testIdentity(200).id, number: 7 };
const BACK = testIdentity(201).id;
const CHILD = testIdentity(203).id;
const GATHER_MS = 5;

function relayed(count: number): RelayedAcks {
  const signatures = Array.from({ length: count }, (_, n) => ({
    member: testIdentity(n).id,
    signature: new Uint8Array(64).fill(n),
  }));
  return { ...AWAITED, signatures };
}

describe('relayed acknowledgements', () => {
  it('go back the way that the batch first came, gathered into few messages', () => {
    const relays = new AckRelay(GATHER_MS);
    relays.recordBatchSender(AWAITED, BACK, 0);
    relays.recordBatchSender(AWAITED, testIdentity(202).id, 0);
    relays.enqueue(CHILD, relayed(40), 100, 10);
    relays.enqueue(CHILD, relayed(40), 100, 14);
    expect(relays.getTimeUntilDueMs(14)).toBe(1);
    expect(relays.drain().map(({ previousHop, signatures }) => [previousHop, signatures.length])).toEqual([
      [BACK, MAX_RELAYED_ACKS],
      [BACK, 80 - MAX_RELAYED_ACKS],
    ]);
    expect(relays.getTimeUntilDueMs(15)).toBe(Infinity);
  });

  it('wait for a batch that is still being verified here', () => {
    const relays = new AckRelay(GATHER_MS);
    relays.enqueue(CHILD, relayed(2), 100, 0);
    expect(relays.drain()).toEqual([]);
    relays.recordBatchSender(AWAITED, BACK, 1);
    expect(relays.drain()).toEqual([{ ...relayed(2), previousHop: BACK }]);
  });

  it('cannot be kept going in a circle: each sender passes at most one per member and batch', () => {
    const relays = new AckRelay(GATHER_MS);
    relays.recordBatchSender(AWAITED, BACK, 0);
    const passed = [0, 1, 2].map((now) => {
      relays.enqueue(CHILD, relayed(20), 30, now);
      return relays.drain().flatMap(({ signatures }) => signatures).length;
    });
    expect(passed).toEqual([20, 10, 0]);
  });

  it('read back as written, and are longer than a single acknowledgement', () => {
    for (const count of [1, MAX_RELAYED_ACKS])
      expect(decodeRelayed(encodeRelayed(relayed(count)))).toEqual(relayed(count));
    expect(encodeRelayed(relayed(1)).length).toBeGreaterThan(MAX_ACKNOWLEDGEMENT_BYTES);
    expect(() => decodeRelayed(encodeRelayed(relayed(0)))).toThrow(CodecError);
  });
});
