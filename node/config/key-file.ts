/**
 * What the file of AETHEL_CLUSTER_KEY_FILE holds: one key in any form, or two keys while the cluster changes its key
 * (ADR 40).
 *
 *   use     64 hex digits    the key for everything that this node sends
 *   accept  64 hex digits    the key that other members may use as well
 *
 * With both keys in one file, a single rename swaps them atomically.
 */
import { hash } from 'node:crypto';
import type { ClusterKeys } from '../ports.ts';

const TWO_KEYS = /^use +([0-9a-f]{64})\s+accept +([0-9a-f]{64})$/i;

/** @param bytes the file's secret, without the white space around it. @returns secrets as a variable would hold them */
export function keysIn(bytes: Uint8Array): ClusterKeys {
  const [, own, accepted] = TWO_KEYS.exec(Buffer.from(bytes).toString('latin1')) ?? [];
  if (own === undefined || accepted === undefined) return { own: bytes, accepted: null };
  return { own: Buffer.from(own), accepted: Buffer.from(accepted) };
}

/** A warning, because such a file is a valid secret. A running node does not change to it. */
export const LOOKS_CUT_OFF = 'looks cut off: it has fewer than 64 hex digits, and no line break after them';

const LIKE_TWO_KEYS = [
  /\b(use|accept)\W*[0-9a-f]{12}/i,
  /^\s*(use|accept)[ \t]+\S{16,}\s*$/im,
  /\b[0-9a-f]{64}\b.*\b[0-9a-f]{64}\b/is,
];

/** Whether a secret looks like the two lines, or a part of them. As one key it would be hashed into a third key. */
export function isLikeTwoKeys(bytes: Uint8Array): boolean {
  const text = Buffer.from(bytes).toString('latin1');
  return LIKE_TWO_KEYS.some((pattern) => pattern.test(text));
}

/** @param keys 32 bytes each */
export function keyFileText({ own, accepted }: ClusterKeys): string {
  const [first, second] = [own, accepted ?? own].map((key) => Buffer.from(key).toString('hex'));
  return accepted === null ? `${first}\n` : `use ${first}\naccept ${second}\n`;
}

/** Identifies a key without revealing it, so that people can compare keys. @param key 32 bytes */
export function fingerprintOf(key: Uint8Array): string {
  const digest = hash('sha256', Buffer.concat([Buffer.from('aethel/key-fingerprint/v1\n'), key]));
  return `${digest.slice(0, 4)}-${digest.slice(4, 8)}`;
}
