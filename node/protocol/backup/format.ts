/**
 * Writes and reads the backup file format (ADR 46).
 *
 * A node writes a backup as a stream while it keeps running. If a key changes during the backup, the node writes that
 * key's records again.
 *
 * The file consists of the line "aethel/backup/v3\n", a sequence of parts, and the SHA-256 hash (32 bytes) of
 * everything before the hash. Each part consists of a u8 kind, a u32 length and a body. These are the kinds:
 *
 *   1  anew      Lists keys that are written again, so their earlier records in the file no longer count. Each key
 *                is given by its 32-byte hash, which is called its path.
 *   2  records   Contains a list of records (record-list.ts).
 *   3  end       Contains a note with the Merkle root of the final state, signed by the node. This is the last part.
 *   4  held      Lists the 32-byte ids of records that the reader already has. This part replaces those records when
 *                an interrupted backup is resumed.
 *   5  omitted   Contains a JSON list of keys for which a record is missing, because the node could not read it.
 *   6  collected Contains a list of collected tombstones. They prove deletes, but are not part of the root.
 *   7  history   Describes the deletes whose tombstones the node has forgotten (history.ts). It precedes `end`.
 *
 * Version 2 of the format lacks the kinds 6 and 7, and is otherwise the same.
 *
 * This is the main file of the folder, which defines backups and checks their content. Read content.ts next for
 * verifying a backup, and scan.ts for salvaging a damaged one.
 */
import { createHash, type Hash } from 'node:crypto';
import { ByteReader, ByteWriter, CodecError } from '../codec.ts';
import type { Digest, NodeId, RecordId } from '../ids.ts';
import { readRecords, writeRecords } from '../record-list.ts';
import type { ReplicaHistory } from '../state/replacement-checker.ts';
import { readStateNote, type StateNote } from '../state/proof/state-note.ts';
import type { SignedRecord } from '../state/record.ts';
import type { Signer } from '../state/signature.ts';
import { decodeHistory, signHistory } from './history.ts';

/** The first line of a file names its format. New files have this format. */
const CURRENT_FORMAT = 'aethel/backup/v3';
const READABLE_FORMATS = ['aethel/backup/v2', CURRENT_FORMAT] as const;
export type BackupFormat = (typeof READABLE_FORMATS)[number];
/** The length of the first line, which is the same for all readable formats. */
const MAGIC_BYTES = CURRENT_FORMAT.length + 1;

/** The value of the first byte of each kind of part. The comment at the top of this file describes the kinds. */
export const PART_KIND = {
  anew: 1,
  records: 2,
  end: 3,
  held: 4,
  omitted: 5,
  collected: 6,
  history: 7,
} as const;

/** The offset of the u32 length within a part. The length follows the u8 kind. */
export const PART_LENGTH_OFFSET = 1;
/** The size of a part's kind and length together. */
export const PART_HEADER_BYTES = PART_LENGTH_OFFSET + 4;
const DIGEST_BYTES = 32;

/** The size limit of a part's body (8 MiB). A reader holds one part in memory. Writers stay far below the limit. */
export const MAX_PART_BYTES = 8_388_608;

/**
 * The position at which an interrupted backup resumes. It maps each author (a node that has written records) to the
 * sequence number up to which the reader already has that author's records.
 */
export type ResumePosition = ReadonlyMap<NodeId, number>;

/** The number of authors in a `ResumePosition` is limited because they are sent in a URL, at 70 bytes each. */
export const MAX_RESUME_AUTHORS = 64;

/** A decoded part of a backup. The comment at the top of this file describes the types. */
export type BackupPart =
  /** Stands for the first line of the file. */
  | { readonly type: 'begin'; readonly format: BackupFormat }
  /** The paths are in hex. */
  | { readonly type: 'anew'; readonly paths: readonly string[] }
  /** The signatures of the records have not been verified yet. */
  | { readonly type: 'records'; readonly records: readonly SignedRecord[] }
  | { readonly type: 'collected'; readonly records: readonly SignedRecord[] }
  /** The signature, which is at the end of `body`, has not been verified yet. */
  | { readonly type: 'history'; readonly history: ReplicaHistory; readonly body: Uint8Array }
  | { readonly type: 'held'; readonly ids: readonly RecordId[] }
  | { readonly type: 'omitted'; readonly keys: readonly string[] }
  /** The signature of the note has been verified. `text` is the note exactly as it was signed. */
  | { readonly type: 'end'; readonly note: StateNote; readonly text: string };

/** Encodes a backup. Each method returns the next bytes of the file, and includes them in the final checksum. */
export class BackupWriter {
  readonly #checksum = createHash('sha256');
  readonly #tombstonesHash = createHash('sha256');

