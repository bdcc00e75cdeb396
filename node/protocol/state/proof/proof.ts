/**
 * Creates and verifies Merkle proofs, which proof-document.ts includes in its documents. A proof shows which record ids
 * a node stores under a key, or that it stores none. The verifier needs only the proof and the root hash.
 *
 * A key's position in the Merkle trie is its path, a hash of 64 hex digits. Each inner node of the trie has 16
 * children, one for each digit, and each leaf is a bucket of entries. A proof contains the whole bucket in which the
 * path ends, and the digests of the 15 other children of every inner node above that bucket. The same proof shows
 * presence and absence, because a path that is not in its bucket cannot be anywhere else.
 *
 * The verifier hashes the bucket, then hashes one inner node per level, and must arrive at the root. It accepts only
 * what a correct trie can contain (see ../merkle.ts): sorted paths with the right prefix, and sorted ids.
 */
import { CodecError } from '../../codec.ts';
import type { Digest, RecordId } from '../../ids.ts';
import {
  MAX_BUCKET_ENTRIES,
  hashInnerNode,
  hashLeaf,
  TRIE_FAN_OUT,
  type TrieEntry,
  type TrieView,
} from '../merkle.ts';
import { parseStrictObject, parseHex32, parseBoundedList } from './strict-json.ts';

const PROOF_VERSION = 1;
const PATH_DIGITS = 64;
const MAX_IDS_PER_ENTRY = 0xffff;
const PATH_PATTERN = /^[0-9a-f]{64}$/;
/** An error message quotes at most this many characters of an invalid path. */
const MAX_QUOTED_PATH_LENGTH = 80;

/** A Merkle proof for one path. Its JSON form has the same fields. */
export interface MerkleProof {
  readonly version: typeof PROOF_VERSION;
  /** For each level from the root down, the digests of the 15 children that are not on the path, in digit order. */
  readonly siblings: readonly (readonly Digest[])[];
  /** All entries of the bucket in which the path ends, sorted by path. */
  readonly entries: readonly TrieEntry[];
}

/**
 * The result of `verifyMerkleProof`. `ids` contains the sorted ids of the records under the path, and is empty if the
 * path is not in the trie.
 */
export type ProofVerificationResult =
  | { readonly ok: true; readonly ids: readonly RecordId[] }
  | { readonly ok: false; readonly reason: string };

/** The methods of a Merkle trie that are needed to create a proof. */
export type ProvableTrie = Pick<TrieView, 'getRoot' | 'getChildDigests' | 'getLeafEntries'>;

/**
 * Creates the proof for one path.
 *
 * @param path The 64 hex digits that `pathOf` computes from a key.
 */
export function createMerkleProof(trie: ProvableTrie, path: string): MerkleProof {
  if (!PATH_PATTERN.test(path))
    throw new RangeError(`invalid path: ${path.slice(0, MAX_QUOTED_PATH_LENGTH)}`);

  const siblings: (readonly Digest[])[] = [];
  for (let depth = 0; depth <= PATH_DIGITS; depth++) {
    const prefix = path.slice(0, depth);
    const bucketEntries = trie.getLeafEntries(prefix);
    if (bucketEntries !== null) return { version: PROOF_VERSION, siblings, entries: bucketEntries };

    const childDigests = trie.getChildDigests(prefix) ?? [];
    const otherChildDigests = childDigests.toSpliced(getChildIndex(path, depth), 1);
    siblings.push(otherChildDigests);
  }
  // Unreachable in a correct trie: a full path matches at most one entry, so the loop must have found a bucket.
  throw new Error('a trie has more than one entry of one path');
}

/**
 * Checks that a proof leads from the path to the root.
 *
 * @param proof The proof may come from an untrusted source, because this function also checks its shape.
 */
export function verifyMerkleProof(proof: MerkleProof, root: string, path: string): ProofVerificationResult {
  if (!PATH_PATTERN.test(path)) return { ok: false, reason: 'the path is not 64 hex digits' };

  try {
    const { siblings, entries } = parseMerkleProof(proof);
    const bucketPrefix = path.slice(0, siblings.length);
    if (!entries.every((entry) => entry.path.startsWith(bucketPrefix))) {
      return { ok: false, reason: 'the bucket of the proof is not the one where the path of this key ends' };
    }

    let digest = hashLeaf(entries);
    const levelsFromBottom = [...siblings.entries()].reverse();
    for (const [depth, otherChildDigests] of levelsFromBottom) {
      // Inserting the digest from the level below among its 15 siblings gives all 16 children.
      const childDigests = otherChildDigests.toSpliced(getChildIndex(path, depth), 0, digest);
      digest = hashInnerNode(childDigests);
    }
    if (digest !== root) return { ok: false, reason: 'the proof does not lead to this root' };

    const matchingEntry = entries.find((entry) => entry.path === path);
    return { ok: true, ids: matchingEntry?.ids ?? [] };
  } catch (error) {
    if (error instanceof CodecError) return { ok: false, reason: error.reason };
    throw error;
  }
}

/**
 * Converts untrusted JSON to a proof. This function checks the shape of the proof, but not its hashes.
 *
 * @throws CodecError if the JSON has a shape that `createMerkleProof` never produces.
 */
export function parseMerkleProof(json: unknown): MerkleProof {
  const fields = parseStrictObject(json, 'proof', ['version', 'siblings', 'entries']);
  if (fields.version !== PROOF_VERSION) throw new CodecError(`proof version is not ${PROOF_VERSION}`);

  const siblings = parseBoundedList(fields.siblings, 'siblings', 0, PATH_DIGITS).map(parseSiblingLevel);

  const entries = parseBoundedList(fields.entries, 'entries', 0, MAX_BUCKET_ENTRIES).map(parseEntry);
  const paths = entries.map(({ path }) => path);
  if (!isStrictlyAscending(paths)) throw new CodecError('entries not in path order');

  return { version: PROOF_VERSION, siblings, entries };
}

function parseSiblingLevel(json: unknown): readonly Digest[] {
  const siblingCount = TRIE_FAN_OUT - 1;
  const digests = parseBoundedList(json, 'a level of siblings', siblingCount, siblingCount);
  return digests.map((digest) => parseHex32(digest, 'a sibling') as Digest);
}

function parseEntry(json: unknown): TrieEntry {
  const fields = parseStrictObject(json, 'an entry', ['path', 'ids']);
  const path = parseHex32(fields.path, 'the path of an entry');

  const uncheckedIds = parseBoundedList(fields.ids, 'the ids of an entry', 1, MAX_IDS_PER_ENTRY);
  const ids = uncheckedIds.map((id) => parseHex32(id, 'an id of an entry') as RecordId);
  if (!isStrictlyAscending(ids)) throw new CodecError('ids of an entry not in order');

  return { path, ids };
}

function isStrictlyAscending(values: readonly string[]): boolean {
  return values.every((value, index) => index === 0 || value > (values[index - 1] ?? ''));
}

/** Returns which of an inner node's 16 children the path follows at this depth. */
function getChildIndex(path: string, depth: number): number {
  return Number.parseInt(path.charAt(depth), 16);
}
