/**
 * Decides how much of the replica's metadata (metadata.ts) each flush to disk must write.
 *
 * The metadata contains the list of members and the version vector, which is the set of all writes that this node has
 * seen. It takes 86 bytes for each member, and about 3 bytes for each gap in the version vector.
 *
 * When the metadata is large, most flushes only append an addendum. An addendum contains the newly seen writes, and the
 * hash of this node's last commit (a group of writes that it has signed). Once the addenda together are as large as the
 * full metadata, the full metadata is written again. These rewrites only double the number of bytes written, however
 * large the metadata is.
 *
 * An addendum contains nothing about the members, so any change to a member requires the full metadata. To keep that
 * rare, contact/members.ts updates the members' last-seen times only once a minute.
 */
import { MAX_SMALL_METADATA_BYTES, MAX_SMALL_METADATA_MEMBERS } from './options.ts';
import { encodeAddendum, encodeMetadata, type CurrentMetadata } from './metadata.ts';

/** The metadata that one flush writes. */
export interface MetadataUpdate {
  /** The encoded full metadata, or an encoded addendum. */
  readonly metadata: Uint8Array;
  /** For an addendum, the length in bytes of the stored metadata to append it to. Undefined for the full metadata. */
  readonly appendOffset?: number;
}

export class MetadataLog {
  /** The metadata of the previous flush. If it is null, the next flush writes the full metadata. */
  #previousMetadata: CurrentMetadata | null = null;
  /** The length of the full metadata that is in the store. */
  #fullMetadataBytes = 0;
  /** The length of that full metadata together with its addenda. */
  #storedBytes = 0;
  readonly #maxSmallMetadataBytes: number;

  /** @param maxSmallMetadataBytes The length up to which the metadata of a small cluster is always written in full. */
  constructor(maxSmallMetadataBytes = MAX_SMALL_METADATA_BYTES) {
    this.#maxSmallMetadataBytes = maxSmallMetadataBytes;
  }

  /** Encodes the metadata for the next flush. The store must receive every update, in the order of the calls. */
  createUpdate(current: CurrentMetadata): MetadataUpdate {
    const previous = this.#previousMetadata;
    this.#previousMetadata = current;

    const addendum = previous === null ? null : this.#tryEncodeAddendum(current, previous);
    const maxStoredBytes = 2 * this.#fullMetadataBytes;
    if (addendum !== null && this.#storedBytes + addendum.length <= maxStoredBytes) {
      const appendOffset = this.#storedBytes;
      this.#storedBytes += addendum.length;
      return { metadata: addendum, appendOffset };
    }

    const fullMetadata = encodeMetadata(current);
    const isSmallCluster = current.members.length <= MAX_SMALL_METADATA_MEMBERS;
    if (isSmallCluster && fullMetadata.length <= this.#maxSmallMetadataBytes) {
      // Small metadata gets no addenda, so the next flush must write it in full again.
      this.#previousMetadata = null;
      return { metadata: fullMetadata };
    }

    this.#fullMetadataBytes = fullMetadata.length;
    this.#storedBytes = fullMetadata.length;
    return { metadata: fullMetadata };
  }

  /** Encodes the change since the previous flush. Returns null if a field has changed that addenda do not contain. */
  #tryEncodeAddendum(current: CurrentMetadata, previous: CurrentMetadata): Uint8Array | null {
    // The first field changes with the members. The second changes when the node forgets the record of an old delete.
    if (current.membersRevision !== previous.membersRevision) return null;
    if (current.newestForgottenWallMs !== previous.newestForgottenWallMs) return null;

    // `requiredDots` is the part of the version vector that has to be stored.
    const newDots = current.requiredDots.subtract(previous.requiredDots);
    return encodeAddendum(current.lastCommitHash, newDots);
  }
}
