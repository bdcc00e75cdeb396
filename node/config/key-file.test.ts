import { CLUSTER_KEY, OTHER_CLUSTER_KEY } from '../../test/support/cluster-keys.ts';
import { computeKeyFingerprint, formatKeyFile, parseKeyFile } from './key-file.ts';

const ONE = Buffer.from(CLUSTER_KEY, 'hex');
const OTHER = Buffer.from(OTHER_CLUSTER_KEY, 'hex');

it('writes one key as every version reads it, and two keys in two lines', () => {
  expect(formatKeyFile({ own: ONE, accepted: null })).toBe(`${CLUSTER_KEY}\n`);
  expect(formatKeyFile({ own: ONE, accepted: OTHER })).toBe(
    `use ${CLUSTER_KEY}\naccept ${OTHER_CLUSTER_KEY}\n`,
  );
});

it('reads what it writes, also as people type it', () => {
  for (const text of [
    formatKeyFile({ own: ONE, accepted: OTHER }).trim(),
    `USE  ${CLUSTER_KEY}\r\nAccept ${OTHER_CLUSTER_KEY}`,
  ]) {
    const { own, accepted } = parseKeyFile(Buffer.from(text));
    expect([own, accepted].map(String)).toEqual([CLUSTER_KEY, OTHER_CLUSTER_KEY]);
  }
});

it.each([
  ['one key', CLUSTER_KEY],
  ['a phrase', 'use seven otters\naccept no rain'],
  ['a key too short', `use ${CLUSTER_KEY}\naccept ${'ab'.repeat(31)}`],
  ['three lines', `${formatKeyFile({ own: ONE, accepted: OTHER })}accept ${CLUSTER_KEY}`],
])('splits nothing else: %s', (_what, text) => {
  const { own, accepted } = parseKeyFile(Buffer.from(text));
  expect([String(own), accepted]).toEqual([text, null]);
});

it('names keys by eight hex digits that differ', () => {
  expect(computeKeyFingerprint(ONE)).toMatch(/^[0-9a-f]{4}-[0-9a-f]{4}$/);
  expect(computeKeyFingerprint(ONE)).not.toBe(computeKeyFingerprint(OTHER));
  expect(CLUSTER_KEY).not.toContain(
    computeKeyFingerprint(ONE).slice(0, 4) + computeKeyFingerprint(ONE).slice(5),
  );
});