  begin(format: BackupFormat = CURRENT_FORMAT): Uint8Array {
    const magic = Buffer.from(`${format}\n`, 'latin1');
    this.#checksum.update(magic);
    return magic;
  }

  /** Encodes a part that was read from another file. */
  copy(part: BackupPart): Uint8Array {
    switch (part.type) {
      case 'begin':
        return this.begin(part.format);
      case 'anew':
        return this.encodeSupersededKeys(part.paths);
      case 'records':
        return this.encodeRecords(part.records);
      case 'collected':
        return this.encodeCollectedTombstones(part.records);
      case 'history':
        return this.#encodePart(PART_KIND.history, part.body);
      case 'held':
        return this.encodeReceivedIds(part.ids);
      case 'omitted':
        return this.encodeOmittedKeys(part.keys);
      case 'end':
        return this.end(part.text);
    }
  }

  /** Encodes an `anew` part, which supersedes the earlier records of the keys with these paths (in hex). */
  encodeSupersededKeys(paths: readonly string[]): Uint8Array {
    return this.#encodePart(PART_KIND.anew, Buffer.from(paths.join(''), 'hex'));
  }

  encodeRecords(records: readonly SignedRecord[]): Uint8Array {
    return this.#encodePart(PART_KIND.records, encodeRecordList(records));
  }

  encodeCollectedTombstones(tombstones: readonly SignedRecord[]): Uint8Array {
    for (const { id } of tombstones) this.#tombstonesHash.update(id, 'hex');
    return this.#encodePart(PART_KIND.collected, encodeRecordList(tombstones));
  }

