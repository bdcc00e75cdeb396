/**
 * Signed notes of C2SP: text that people can read and any implementation can check. One signer, Ed25519.
 *
 *     text, whose lines all end in a newline
 *     (an empty line)
 *     — <name> <base64: u32 key hash, 64 signature of the text>
 *
 * @see https://c2sp.org/signed-note
 */
import { hash } from 'node:crypto';
import { CodecError } from '../../codec.ts';
import { publicKeyOf, type NodeId } from '../../ids.ts';
import { SIGNATURE_BYTES, verifySignature, type Signer } from '../signature.ts';
import { base64Of } from './strict-json.ts';

const ED25519 = 1;
const KEY_HASH_BYTES = 4;
const MARK = '\n\n— ';

/** @param text ends in a newline; @param name of the key: no spaces, no plus */
export function signNote(text: string, name: string, signer: Signer): string {
  const signature = Buffer.concat([keyHash(name, signer.id), signer.sign(Buffer.from(text, 'utf8'))]);
  return `${text}\n— ${name} ${signature.toString('base64')}\n`;
}

/**
 * @param note with exactly one signature
 * @returns its text
 * @throws CodecError when this key did not sign it under this name
 */
export function openNote(note: string, name: string, signer: NodeId): string {
  const at = note.lastIndexOf(MARK);
  const [signedBy, base64, ...rest] = note.slice(at + MARK.length).split(' ');
  if (at < 0 || base64 === undefined || !base64.endsWith('\n') || rest.length > 0)
    throw new CodecError('note without a signature');
  const text = note.slice(0, at + 1);
  const signed = base64Of(base64.slice(0, -1), 'the signature', KEY_HASH_BYTES + SIGNATURE_BYTES);
  const isOurs = signedBy === name && keyHash(name, signer).equals(signed.subarray(0, KEY_HASH_BYTES));
  const signature = signed.subarray(KEY_HASH_BYTES);
  if (!isOurs || !verifySignature(signature, Buffer.from(text, 'utf8'), publicKeyOf(signer)))
    throw new CodecError(`the note is not signed by ${signer}`);
  return text;
}

/** The verifier key that signed-note tools and witnesses need. */
export function verifierKey(name: string, signer: NodeId): string {
  const key = Buffer.from([ED25519, ...publicKeyOf(signer)]).toString('base64');
  return `${name}+${keyHash(name, signer).toString('hex')}+${key}`;
}

function keyHash(name: string, signer: NodeId): Buffer {
  const input = Buffer.concat([Buffer.from(`${name}\n`, 'utf8'), Buffer.of(ED25519), publicKeyOf(signer)]);
  return Buffer.from(hash('sha256', input, 'hex'), 'hex').subarray(0, KEY_HASH_BYTES);
}
