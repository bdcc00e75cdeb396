/**
 * Creates and verifies proof documents. A proof document shows which records a node had for one key. A client can
 * verify the document offline, without trusting the node's response or the network.
 *
 * The document is a chain of evidence. The node's signature covers the Merkle root of its state. A Merkle proof leads
 * from that root to the ids of the key's records. The ids identify the records, and each record has the signature of
 * its author. If there are several concurrent records, the rule in ../merge.ts determines the winner. The document
 * cannot show that the node had received every write, or that no later root exists.
 *
 * This folder contains the statements that a node signs about its state. Read proof.ts next for the Merkle proof, and
 * state-note.ts for a signed summary of the whole state.
 */
import { CodecError } from '../../codec.ts';
import { isNodeId, toPublicKey, type Digest, type NodeId } from '../../ids.ts';
import { compareRecords, isCovered } from '../merge.ts';
import { computeKeyPath } from '../merkle.ts';
import {
  parseMerkleProof,
  createMerkleProof,
  verifyMerkleProof,
  type MerkleProof,
  type ProvableTrie,
} from './proof.ts';
import { decodeRecord, RECORD_LIMITS, verifyRecord, type SignedRecord } from '../record.ts';
import { SIGNATURE_BYTES, verifySignature, type Signer } from '../signature.ts';
import {
  toBase64,
  parseCanonicalBase64,
  parseStrictObject,
  parseHex32,
  parseBoundedList,
  quoteUntrustedText,
  parseBoundedString,
} from './strict-json.ts';

const DOCUMENT_VERSION = 1;
/**
 * The maximum number of records in a document. A key normally has at most one live record for each author, and this
 * estimate is far above that. A higher limit would let a document take more of the verifier's time.
 */
const MAX_RECORDS = 1024;
/** A rough limit that is above the size of the largest valid record. `decodeRecord` checks the exact limit. */
const MAX_RECORD_BYTES = 131_072;
const MAX_PEER_ID_LENGTH = 64;

/** A Merkle root with the signature of its node, as `GET /api/lattice/state` returns it. */
export interface SignedRoot {
  readonly root: Digest;
  /** When the root was signed, in milliseconds since the epoch by the node's clock. */
  readonly timestamp: number;
  readonly peerId: NodeId;
  /** The 64-byte signature of the text that `formatSignedText` returns. */
  readonly signature: Uint8Array;
}

/** A proof document in the JSON form in which the HTTP API returns it. */
export interface ProofDocument {
  readonly version: typeof DOCUMENT_VERSION;
  readonly key: string;
  readonly root: string;
  readonly timestamp: number;
  readonly peer_id: string;
  /** The node's signature of the root, in base64. */
  readonly signature: string;
  /** The key's current records, with the winner first. Each is in its canonical signed encoding, in base64. */
  readonly records: readonly string[];
  /** The Merkle proof that leads from the key to `root`. */
  readonly path: MerkleProof;
}

/** The parts of a node's state that are needed to create a proof. `Replica` implements this interface. */
export interface ProofSource {
  readonly trie: ProvableTrie;
  /** Returns the current records of the key, or null if the key has none. */
  get(key: string): { readonly winner: SignedRecord; readonly siblings: readonly SignedRecord[] } | null;
}

/** The result of `verifyProofDocument`. */
export type DocumentVerificationResult =
  | {
      readonly ok: true;
      readonly key: string;
      /** `tombstone` means that the key was deleted, and `absent` means that the node had no record of the key. */
      readonly state: KeyState;
      /** The record that determines the key's state, or null if the key is absent. */
      readonly winner: SignedRecord | null;
      /** The concurrent records that lost against the winner, in descending merge order. */
      readonly siblings: readonly SignedRecord[];
      readonly signed: SignedRoot;
    }
  | {
      readonly ok: false;
      /** A complete sentence that explains why the document is invalid. */
      readonly reason: string;
    };

type KeyState = 'value' | 'tombstone' | 'absent';

/** Returns the text that a node signs to confirm that it had this root at this time. */
function formatSignedText(root: string, timestamp: number, peerId: string): string {
  return `aethel/state/v1\n${root}\n${timestamp}\n${peerId}`;
}