  /** Call this once, after all collected tombstones. `root` and `signer` must be those of the note. */
  encodeHistory(history: ReplicaHistory, root: Digest, signer: Signer): Uint8Array {
    const body = signHistory(history, root, this.#tombstonesHash.digest(), signer);
    return this.#encodePart(PART_KIND.history, body);
  }

  /** Encodes a `held` part, which stands in for records that the reader already has. */
  encodeReceivedIds(ids: readonly RecordId[]): Uint8Array {
    return this.#encodePart(PART_KIND.held, Buffer.from(ids.join(''), 'hex'));
  }

  encodeOmittedKeys(keys: readonly string[]): Uint8Array {
    return this.#encodePart(PART_KIND.omitted, Buffer.from(JSON.stringify(keys)));
  }

  /**
   * Encodes the last part, followed by the checksum.
   *
   * @param note The signed note, as `writeStateNote` returns it.
   */
  end(note: string): Uint8Array {
    const endPart = this.#encodePart(PART_KIND.end, Buffer.from(note));
    return Buffer.concat([endPart, this.#checksum.digest()]);
  }

  #encodePart(kind: number, body: Uint8Array): Uint8Array {
    const part = Buffer.allocUnsafe(PART_HEADER_BYTES + body.length);
    part.writeUInt8(kind);
    part.writeUInt32BE(body.length, PART_LENGTH_OFFSET);
    part.set(body, PART_HEADER_BYTES);

    this.#checksum.update(part);
    return part;
  }
}

/** Decodes a backup from a stream of chunks, which may have any size. */
export class BackupReader {
  readonly #checksum: Hash = createHash('sha256');
  #unreadBytes: Buffer = Buffer.alloc(0);
  #hasReadMagic = false;
  #hasReadEndPart = false;

  /**
   * Adds the next chunk of the file, and yields the parts that are now complete.
   *
   * @throws CodecError if the bytes are not a valid backup.
   */
  *push(chunk: Uint8Array): Generator<BackupPart, void, undefined> {
    this.#unreadBytes =
      this.#unreadBytes.length === 0 ? Buffer.from(chunk) : Buffer.concat([this.#unreadBytes, chunk]);

    if (!this.#hasReadMagic) {
      const fileStart = this.#unreadBytes.subarray(0, MAGIC_BYTES);
      const format = parseMagic(fileStart);
      if (fileStart.length < MAGIC_BYTES) return;

      this.#consume(MAGIC_BYTES);
      this.#hasReadMagic = true;
      yield { type: 'begin', format };
    }

    while (!this.#hasReadEndPart && this.#unreadBytes.length >= PART_HEADER_BYTES) {
      const bodyLength = this.#unreadBytes.readUInt32BE(PART_LENGTH_OFFSET);
      if (bodyLength > MAX_PART_BYTES) {
        throw new CodecError(`part of ${bodyLength} bytes, at most ${MAX_PART_BYTES}`);
      }
      if (this.#unreadBytes.length < PART_HEADER_BYTES + bodyLength) return;

      const part = this.#consume(PART_HEADER_BYTES + bodyLength);
      const kind = part[0] ?? 0;
      this.#hasReadEndPart = kind === PART_KIND.end;
      yield decodePart(kind, part.subarray(PART_HEADER_BYTES));
    }
  }

  /**
   * Checks the end of the file. This must be called after the last chunk.
   *
   * @throws CodecError if the file is truncated, has trailing bytes, or has a wrong checksum.
   */
  end(): void {
    const isTruncated = !this.#hasReadEndPart || this.#unreadBytes.length < DIGEST_BYTES;
    if (isTruncated) throw new CodecError('the backup is cut off');
    if (this.#unreadBytes.length > DIGEST_BYTES) throw new CodecError('extra data after the backup');
    if (!this.#checksum.digest().equals(this.#unreadBytes)) throw new CodecError('the checksum is wrong');
  }

  /** Removes the next bytes from the unread bytes, includes them in the checksum, and returns them. */
  #consume(byteCount: number): Buffer {
    const consumedBytes = this.#unreadBytes.subarray(0, byteCount);
    this.#unreadBytes = this.#unreadBytes.subarray(byteCount);
    this.#checksum.update(consumedBytes);
    return consumedBytes;
  }
}

/** @throws CodecError if the kind is unknown, or if the body is not valid for that kind. */
export function decodePart(kind: number, body: Buffer): BackupPart {
  switch (kind) {
    case PART_KIND.anew:
      return { type: 'anew', paths: decodeDigests(body) };
    case PART_KIND.held:
      return { type: 'held', ids: decodeDigests(body) as RecordId[] };
    case PART_KIND.omitted:
      return { type: 'omitted', keys: decodeKeys(body) };
    case PART_KIND.records:
      return { type: 'records', records: decodeRecordList(body) };
    case PART_KIND.collected: {
      const records = decodeRecordList(body);
      if (records.some(({ value }) => value !== null))
        throw new CodecError('a collected tombstone has a value');
      return { type: 'collected', records };
    }
    case PART_KIND.history:
      return { type: 'history', history: decodeHistory(body), body };
    case PART_KIND.end: {
      const text = body.toString('utf8');
      return { type: 'end', note: readStateNote(text), text };
    }
    default:
      throw new CodecError(`part of kind ${kind}`);
  }
}

function encodeRecordList(records: readonly SignedRecord[]): Uint8Array {
  const writer = new ByteWriter(MAX_PART_BYTES);
  writeRecords(writer, records);
  return writer.finish();
}

function decodeRecordList(body: Buffer): readonly SignedRecord[] {
  const reader = new ByteReader(body);
  const records = readRecords(reader, MAX_PART_BYTES);
  reader.expectEnd();
  return records;
}

/** Returns a format whose first line matches the start of the file, which may still be incomplete. Otherwise throws. */
function parseMagic(fileStart: Buffer): BackupFormat {
  const text = fileStart.toString('latin1');
  const matchingFormat = READABLE_FORMATS.find((format) => `${format}\n`.startsWith(text));
  if (matchingFormat !== undefined) return matchingFormat;

  const fileFormat = /^aethel\/backup\/v\d+/.exec(text)?.[0];
  const isOtherVersion =
    fileFormat !== undefined && !READABLE_FORMATS.some((format) => format === fileFormat);
  if (isOtherVersion) throw new BackupFormatError(fileFormat);
  throw new CodecError('not a backup file');
}

function decodeKeys(body: Buffer): readonly string[] {
  try {
    const keys = JSON.parse(body.toString('utf8')) as readonly unknown[];
    return keys.map(String);
  } catch {
    throw new CodecError('malformed list of omitted keys');
  }
}

/** Splits the body into 32-byte digests, and returns them in hex. */
function decodeDigests(body: Buffer): string[] {
  if (body.length % DIGEST_BYTES !== 0) throw new CodecError(`digests of ${body.length} bytes`);

  const digests: string[] = [];
  for (let offset = 0; offset < body.length; offset += DIGEST_BYTES) {
    digests.push(body.toString('hex', offset, offset + DIGEST_BYTES));
  }
  return digests;
}

/** Thrown if the backup has the format of another version of this program. */
export class BackupFormatError extends CodecError {
  constructor(fileFormat: string) {
    super(
      `the backup has the format "${fileFormat}"; this program reads "${READABLE_FORMATS.join('" and "')}". ` +
        'To carry keys and values over, restore it with the version that wrote it ' +
        'and run "aethel list --json > FILE". ' +
        'Then run "aethel import FILE" with this version. See "Upgrades" in docs/how-to/run.md',
    );
  }
}
