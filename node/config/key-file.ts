/**
 * Parses and formats the file that AETHEL_CLUSTER_KEY_FILE names. The file normally holds the cluster key, the secret
 * that all nodes share, as arbitrary text or bytes. While that key is being rotated (ADR 40), the file has two lines:
 *
 *   use <64 hex digits>      The key for everything that this node sends.
 *   accept <64 hex digits>   A second key that other members may use.
 *
 * Both keys are in the same file, so that a single rename swaps them atomically.
 */
import { hash } from 'node:crypto';
import type { ClusterKeys } from '../ports.ts';

const TWO_KEYS_PATTERN = /^use +([0-9a-f]{64})\s+accept +([0-9a-f]{64})$/i;

/** Each pattern matches a damaged or partial copy of the format with two keys. */
const PARTIAL_TWO_KEYS_PATTERNS = [
  // A keyword that is followed by hex digits.
  /\b(use|accept)\W*[0-9a-f]{12}/i,
  // A line with a keyword and a key in any form.
  /^\s*(use|accept)[ \t]+\S{16,}\s*$/im,
  // Two complete keys, with or without keywords.
  /\b[0-9a-f]{64}\b.*\b[0-9a-f]{64}\b/is,
];

/**
 * The warning about a key file that seems to be truncated. It is not an error, because the shorter text is still a
 * valid secret.
 */
export const TRUNCATED_KEY_WARNING =
  'looks cut off: it has fewer than 64 hex digits, and no line break ' +
  'after them; check that the whole key was copied';

/**
 * Splits the content of a key file into its one or two secrets.
 *
 * @param bytes The content of the file, without surrounding white space.
 * @returns The secrets as they are written in the file. Hex digits are not decoded yet.
 */
export function parseKeyFile(bytes: Uint8Array): ClusterKeys {
  const text = Buffer.from(bytes).toString('latin1');
  const [, keyInUse, acceptedKey] = TWO_KEYS_PATTERN.exec(text) ?? [];
  if (keyInUse === undefined || acceptedKey === undefined) return { own: bytes, accepted: null };
  return { own: Buffer.from(keyInUse), accepted: Buffer.from(acceptedKey) };
}

/**
 * Returns whether a secret looks like the format with two keys, or a part of it. Such text must not be used as a single
 * secret, because hashing it would give a third key that no other node has.
 */
export function hasTwoKeySyntax(bytes: Uint8Array): boolean {
  const text = Buffer.from(bytes).toString('latin1');
  return PARTIAL_TWO_KEYS_PATTERNS.some((pattern) => pattern.test(text));
}

/** Returns the content of a key file for one or two keys of 32 bytes. */
export function formatKeyFile(keys: ClusterKeys): string {
  const keyInUse = Buffer.from(keys.own).toString('hex');
  if (keys.accepted === null) return `${keyInUse}\n`;

  const acceptedKey = Buffer.from(keys.accepted).toString('hex');
  return `use ${keyInUse}\naccept ${acceptedKey}\n`;
}

/**
 * Returns a short hash of a 32-byte key, such as `1f3a-9c2e`, with which people can compare keys without seeing them.
 */
export function computeKeyFingerprint(key: Uint8Array): string {
  const digest = hash('sha256', Buffer.concat([Buffer.from('aethel/key-fingerprint/v1\n'), key]));
  return `${digest.slice(0, 4)}-${digest.slice(4, 8)}`;
}