/**
 * Signs a root together with the time at which the node had that root.
 *
 * @param timestamp Milliseconds since the epoch.
 */
export function signRoot(root: Digest, timestamp: number, identity: Signer): SignedRoot {
  const text = formatSignedText(root, timestamp, identity.id);
  const signature = identity.sign(Buffer.from(text, 'utf8'));
  return { root, timestamp, peerId: identity.id, signature };
}

/**
 * Creates the proof document for one key.
 *
 * @param signedRoot The current root of `source`. Call `signRoot` and this function in the same turn of the event loop,
 *   so that the root cannot change between the calls.
 * @throws RangeError if the root of `source` has changed since it was signed.
 */
export function createProofDocument(source: ProofSource, key: string, signedRoot: SignedRoot): ProofDocument {
  if (source.trie.getRoot() !== signedRoot.root)
    throw new RangeError('the signed root is not the present one');

  const view = source.get(key);
  // mutation point: records-of-proof
  const records = view === null ? [] : [view.winner, ...view.siblings];
  return {
    version: DOCUMENT_VERSION,
    key,
    root: signedRoot.root,
    timestamp: signedRoot.timestamp,
    peer_id: signedRoot.peerId,
    signature: toBase64(signedRoot.signature),
    records: records.map(({ bytes }) => toBase64(bytes)),
    path: createMerkleProof(source.trie, computeKeyPath(key)),
  };
}

/**
 * Verifies a proof document. An invalid or malformed document yields a result with `ok: false`, not an exception.
 *
 * @param document Parsed JSON, which may come from an untrusted source.
 * @param expectedSigner The node that must have signed the root, or null to accept the node that the document names.
 */
export function verifyProofDocument(
  document: unknown,
  expectedSigner: NodeId | null,
): DocumentVerificationResult {
  try {
    return verifyParsedDocument(parseDocument(document), expectedSigner);
  } catch (error) {
    if (error instanceof CodecError) return createFailure(`The document is malformed: ${error.reason}.`);
    throw error;
  }
}

function verifyParsedDocument(
  document: ParsedDocument,
  expectedSigner: NodeId | null,
): DocumentVerificationResult {
  const { key, signedRoot, merkleProof, encodedRecords } = document;
  const signatureProblem = findSignatureProblem(signedRoot, expectedSigner);
  if (signatureProblem !== null) return createFailure(signatureProblem);

  const proofResult = verifyMerkleProof(merkleProof, signedRoot.root, computeKeyPath(key));
  if (!proofResult.ok) return createFailure(`The path is wrong: ${proofResult.reason}.`);
  const provenIds = proofResult.ids;

  const records: SignedRecord[] = [];
  for (const [index, bytes] of encodedRecords.entries()) {
    const label = `Record ${index + 1}`;
    let record: SignedRecord;
    try {
      record = decodeRecord(bytes);
    } catch (error) {
      if (error instanceof CodecError) return createFailure(`${label} is not canonical: ${error.reason}.`);
      throw error;
    }

    if (record.key !== key)
      return createFailure(
        `${label} is of the key ${quoteUntrustedText(record.key)}, not ${quoteUntrustedText(key)}.`,
      );
    if (verifyRecord(record) === null)
      return createFailure(`${label} does not have the signature of its author ${record.dot.author}.`);
    if (!provenIds.includes(record.id))
      return createFailure(`${label} is not among those that the root has under this key.`);
    records.push(record);
  }

  if (records.length !== provenIds.length)
    return createFailure(
      `The root has ${provenIds.length} records under this key, the document has ${records.length}.`,
    );
  const mergeProblem = findMergeProblem(records);
  if (mergeProblem !== null) return createFailure(mergeProblem);

  const winner = records[0] ?? null;
  const siblings = records.slice(1);
  return { ok: true, key, state: getKeyState(winner), winner, siblings, signed: signedRoot };
}

