/**
 * Signs and verifies "signed notes", a format from the C2SP specifications that people can read and that any
 * implementation can verify. state-note.ts uses the format. This file supports one Ed25519 signature per note.
 *
 *     <text in which every line ends with a newline>
 *     <an empty line>
 *     — <key name> <base64 of the 4-byte key hash and the 64-byte signature of the text>
 *
 * @see https://c2sp.org/signed-note
 */
import { hash } from 'node:crypto';
import { CodecError } from '../../codec.ts';
import { toPublicKey, type NodeId } from '../../ids.ts';
import { SIGNATURE_BYTES, verifySignature, type Signer } from '../signature.ts';
import { parseCanonicalBase64 } from './strict-json.ts';

/** The byte that identifies Ed25519 in the specification. */
const ED25519_ALGORITHM_ID = 1;
const KEY_HASH_BYTES = 4;
/** The last newline of the text, the empty line, and the start of the signature line. */
const SIGNATURE_SEPARATOR = '\n\n— ';

/**
 * Returns the text followed by its signature line.
 *
 * @param text The text to sign, which must end with a newline.
 * @param keyName The name of the signer's key, which must not contain spaces or plus signs.
 */
export function signNote(text: string, keyName: string, signer: Signer): string {
  const keyHash = computeKeyHash(keyName, signer.id);
  const signature = signer.sign(Buffer.from(text, 'utf8'));
  const encodedSignature = Buffer.concat([keyHash, signature]).toString('base64');
  return `${text}\n— ${keyName} ${encodedSignature}\n`;
}

/**
 * Verifies a note that has exactly one signature.
 *
 * @returns The text of the note, without the signature.
 * @throws CodecError if `signer` did not sign the note under this key name.
 */
export function verifyNote(note: string, keyName: string, signer: NodeId): string {
  const separatorIndex = note.lastIndexOf(SIGNATURE_SEPARATOR);
  const signatureLine = note.slice(separatorIndex + SIGNATURE_SEPARATOR.length);
  const [claimedKeyName, signatureField, ...extraFields] = signatureLine.split(' ');
  const hasTwoFields = signatureField !== undefined && extraFields.length === 0;
  if (separatorIndex < 0 || !hasTwoFields || !signatureField.endsWith('\n'))
    throw new CodecError('note without a signature');

  // The first newline of the separator is part of the signed text.
  const text = note.slice(0, separatorIndex + 1);
  const encodedSignature = signatureField.slice(0, -1);
  const keyHashAndSignature = parseCanonicalBase64(
    encodedSignature,
    'the signature',
    KEY_HASH_BYTES + SIGNATURE_BYTES,
  );
  const claimedKeyHash = keyHashAndSignature.subarray(0, KEY_HASH_BYTES);
  const signature = keyHashAndSignature.subarray(KEY_HASH_BYTES);

  const isExpectedKey = claimedKeyName === keyName && computeKeyHash(keyName, signer).equals(claimedKeyHash);
  if (!isExpectedKey || !verifySignature(signature, Buffer.from(text, 'utf8'), toPublicKey(signer)))
    throw new CodecError(`the note is not signed by ${signer}`);
  return text;
}

/** Returns the signer's public key in the text form that other tools for signed notes expect. */
export function formatVerifierKey(keyName: string, signer: NodeId): string {
  const encodedKey = Buffer.from([ED25519_ALGORITHM_ID, ...toPublicKey(signer)]).toString('base64');
  const keyHash = computeKeyHash(keyName, signer).toString('hex');
  return `${keyName}+${keyHash}+${encodedKey}`;
}

/** Computes the short hash by which a signature line identifies its key. */
function computeKeyHash(keyName: string, signer: NodeId): Buffer {
  const nameLine = Buffer.from(`${keyName}\n`, 'utf8');
  const input = Buffer.concat([nameLine, Buffer.of(ED25519_ALGORITHM_ID), toPublicKey(signer)]);
  const digest = Buffer.from(hash('sha256', input, 'hex'), 'hex');
  return digest.subarray(0, KEY_HASH_BYTES);
}
