import { randomBytes } from 'node:crypto';
import * as fc from 'fast-check';
import { CLUSTER_KEY, OTHER_CLUSTER_KEY } from '../../test/support/cluster-keys.ts';
import { isGuessable } from './secret-strength.ts';

it.each([
  ['one character', 'a'.repeat(16)],
  ['zeros as hex', '0'.repeat(64)],
  ['one byte as hex', '7f'.repeat(32)],
  ['a short part again and again', 'abcabcabcabcabcabc'],
  ['two characters, one after the other', 'aaaaaaaabbbbbbbb'],
  ['a sequence', '0123456789abcdef'],
  ['two sequences, interleaved', 'a1b2c3d4e5f6g7h8'],
  ['a sequence of bytes as hex', Buffer.from(Array.from({ length: 32 }, (_, i) => i)).toString('hex')],
  ['a multiplication table as hex', '00112233445566778899aabbccddeeff'.repeat(2)],
  ['the default of a guide', 'changemechangeme'],
  ['a frequent password with digits', 'Password12345678'],
  ['rows of a keyboard', 'qwertyuiopasdfgh'],
  ['well-known words', 'my-secret-cluster-key-2026'],
  ['a famous example', 'correct horse battery staple'],
  ['a magic number as hex', 'deadbeef'.repeat(8)],
])('refuses %s', (_what, secret) => {
  expect(isGuessable(Buffer.from(secret))).toBe(true);
});

it('refuses whatever repeats a part of up to six characters', async () => {
  await fc.assert(
    fc.property(
      fc.uint8Array({ minLength: 1, maxLength: 6 }),
      fc.integer({ min: 16, max: 64 }),
      (part, length) => {
        expect(isGuessable(Uint8Array.from({ length }, (_, i) => part[i % part.length] ?? 0))).toBe(true);
      },
    ),
  );
});

it('takes random secrets in every usual form, and phrases that nobody knows', () => {
  for (const secret of [CLUSTER_KEY, OTHER_CLUSTER_KEY, 'seven otters paint the lighthouse'])
    expect(isGuessable(Buffer.from(secret))).toBe(false);
  for (let i = 0; i < 100; i += 1) {
    const bytes = randomBytes(16);
    const forms = [bytes, ...(['hex', 'base64', 'base64url'] as const).map((form) => bytes.toString(form))];
    for (const form of forms) expect([form, isGuessable(Buffer.from(form))]).toEqual([form, false]);
  }
});
