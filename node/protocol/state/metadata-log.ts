/**
 * Decides what a flush stores of the replica metadata. The full metadata takes 86 bytes per member, and about three per
 * hole in the version vector. When it is large, most flushes only append an addendum: this node's log head, and the new
 * dots. The full metadata is rewritten once the addenda have grown to its size. So a flush stores twice its addendum
 * on average, whatever the number of members and holes.
 *
 * An addendum says nothing about members. Their silence is stored once a minute, as on an idle node (members.ts).
 */
import { WHOLE_BYTES_MAX, WHOLE_MEMBERS_MAX } from './options.ts';
import { encodeAddendum, encodeMetadata, type CurrentMetadata } from './metadata.ts';
import { VersionVector } from './version-vector.ts';

/** The bytes that one flush stores: the full metadata, or an addendum if `follows` is set. */
export interface MetadataUpdate {
  readonly metadata: Uint8Array;
  /** see `BatchMeta` */
  readonly follows?: number;
}

/** Turns the replica metadata of each flush into a full copy or an addendum. */
export class MetadataLog {
  /** null: the next piece is the full metadata */
  #last: CurrentMetadata | null = null;
  #wholeBytes = 0;
  /** size of the full metadata and its addenda */
  #storedBytes = 0;
  #number = 0;
  readonly #wholeBytesMax: number;

  constructor(wholeBytesMax = WHOLE_BYTES_MAX) {
    this.#wholeBytesMax = wholeBytesMax;
  }

  /** The store must get every piece, in this order. */
  next(current: CurrentMetadata): MetadataUpdate {
    const last = this.#last;
    this.#last = current;
    this.#number += 1;
    const addendum = last && this.#addendumOf(current, last);
    const follows = this.#storedBytes;
    if (addendum !== null && follows + addendum.length <= 2 * this.#wholeBytes) {
      this.#storedBytes += addendum.length;
      return { metadata: addendum, follows };
    }
    const whole = encodeMetadata(current);
    if (current.members.length <= WHOLE_MEMBERS_MAX && whole.length <= this.#wholeBytesMax) {
      this.#last = null;
      return { metadata: whole };
    }
    // An empty addendum numbers the full metadata, as the format of 1.0 requires.
    const numbered = encodeAddendum(this.#number, current.head, new VersionVector());
    const metadata = Buffer.concat([whole, numbered]);
    this.#wholeBytes = metadata.length;
    this.#storedBytes = metadata.length;
    return { metadata };
  }

  /** @returns null if an addendum cannot express the change */
  #addendumOf(current: CurrentMetadata, last: CurrentMetadata): Uint8Array | null {
    const { head, needed, membersEdition, forgottenMs } = current;
    if (membersEdition !== last.membersEdition || forgottenMs !== last.forgottenMs) return null;
    return encodeAddendum(this.#number, head, needed.without(last.needed));
  }
}
