/** `node/test/vectors/member-v1.json`: certificates of membership. */
import { readFileSync } from 'node:fs';
import { testIdentity, testRecord } from '../../../test/support/records.ts';
import type { NodeId } from '../ids.ts';
import { ADMISSION_VALUE, toCertificateKey, hasValidAdmission, parseCertificateKey } from './certificate.ts';

interface CertificateVector {
  readonly admitter: NodeId;
  readonly member: NodeId;
  readonly key: string;
  readonly value: string;
  /** canonical encoding with signature, hex */
  readonly record: string;
}

const FILE = new URL('../../test/vectors/member-v1.json', import.meta.url);
const ada = testIdentity(1);
const bob = testIdentity(2);
const eve = testIdentity(3);
const key = toCertificateKey(ada.id, bob.id);

it('the vectors of certificates are kept to', () => {
  const record = testRecord({ author: ada, key, value: ADMISSION_VALUE });
  const made: readonly CertificateVector[] = [
    {
      admitter: ada.id,
      member: bob.id,
      key,
      value: ADMISSION_VALUE,
      record: Buffer.from(record.bytes).toString('hex'),
    },
  ];
  expect(made).toEqual(JSON.parse(readFileSync(FILE, 'utf8')));
});

describe('a certificate', () => {
  it('says in its key who admitted whom, and no other key does', () => {
    expect(parseCertificateKey(key)).toEqual({ admitter: ada.id, member: bob.id });
    const others = [
      'a',
      '',
      `${key}/x`,
      key.replace('member', 'other'),
      toCertificateKey(ada.id, 'x' as NodeId),
    ];
    for (const other of others) expect(parseCertificateKey(other)).toBeNull();
  });

  it.each([
    ['the admitter signed', ada, ADMISSION_VALUE, true],
    ['somebody else signed', eve, ADMISSION_VALUE, false],
    ['was withdrawn', ada, null, false],
    ['has another form', ada, '{"version":2}', false],
  ] as const)('that %s', (_what, author, value, expected) => {
    expect(hasValidAdmission([testRecord({ author, key, value })])).toBe(expected);
  });
});
