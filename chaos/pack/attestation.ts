/**
 * What a pack says, in the words of the standards: an in-toto Statement with the predicate `test-result`, in a DSSE
 * envelope beside the archive. The packer signs it first. Others who have judged the pack again add their signatures.
 *
 * @see https://github.com/in-toto/attestation/blob/main/spec/predicates/test-result.md
 * @see https://github.com/secure-systems-lab/dsse/blob/master/protocol.md
 */
import { createPublicKey, sign, verify } from 'node:crypto';
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { dsse } from '@sigstore/core';
import { z } from 'zod';
import { fingerprintOf } from './key.ts';
import type { SigningKey } from './key.ts';
import { PackRefusedError } from './open.ts';
import type { Verified } from './verify.ts';
import { sha256OfFile } from './write.ts';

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

export function envelopeFileOf(pack: string): string {
  return `${pack}.dsse.json`;
}

/**
 * Adds a signature to the envelope of a verified pack, and begins the envelope if there is none.
 * Throws PackRefusedError.
 */
export async function attest(pack: string, verified: Verified, key: SigningKey): Promise<void> {
  const statement = await statementOf(pack, verified);
  const before = readEnvelope(pack, statement)?.envelope;
  const payload = before?.payload ?? Buffer.from(JSON.stringify(statement)).toString('base64');
  const keyid = key.publicKey.export({ type: 'spki', format: 'der' }).toString('base64');
  const sig = sign(null, signedBytesOf(payload), key.privateKey).toString('base64');
  const others = (before?.signatures ?? []).filter((signature) => signature.keyid !== keyid);
  if (others.length >= SIGNATURES_MAX)
    throw new PackRefusedError(`it has ${SIGNATURES_MAX} signatures already`);
  const envelope: Envelope = { payloadType: PAYLOAD_TYPE, payload, signatures: [...others, { keyid, sig }] };
  writeFileSync(envelopeFileOf(pack), `${JSON.stringify(envelope)}\n`);
}

/** @returns the fingerprints of all who signed the envelope; none without one. Throws PackRefusedError. */
export async function attestersOf(pack: string, verified: Verified): Promise<readonly string[]> {
  return readEnvelope(pack, await statementOf(pack, verified))?.signers ?? [];
}

/** The standard has no result for a run that proves nothing. It becomes WARNED, and `verdict` has our word. */
async function statementOf(pack: string, { manifest, runs }: Verified): Promise<object> {
  const results = runs.map((run) => run.results);
  const images = new Map(
    results.flatMap(({ environment }) => environment.images.map(({ id, name }) => [id, name])),
  );
  const namesOf = (wanted: string): readonly string[] =>
    results.flatMap(({ scenario, verdict }) => (resultOf(verdict) === wanted ? scenario : []));
  return {
    _type: 'https://in-toto.io/Statement/v1',
    subject: [
      { name: `${manifest.run}.evidence.tar.gz`, digest: { sha256: await sha256OfFile(pack) } },
      ...Array.from(images, ([id, name]) => ({ name, digest: { sha256: id.replace('sha256:', '') } })),
    ],
    predicateType: 'https://in-toto.io/attestation/test-result/v0.1',
    predicate: {
      result: resultOf(manifest.verdict),
      configuration: manifest.files
        .filter(({ path }) => path.endsWith('schedule.json'))
        .map(({ path, sha256 }) => ({ name: path, digest: { sha256 } })),
      passedTests: namesOf('PASSED'),
      warnedTests: namesOf('WARNED'),
      failedTests: namesOf('FAILED'),
      aethel: {
        verdict: manifest.verdict,
        worlds: [...new Set(results.map(({ world }) => world))],
        commit: manifest.commit,
        dirty: manifest.dirty,
        packedAt: manifest.packedAt,
        time: "the packer's clock",
      },
    },
  };
}

function resultOf(verdict: string): 'PASSED' | 'WARNED' | 'FAILED' {
  return verdict === 'pass' ? 'PASSED' : verdict === 'fail' ? 'FAILED' : 'WARNED';
}

/** Every signature must be valid, and the statement must be the one that follows from the pack. */
function readEnvelope(pack: string, statement: object) {
  const file = envelopeFileOf(pack);
  if (!existsSync(file)) return null;
  try {
    if (statSync(file).size > ENVELOPE_BYTES_MAX) throw new Error('it is too large');
    const parsed = Envelope.safeParse(JSON.parse(readFileSync(file, 'utf8')));
    if (!parsed.success) throw new Error('it is no DSSE envelope of an in-toto statement');
    const { payload, signatures } = parsed.data;
    const signers = signatures.map(({ keyid, sig }) => {
      const key = createPublicKey({ key: Buffer.from(keyid, 'base64'), type: 'spki', format: 'der' });
      if (
        key.asymmetricKeyType === 'ed25519' &&
        verify(null, signedBytesOf(payload), key, Buffer.from(sig, 'base64'))
      )
        return fingerprintOf(key);
      throw new Error(`the signature of ${fingerprintOf(key)} is wrong`);
    });
    if (!isDeepStrictEqual(JSON.parse(Buffer.from(payload, 'base64').toString()), statement))
      throw new Error('its statement is not that of this pack');
    return { envelope: parsed.data, signers: [...new Set(signers)] };
  } catch (error) {
    throw new PackRefusedError(`${file}: ${(error as Error).message}`);
  }
}

function signedBytesOf(payload: string): Buffer {
  return dsse.preAuthEncoding(PAYLOAD_TYPE, Buffer.from(payload, 'base64'));
}
