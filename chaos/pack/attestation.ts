/**
 * The DSSE envelope beside an archive, which holds its in-toto statement. The packer signs it first. Others who have
 * judged the pack again add their signatures.
 *
 * @see https://github.com/secure-systems-lab/dsse/blob/master/protocol.md
 */
import { createPublicKey, sign, verify } from 'node:crypto';
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dsse } from '@sigstore/core';
import { z } from 'zod';
import { fingerprintOf } from './key.ts';
import type { SigningKey } from './key.ts';
import { PackRefusedError } from './open.ts';
import { statementOf } from './statement.ts';
import type { Contents } from './statement.ts';

const PAYLOAD_TYPE = 'application/vnd.in-toto+json';
const ENVELOPE_BYTES_MAX = 4 * 1_048_576;
const SIGNATURES_MAX = 32;

const Envelope = z.object({
  payloadType: z.literal(PAYLOAD_TYPE),
  payload: z.base64(),
  /** `keyid` is the public key itself, as SubjectPublicKeyInfo, so that a fingerprint is enough to verify */
  signatures: z
    .array(z.object({ keyid: z.base64().max(200), sig: z.base64().max(200) }))
    .min(1)
    .max(SIGNATURES_MAX),
});
type Envelope = z.infer<typeof Envelope>;

/** The first subject of a statement is the archive. */
const AboutArchive = z.object({
  subject: z.tuple([z.object({ digest: z.object({ sha256: z.string() }) })], z.unknown()),
});

/** An envelope whose signatures are all valid, and whose statement names the archive. */
export interface Attestation {
  readonly envelope: Envelope;
  readonly statement: unknown;
  /** key fingerprints, without duplicates */
  readonly signers: readonly string[];
}

export function envelopeFileOf(pack: string): string {
  return `${pack}.dsse.json`;
}

/**
 * Writes the envelope with the signature of this key. Throws PackRefusedError.
 *
 * @param before the verified envelope, whose signatures stay; null: a new one
 */
export function attest(pack: string, contents: Contents, before: Attestation | null, key: SigningKey): void {
  const payload =
    before?.envelope.payload ?? Buffer.from(JSON.stringify(statementOf(contents))).toString('base64');
  const keyid = key.publicKey.export({ type: 'spki', format: 'der' }).toString('base64');
  const sig = sign(null, signedBytesOf(payload), key.privateKey).toString('base64');
  const others = (before?.envelope.signatures ?? []).filter((signature) => signature.keyid !== keyid);
  if (others.length >= SIGNATURES_MAX)
    throw new PackRefusedError(`it has ${SIGNATURES_MAX} signatures already`);
  const envelope: Envelope = { payloadType: PAYLOAD_TYPE, payload, signatures: [...others, { keyid, sig }] };
  writeFileSync(envelopeFileOf(pack), `${JSON.stringify(envelope)}\n`);
}

/** @param sha256 of the archive. @returns null if it has no envelope file. Throws PackRefusedError. */
export function readAttestation(pack: string, sha256: string): Attestation | null {
  const file = envelopeFileOf(pack);
  if (!existsSync(file)) return null;
  try {
    if (statSync(file).size > ENVELOPE_BYTES_MAX) throw new Error('it is too large');
    const envelope = Envelope.safeParse(JSON.parse(readFileSync(file, 'utf8'))).data;
    if (envelope === undefined) throw new Error('it is not an in-toto DSSE envelope');
    const signers = signersOf(envelope);
    const statement: unknown = JSON.parse(Buffer.from(envelope.payload, 'base64').toString());
    if (AboutArchive.safeParse(statement).data?.subject[0].digest.sha256 !== sha256)
      throw new Error('its statement is about another archive');
    return { envelope, statement, signers: [...new Set(signers)] };
  } catch (error) {
    throw new PackRefusedError(`${file}: ${(error as Error).message}`);
  }
}

function signersOf({ payload, signatures }: Envelope): readonly string[] {
  const signed = signedBytesOf(payload);
  return signatures.map(({ keyid, sig }) => {
    const key = createPublicKey({ key: Buffer.from(keyid, 'base64'), type: 'spki', format: 'der' });
    if (key.asymmetricKeyType === 'ed25519' && verify(null, signed, key, Buffer.from(sig, 'base64')))
      return fingerprintOf(key);
    throw new Error(`the signature of ${fingerprintOf(key)} is wrong`);
  });
}

function signedBytesOf(payload: string): Buffer {
  return dsse.preAuthEncoding(PAYLOAD_TYPE, Buffer.from(payload, 'base64'));
}
