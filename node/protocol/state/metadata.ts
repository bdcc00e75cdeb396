/**
 * What a node knows besides its live records, as the store keeps it:
 *
 *     u8 version = 5, 32 hash of the own last commit, u48 stamp of the newest collected tombstone that is not kept
 *     the version vector, see `VersionVector.write`
 *     u16 members × (32 public key, u48 ms of silence, u48 when heard last, ms since the epoch)
 *     addenda × (u48 number, 32 hash of the own last commit, a version vector of further dots); see metadata-log.ts
 *
 * Known members count for `w=` and delay the collection of tombstones, because an absent one may still have the old
 * value.
 */
import { ByteReader, ByteWriter, CodecError } from '../codec.ts';
import { nodeIdOf, PUBLIC_KEY_BYTES, publicKeyOf, type NodeId } from '../ids.ts';
import { HASH_BYTES } from './log/commit-tree.ts';
import { VersionVector } from './version-vector.ts';
import { AUTHORS_MIN } from './options.ts';

const VERSION = 5;
const BYTES_MAX = 1_048_576;
const MEMBERS_MAX = 4_096;
/** of a u48 */
const MS_MAX = 2 ** 48 - 1;

/** The same fields as `KnownMember` in contact/, which state/ may not import. */
interface Member {
  readonly id: NodeId;
  readonly silentMs: number;
  readonly heardAtMs: number;
}

/** What a node must remember across a restart besides its records. `encodeMetadata` gives its stored form. */
export interface ReplicaMetadata {
  /** hash of this node's last commit */
  readonly head: Uint8Array;
  /** stamp of the newest collected tombstone that was forgotten, ms since the epoch; 0: none was */
  readonly forgottenMs: number;
  readonly vector: Pick<VersionVector, 'write'>;
  readonly members: readonly Member[];
}

/** The metadata of a running node, plus the fields needed to detect changes. */
export interface CurrentMetadata extends ReplicaMetadata {
  /** the dots of `vector` that startup might not recover from the records */
  readonly needed: VersionVector;
  /** grows whenever `members` must be stored again */
  readonly membersEdition: number;
}

/** Bytes to append to the stored metadata: a new log head, and further dots. */
export function encodeAddendum(number: number, head: Uint8Array, dots: VersionVector): Uint8Array {
  return dots.write(new ByteWriter(BYTES_MAX).u48(number).bytes(head)).finish();
}

/** The full stored form, as described at the top of this file. */
export function encodeMetadata({ head, forgottenMs, vector, members }: ReplicaMetadata): Uint8Array {
  const writer = new ByteWriter(BYTES_MAX).u8(VERSION).bytes(head).u48(forgottenMs);
  vector.write(
    writer,
    members.map(({ id }) => id),
  );
  // In the order in which they were first met.
  const told = members.slice(0, MEMBERS_MAX);
  writer.u16(told.length);
  for (const { id, silentMs, heardAtMs } of told)
    writer.bytes(publicKeyOf(id)).u48(Math.min(silentMs, MS_MAX)).u48(Math.min(heardAtMs, MS_MAX));
  return writer.finish();
}

export interface StoredMetadata extends ReplicaMetadata {
  readonly vector: VersionVector;
}

/** @throws CodecError */
export function decodeMetadata(bytes: Uint8Array): StoredMetadata {
  const reader = new ByteReader(bytes);
  const version = reader.u8();
  if (version !== VERSION) throw new CodecError(`metadata version ${version}`);
  let head = Uint8Array.from(reader.bytes(HASH_BYTES));
  const forgottenMs = reader.u48();
  const vector = VersionVector.read(reader);
  const members: Member[] = [];
  for (let count = reader.u16(); count > 0; count -= 1) {
    const id = nodeIdOf(reader.bytes(PUBLIC_KEY_BYTES));
    members.push({ id, silentMs: reader.u48(), heardAtMs: reader.u48() });
  }
  while (reader.remaining > 0) {
    // the addendum's number
    reader.u48();
    head = Uint8Array.from(reader.bytes(HASH_BYTES));
    vector.join(VersionVector.read(reader));
  }
  reader.end();
  return { head, forgottenMs, vector, members };
}

/**
 * The same with an empty version vector, for a store that lost records: it still knows its members, but may not claim
 * to lack nothing.
 */
export function membersOnly(bytes: Uint8Array): Uint8Array {
  return encodeMetadata({ ...decodeMetadata(bytes), vector: new VersionVector() });
}

/**
 * Which authors a store has to remember besides the records. For most authors that a liar invents, all records are
 * live, so startup recovers their dots from the records. Including them would make the version vector 150 KB, and the
 * store rewrites it often.
 *
 * @param livingOf dots of this author with a live record
 */
export function rememberedOf(
  vector: VersionVector,
  livingOf: (author: NodeId) => number,
): Pick<CurrentMetadata, 'vector' | 'needed'> {
  if (vector.authorCount < AUTHORS_MIN) return { vector, needed: vector };
  const needed = vector.ofAuthors((author) => vector.countOf(author) > livingOf(author));
  const isNeeded = (author: NodeId): boolean => needed.last(author) > 0;
  return { vector: { write: (writer, members) => vector.write(writer, members, isNeeded) }, needed };
}