/** Returns a sentence that explains what is wrong with the signature of the root, or null if the signature is valid. */
function findSignatureProblem(signedRoot: SignedRoot, expectedSigner: NodeId | null): string | null {
  const { root, timestamp, peerId, signature } = signedRoot;
  if (expectedSigner !== null && peerId !== expectedSigner)
    return `The root is signed by ${peerId}, not by ${expectedSigner}.`;

  const signedText = Buffer.from(formatSignedText(root, timestamp, peerId), 'utf8');
  if (!verifySignature(signature, signedText, toPublicKey(peerId)))
    return `The signature of the root is not ${peerId}'s over this root and time.`;
  return null;
}

/**
 * Checks that a correct merge could have produced this list: no record appears twice, no value is replaced by another
 * record in the list, and the records are in descending merge order. `isCovered(a, b)` means that `b` replaces `a`.
 *
 * A replaced tombstone (the record of a delete, whose value is null) is allowed. An honest node keeps such a tombstone
 * if the deleted value would otherwise come back (see ../replacement-checker.ts).
 *
 * @returns A sentence that explains the problem, or null if there is none.
 */
function findMergeProblem(records: readonly SignedRecord[]): string | null {
  for (const [index, record] of records.entries()) {
    const earlierRecords = records.slice(0, index);
    if (earlierRecords.some(({ id }) => id === record.id)) return `Record ${index + 1} is there already.`;
    if (record.value !== null && earlierRecords.some((earlier) => isCovered(record, earlier)))
      return `Record ${index + 1} is replaced by one before it, so it is not live.`;
    if (earlierRecords.some((earlier) => earlier.value !== null && isCovered(earlier, record)))
      return `Record ${index + 1} replaces one before it.`;
    if (earlierRecords.some((earlier) => compareRecords(earlier, record) < 0))
      return 'The records are not in order: the winner comes first, then the others, greatest first.';
  }
  return null;
}

function getKeyState(winner: SignedRecord | null): KeyState {
  if (winner === null) return 'absent';
  return winner.value === null ? 'tombstone' : 'value';
}

/** A document that has the right shape, but whose signatures and hashes have not been verified yet. */
interface ParsedDocument {
  readonly key: string;
  readonly signedRoot: SignedRoot;
  readonly encodedRecords: readonly Uint8Array[];
  readonly merkleProof: MerkleProof;
}

/** @throws CodecError if the JSON does not have the shape of a `ProofDocument`. */
function parseDocument(json: unknown): ParsedDocument {
  const fields = parseStrictObject(json, 'document', [
    'version',
    'key',
    'root',
    'timestamp',
    'peer_id',
    'signature',
    'records',
    'path',
  ]);
  if (fields.version !== DOCUMENT_VERSION) throw new CodecError(`version is not ${DOCUMENT_VERSION}`);

  const key = parseKey(fields.key);

  const { timestamp } = fields;
  if (typeof timestamp !== 'number' || !Number.isSafeInteger(timestamp) || timestamp < 0)
    throw new CodecError('timestamp is not a number of milliseconds');

  const peerId = parseBoundedString(fields.peer_id, 'peer_id', MAX_PEER_ID_LENGTH);
  if (!isNodeId(peerId)) throw new CodecError('peer_id is not an Ed25519 peer id');

  const root = parseHex32(fields.root, 'root') as Digest;
  const signature = parseCanonicalBase64(fields.signature, 'signature', SIGNATURE_BYTES);
  const base64Records = parseBoundedList(fields.records, 'records', 0, MAX_RECORDS);
  return {
    key,
    signedRoot: { root, timestamp, peerId, signature },
    encodedRecords: base64Records.map((record) => parseCanonicalBase64(record, 'a record', MAX_RECORD_BYTES)),
    merkleProof: parseMerkleProof(fields.path),
  };
}

function parseKey(json: unknown): string {
  const { maxKeyBytes } = RECORD_LIMITS;
  const key = parseBoundedString(json, 'key', maxKeyBytes);

  // The key must be well-formed Unicode. A lone surrogate would be hashed as U+FFFD, so the proof would be about a
  // different key.
  if (key === '' || !key.isWellFormed() || Buffer.byteLength(key) > maxKeyBytes)
    throw new CodecError(`key is not 1 to ${maxKeyBytes} bytes of UTF-8`);
  return key;
}

function createFailure(reason: string): DocumentVerificationResult {
  return { ok: false, reason };
}
