/**
 * An RFC 3161 time stamp: an authority signs the hash of the archive and its own time. So the pack and its seal existed
 * by then. The stamp is the authority's answer as it came, and `openssl ts -verify` reads it too.
 *
 * The reader names the certificate that signs stamps, or the one that issued it. Longer chains and revocation are not
 * checked (ADR 61).
 *
 * @see https://www.rfc-editor.org/rfc/rfc3161
 * @see https://www.rfc-editor.org/rfc/rfc5652#section-5.4
 */
import { hash, randomBytes, verify, X509Certificate } from 'node:crypto';
import { Attribute, SignedData } from '@peculiar/asn1-cms';
import type { SignerInfo } from '@peculiar/asn1-cms';
import { AsnArray, AsnConvert, AsnType, AsnTypeTypes, OctetString } from '@peculiar/asn1-schema';
import { id_ct_tstInfo, MessageImprint, TimeStampReq, TimeStampResp, TSTInfo } from '@peculiar/asn1-tsp';
import { AlgorithmIdentifier, id_kp_timeStamping } from '@peculiar/asn1-x509';

/** The message says why there is no valid time stamp. */
export class TimeStampError extends Error {
  readonly code = 'time_stamp';
}

export interface TimeStamp {
  readonly time: Date;
  /** the subject of the certificate that signed */
  readonly by: string;
}

/** A stamp with three certificates takes about 6 KB. */
export const STAMP_BYTES_MAX = 65_536;
const ANSWER_TIMEOUT_MS = 30_000;

const SHA256 = '2.16.840.1.101.3.4.2.1';
const DIGESTS = new Map([
  [SHA256, 'sha256'],
  ['2.16.840.1.101.3.4.2.2', 'sha384'],
  ['2.16.840.1.101.3.4.2.3', 'sha512'],
]);
const CONTENT_TYPE = '1.2.840.113549.1.9.3';
const MESSAGE_DIGEST = '1.2.840.113549.1.9.4';
/** `id_ct_tstInfo` in DER */
const TST_INFO = Buffer.from('060b2a864886f70d0109100104', 'hex');

/** A stamp stores its signed attributes with an implicit tag, but they are signed as a SET. */
class AttributeSet extends AsnArray<Attribute> {}
AsnType({ type: AsnTypeTypes.Set, itemType: Attribute })(AttributeSet);

export function stampFileOf(pack: string): string {
  return `${pack}.tsr`;
}

/** @returns the answer of the authority, checked. Throws TimeStampError. */
export async function requestStamp(
  url: string,
  sha256: string,
  authority: X509Certificate,
  signal: AbortSignal,
): Promise<{ readonly answer: Buffer; readonly stamp: TimeStamp }> {
  // The first byte keeps the integer positive and its encoding unique.
  const nonce = Uint8Array.of(1, ...randomBytes(15)).buffer;
  const messageImprint = new MessageImprint({
    hashAlgorithm: new AlgorithmIdentifier({ algorithm: SHA256, parameters: null }),
    hashedMessage: new OctetString(Buffer.from(sha256, 'hex')),
  });
  const query = AsnConvert.serialize(new TimeStampReq({ messageImprint, nonce, certReq: true }));
  const answer = await ask(url, query, signal).catch((error: Error) => {
    const { code } = (error.cause ?? {}) as { readonly code?: string };
    // The URL stays out of the message, because it may hold a password.
    throw error instanceof TimeStampError
      ? error
      : new TimeStampError(`the authority does not answer (${code ?? error.name})`);
  });
  return { answer, stamp: checkStamp(answer, sha256, authority, nonce) };
}

async function ask(url: string, body: ArrayBuffer, signal: AbortSignal): Promise<Buffer> {
  const response = await fetch(url, {
    method: 'POST',
    headers: { 'content-type': 'application/timestamp-query' },
    body,
    signal: AbortSignal.any([signal, AbortSignal.timeout(ANSWER_TIMEOUT_MS)]),
  });
  let answer = Buffer.alloc(0);
  for await (const chunk of response.body ?? []) {
    answer = Buffer.concat([answer, chunk]);
    if (answer.length > STAMP_BYTES_MAX) throw new TimeStampError('the answer of the authority is too large');
  }
  if (!response.ok) throw new TimeStampError(`the authority answers ${response.status}`);
  return answer;
}

