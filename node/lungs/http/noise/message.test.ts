import * as fc from 'fast-check';
import { decryptMessage, computeMaxEncryptedBytes, encryptMessage, MAX_PART_BYTES } from './message.ts';

const KEY = new Uint8Array(32).fill(1);
const HEAD = { method: 'POST', target: '/é', headers: { a: 'b' } };

it('holds a head and a body of any size, in no more bytes than announced', async () => {
  const size = fc.oneof(
    fc.integer({ min: 0, max: 300 }),
    fc.integer({ min: MAX_PART_BYTES - 200, max: MAX_PART_BYTES + 50 }),
    fc.integer({ min: 2 * MAX_PART_BYTES - 200, max: 2 * MAX_PART_BYTES + 50 }),
  );
  await fc.assert(
    fc.property(size, fc.integer({ min: 0, max: 2 ** 32 - 1 }), (bytes, number) => {
      const body = new Uint8Array(bytes).fill(7);
      const encrypted = encryptMessage(KEY, number, { head: HEAD, body });
      expect(encrypted.length).toBeLessThanOrEqual(computeMaxEncryptedBytes(bytes));
      const decrypted = decryptMessage(KEY, number, encrypted);
      expect(decrypted?.head).toEqual(HEAD);
      expect(Buffer.compare(decrypted?.body ?? Buffer.alloc(0), body)).toBe(0);
    }),
    { numRuns: 50 },
  );
});

it.each<[string, (encrypted: Uint8Array) => Uint8Array]>([
  ['without its last part', (encrypted) => encrypted.subarray(0, MAX_PART_BYTES)],
  ['cut in a part', (encrypted) => encrypted.subarray(0, -1)],
  [
    'with its parts in another order',
    (encrypted) => Buffer.concat([encrypted.subarray(MAX_PART_BYTES), encrypted.subarray(0, MAX_PART_BYTES)]),
  ],
  ['with a part twice', (encrypted) => Buffer.concat([encrypted, encrypted.subarray(MAX_PART_BYTES)])],
  ['that is empty', () => new Uint8Array(0)],
])('is refused %s', (_what, change) => {
  const encrypted = encryptMessage(KEY, 3, { head: HEAD, body: new Uint8Array(2 * MAX_PART_BYTES - 1000) });
  expect(decryptMessage(KEY, 3, encrypted)).not.toBeNull();
  expect(decryptMessage(KEY, 3, change(encrypted))).toBeNull();
  expect(decryptMessage(KEY, 4, encrypted)).toBeNull();
});
