import { hash, X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { ContentInfo, SignedData } from '@peculiar/asn1-cms';
import { AsnConvert } from '@peculiar/asn1-schema';
import { id_ct_tstInfo, TimeStampResp, TSTInfo } from '@peculiar/asn1-tsp';
import { checkStamp, requestStamp, TimeStampError } from './time-stamp.ts';
import { hasOpenssl } from '../../test/support/throw-away-ca.ts';
import { startTimeStampAuthority } from '../../test/support/time-stamp-authority.ts';
import type { TimeStampAuthority } from '../../test/support/time-stamp-authority.ts';

const SHA256 = hash('sha256', 'an archive');
const NEVER = new AbortController().signal;

(hasOpenssl() ? describe : describe.skip)('a time stamp of openssl', () => {
  let tsa: TimeStampAuthority;
  let other: TimeStampAuthority;
  let answer: Buffer;

  beforeAll(async () => {
    [tsa, other] = [await startTimeStampAuthority(), await startTimeStampAuthority('rsa', 'sha512')];
    ({ answer } = await requestStamp(tsa.url, SHA256, certificate('ca'), NEVER));
  }, 120_000);
  afterAll(() => [tsa, other].forEach((one) => one.close()));

  it('is valid by the certificate that signed it and by its issuer, at the time that openssl reads', () => {
    writeFileSync(path.join(tsa.directory, 'stamp'), answer);
    expect(String(tsa.openssl(`ts -verify -digest ${SHA256} -in stamp -CAfile ca.pem`))).toContain('OK');
    const [, time = ''] = /Time stamp: (.*)/.exec(String(tsa.openssl('ts -reply -in stamp -text'))) ?? [];
    for (const name of ['tsa', 'ca'])
      expect(checkStamp(answer, SHA256, certificate(name))).toEqual({
        time: new Date(time),
        by: 'CN=test-tsa',
      });
  });

  it('may be signed with RSA and SHA-512', async () => {
    const { stamp } = await requestStamp(other.url, SHA256, certificate('ca', other), NEVER);
    expect(stamp.by).toBe('CN=test-tsa');
  });

  it('is refused for another archive, and by another authority of the same name', () => {
    expect(() => checkStamp(answer, hash('sha256', 'another'), certificate('ca'))).toThrow('another archive');
    for (const name of ['tsa', 'ca'])
      expect(() => checkStamp(answer, SHA256, certificate(name, other))).toThrow('not signed by the given');
  });

  it('is refused with an earlier year, with a changed signature, and cut short', () => {
    const authority = certificate('tsa');
    const year = checkStamp(answer, SHA256, authority).time.getUTCFullYear();
    // 18 0f begins the stamp's own time. The certificate's times have another tag.
    const earlier = Buffer.from(answer);
    earlier.write(String(year - 1), answer.indexOf(`\u0018\u000f${year}`) + 2);
    for (const forged of [earlier, answer.with(-1, (answer.at(-1) ?? 0) ^ 1)])
      expect(() => checkStamp(forged, SHA256, authority)).toThrow('not signed by the given');
    for (const length of [0, 7, 200, answer.length - 1])
      expect(() => checkStamp(answer.subarray(0, length), SHA256, authority)).toThrow(TimeStampError);
  });

  it('is refused from a certificate that is not for stamps, or that was not valid then', () => {
    const authority = certificate('ca');
    expect(checkStamp(signedAnew('tsa'), SHA256, authority).by).toBe('CN=test-tsa');
    expect(() => checkStamp(signedAnew('ca'), SHA256, authority)).toThrow('not meant for time stamps');
    for (const year of ['2001', '2101'])
      expect(() => checkStamp(signedAnew('tsa', new Date(year)), SHA256, authority)).toThrow('not valid at');
  });

  it('is refused from a certificate that only names the authority as its issuer', () => {
    const newKey = '-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes';
    tsa.openssl(`req -x509 ${newKey} -keyout fake.key -out fake.pem -subj /CN=test-ca`);
    tsa.openssl(`req ${newKey} -keyout liar.key -out liar.csr -subj /CN=test-tsa`);
    writeFileSync(
      path.join(tsa.directory, 'lie'),
      'extendedKeyUsage=timeStamping\nauthorityKeyIdentifier=none\n',
    );
    tsa.openssl('x509 -req -in liar.csr -CA fake.pem -CAkey fake.key -extfile lie -out liar.pem');
    expect(certificate('liar').checkIssued(certificate('ca'))).toBe(true);
    expect(() => checkStamp(signedAnew('liar'), SHA256, certificate('ca'))).toThrow(
      'not signed by the given',
    );
  });

  it.each([
    ['again', 'it answers another query'],
    ['endless', 'too large'],
  ])('is not taken from an authority that answers %s', async (route, refusal) => {
    await expect(requestStamp(tsa.url + route, SHA256, certificate('ca'), NEVER)).rejects.toThrow(refusal);
  });

  function certificate(name: string, { directory } = tsa): X509Certificate {
    return new X509Certificate(readFileSync(path.join(directory, `${name}.pem`)));
  }

  /** `openssl ts` signs only what is right, so `openssl cms` signs these. */
  function signedAnew(signer: string, time?: Date): Uint8Array {
    const response = AsnConvert.parse(answer, TimeStampResp);
    const { encapContentInfo } = AsnConvert.parse(response.timeStampToken?.content ?? answer, SignedData);
    const info = AsnConvert.parse(encapContentInfo.eContent?.single?.buffer ?? answer, TSTInfo);
    info.genTime = time ?? info.genTime;
    writeFileSync(path.join(tsa.directory, 'info'), Buffer.from(AsnConvert.serialize(info)));
    const form = `-binary -nodetach -outform DER -econtent_type ${id_ct_tstInfo}`;
    const token = tsa.openssl(`cms -sign ${form} -in info -signer ${signer}.pem -inkey ${signer}.key`);
    response.timeStampToken = AsnConvert.parse(token, ContentInfo);
    return new Uint8Array(AsnConvert.serialize(response));
  }
});
