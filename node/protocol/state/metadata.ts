/**
 * Encodes and decodes the replica's metadata, which is what a node must remember across a restart besides its records.
 * The stored format is:
 *
 *     u8          the format version, 5
 *     32 bytes    the hash of this node's last commit (a group of records that were signed together)
 *     u48         the timestamp of the newest tombstone (record of a delete) that this node has forgotten
 *     variable    the version vector, which is the set of all writes that this node has seen (version-vector.ts)
 *     u16         the number of members, and then for each member:
 *                   32 bytes    its public key
 *                   u48         how long it has been silent, in ms
 *                   u48         when it was last seen, in ms since the epoch
 *
 * Any number of addenda may follow, each of which updates the metadata (metadata-log.ts):
 *
 *     u48         unused
 *     32 bytes    the hash of this node's last commit
 *     variable    a version vector of further writes
 *
 * The members are stored because they count towards write quorums. They also delay the garbage collection of deletes,
 * because an absent member may still have the deleted value.
 */
import { ByteReader, ByteWriter, CodecError } from '../codec.ts';
import { toNodeId, PUBLIC_KEY_BYTES, toPublicKey, type NodeId } from '../ids.ts';
import { HASH_BYTES } from './log/commit-tree.ts';
import { VersionVector } from './version-vector.ts';
import { MIN_AUTHORS_FOR_PRUNING } from './options.ts';

const FORMAT_VERSION = 5;
const MAX_METADATA_BYTES = 1_048_576;
const MAX_STORED_MEMBERS = 4_096;
const MAX_U48 = 2 ** 48 - 1;

/** This type has the same fields as `KnownMember` in contact/members.ts, which this folder is not allowed to import. */
interface StoredMember {
  readonly id: NodeId;
  /** How long the member has been silent. Only the time in which this node was running counts. */
  readonly silentMs: number;
  readonly lastSeenAtMs: number;
}

export interface ReplicaMetadata {
  /** The hash of this node's last commit. */
  readonly lastCommitHash: Uint8Array;
  /** The timestamp of the newest forgotten tombstone, in ms since the epoch. It is 0 if none was forgotten. */
  readonly newestForgottenWallMs: number;
  readonly vector: Pick<VersionVector, 'write'>;
  /** The members in the order in which this node first met them. */
  readonly members: readonly StoredMember[];
}

/** The metadata of a running node, with the fields that are needed to detect changes. */
export interface CurrentMetadata extends ReplicaMetadata {
  /**
   * The part of `vector` that must be stored, because it might not be recovered from the records at startup. A dot
   * identifies one write by its author and sequence number.
   */
  readonly requiredDots: VersionVector;
  /** A counter that increases whenever `members` must be stored again. */
  readonly membersRevision: number;
}

/** Encodes an addendum, which can be appended to the stored metadata. */
export function encodeAddendum(lastCommitHash: Uint8Array, newDots: VersionVector): Uint8Array {
  const writer = new ByteWriter(MAX_METADATA_BYTES);
  writer.writeU48(0).writeBytes(lastCommitHash);
  newDots.write(writer);
  return writer.finish();
}

/** Encodes the full metadata, in the format that is described at the top of this file. */
export function encodeMetadata({
  lastCommitHash,
  newestForgottenWallMs,
  vector,
  members,
}: ReplicaMetadata): Uint8Array {
  const writer = new ByteWriter(MAX_METADATA_BYTES);
  writer.writeU8(FORMAT_VERSION).writeBytes(lastCommitHash).writeU48(newestForgottenWallMs);

  // If the vector has too many authors to store, the members take priority.
  const memberIds = members.map(({ id }) => id);
  vector.write(writer, memberIds);

  const storedMembers = members.slice(0, MAX_STORED_MEMBERS);
  writer.writeU16(storedMembers.length);
  for (const { id, silentMs, lastSeenAtMs } of storedMembers) {
    writer.writeBytes(toPublicKey(id));
    writer.writeU48(Math.min(silentMs, MAX_U48));
    writer.writeU48(Math.min(lastSeenAtMs, MAX_U48));
  }
  return writer.finish();
}

export interface StoredMetadata extends ReplicaMetadata {
  readonly vector: VersionVector;
}

/**
 * Decodes the full metadata, and applies the addenda that follow it.
 *
 * @throws CodecError if the bytes are malformed or have another format version.
 */
export function decodeMetadata(bytes: Uint8Array): StoredMetadata {
  const reader = new ByteReader(bytes);
  const version = reader.readU8();
  if (version !== FORMAT_VERSION) throw new CodecError(`metadata version ${version}`);

  let lastCommitHash = Uint8Array.from(reader.readBytes(HASH_BYTES));
  const newestForgottenWallMs = reader.readU48();
  const vector = VersionVector.read(reader);
  const members = readMembers(reader);

  while (reader.remainingBytes > 0) {
    // The first field of an addendum is unused.
    reader.readU48();
    lastCommitHash = Uint8Array.from(reader.readBytes(HASH_BYTES));
    vector.join(VersionVector.read(reader));
  }
  reader.expectEnd();
  return { lastCommitHash, newestForgottenWallMs, vector, members };
}

function readMembers(reader: ByteReader): readonly StoredMember[] {
  const memberCount = reader.readU16();
  const members: StoredMember[] = [];
  while (members.length < memberCount) {
    const id = toNodeId(reader.readBytes(PUBLIC_KEY_BYTES));
    members.push({ id, silentMs: reader.readU48(), lastSeenAtMs: reader.readU48() });
  }
  return members;
}

/**
 * Returns a copy of the encoded metadata with an empty version vector, for a store that has lost records. The node then
 * still knows its members, but no longer claims to have the lost records.
 */
export function clearVersionVector(bytes: Uint8Array): Uint8Array {
  return encodeMetadata({ ...decodeMetadata(bytes), vector: new VersionVector() });
}

/**
 * Selects the part of the version vector that must be stored. A vector with few authors is stored whole.
 *
 * A malicious member can invent very many authors, which would make every write of the metadata large. A vector with
 * many authors is therefore pruned. An author is left out if all of its records are still in the store, because the
 * node can recover that author's dots from the records at startup.
 *
 * @param countLiveDots Returns how many of the author's dots belong to a record that has not been replaced.
 */
export function selectDotsToStore(
  vector: VersionVector,
  countLiveDots: (author: NodeId) => number,
): Pick<CurrentMetadata, 'vector' | 'requiredDots'> {
  if (vector.authorCount < MIN_AUTHORS_FOR_PRUNING) return { vector, requiredDots: vector };

  const hasReplacedRecords = (author: NodeId): boolean =>
    vector.countAuthorDots(author) > countLiveDots(author);
  const requiredDots = vector.filterAuthors(hasReplacedRecords);
  const isAuthorRequired = (author: NodeId): boolean => requiredDots.getLastSequence(author) > 0;

  const prunedVector: ReplicaMetadata['vector'] = {
    write: (writer, memberIds) => vector.write(writer, memberIds, isAuthorRequired),
  };
  return { vector: prunedVector, requiredDots };
}