/** @param nonce the nonce of our query, if we have just requested the stamp. Throws TimeStampError. */
export function checkStamp(
  answer: Uint8Array,
  sha256: string,
  authority: X509Certificate,
  nonce?: ArrayBuffer,
): TimeStamp {
  try {
    const { status, timeStampToken } = AsnConvert.parse(answer, TimeStampResp);
    if (timeStampToken === undefined)
      throw new TimeStampError(`the authority refused to stamp, with status ${status.status}`);
    const { encapContentInfo, certificates, signerInfos } = AsnConvert.parse(
      timeStampToken.content,
      SignedData,
    );
    const [signerInfo] = signerInfos;
    const content = encapContentInfo.eContent?.single?.buffer;
    if (encapContentInfo.eContentType !== id_ct_tstInfo || content === undefined || signerInfo === undefined)
      throw new TimeStampError('it is not a time stamp');
    const issued = Array.from(certificates ?? [])
      .flatMap(({ certificate }) => certificate ?? [])
      .map((certificate) => new X509Certificate(Buffer.from(AsnConvert.serialize(certificate))))
      .filter((one) => authority.ca && one.checkIssued(authority) && one.verify(authority.publicKey));
    const signer = [authority, ...issued].find((one) => isSignedBy(one, signerInfo, Buffer.from(content)));
    if (signer === undefined) throw new TimeStampError('it is not signed by the given authority');
    const info = AsnConvert.parse(content, TSTInfo);
    const { hashAlgorithm, hashedMessage } = info.messageImprint;
    if (hashAlgorithm.algorithm !== SHA256 || hexOf(hashedMessage.buffer) !== sha256)
      throw new TimeStampError('it stamps another archive');
    if (nonce !== undefined && hexOf(info.nonce ?? new ArrayBuffer(0)) !== hexOf(nonce))
      throw new TimeStampError('it answers another query');
    // Node names the extended key usage `keyUsage`, and leaves it undefined where there is none.
    if (!(signer.keyUsage ?? []).includes(id_kp_timeStamping))
      throw new TimeStampError('its certificate is not meant for time stamps');
    const time = info.genTime;
    if (![signer, authority].every((one) => one.validFromDate <= time && time <= one.validToDate))
      throw new TimeStampError('its certificate was not valid at its time');
    return { time, by: signer.subject.replaceAll('\n', ', ') };
  } catch (error) {
    // Bytes from outside may make the library throw anything.
    throw error instanceof TimeStampError
      ? error
      : new TimeStampError('it is not a time stamp', { cause: error });
  }
}

/** The signature covers the signed attributes, and these name the type and the hash of the content. */
function isSignedBy({ publicKey }: X509Certificate, signerInfo: SignerInfo, content: Buffer): boolean {
  const { digestAlgorithm, signedAttrs = [], signature } = signerInfo;
  const digest = DIGESTS.get(digestAlgorithm.algorithm);
  if (digest === undefined) throw new TimeStampError('it is not signed with SHA-256, SHA-384 or SHA-512');
  const valueOf = (type: string): Buffer =>
    Buffer.from(signedAttrs.find(({ attrType }) => attrType === type)?.attrValues[0] ?? new ArrayBuffer(0));
  const signed = Buffer.from(AsnConvert.serialize(new AttributeSet(signedAttrs)));
  return (
    ['rsa', 'ec'].includes(publicKey.asymmetricKeyType ?? '') &&
    valueOf(CONTENT_TYPE).equals(TST_INFO) &&
    hexOf(AsnConvert.parse(valueOf(MESSAGE_DIGEST), OctetString).buffer) === hash(digest, content) &&
    verify(digest, signed, publicKey, Buffer.from(signature.buffer))
  );
}

function hexOf(bytes: ArrayBuffer): string {
  return Buffer.from(bytes).toString('hex');
}
