/**
 * The backup file format: a stream that a node writes while it keeps running (ADR 46).
 *
 *     "aethel/backup/v2\n"
 *     parts     u8 kind, u32 length, body:
 *       1 anew      32-byte paths of keys: earlier records of these keys no longer count
 *       2 records   a list as in a message (record-list.ts)
 *       3 end       the node's signed note (state-note.ts) with the root of the final state; the last part
 *       4 held      32-byte ids, in place of records that the reader has; only in a stream that resumes another
 *       5 omitted   a JSON list of keys that lack a record, because the node could not read it; only from such a node
 *     32        SHA-256 of everything before
 */
import { createHash, type Hash } from 'node:crypto';
import { ByteReader, ByteWriter, CodecError } from '../codec.ts';
import type { NodeId, RecordId } from '../ids.ts';
import { readRecords, writeRecords } from '../record-list.ts';
import { readStateNote, type StateNote } from '../state/proof/state-note.ts';
import type { SignedRecord } from '../state/record.ts';

const FORMAT = 'aethel/backup/v2';
const BACKUP_MAGIC = Buffer.from(`${FORMAT}\n`, 'latin1');
export const KIND = { anew: 1, records: 2, end: 3, held: 4, omitted: 5 } as const;
export const HEAD_BYTES = 1 + 4;
const DIGEST_BYTES = 32;
/** Size limit of one part. Writers stay far below it; a reader holds one part in memory. */
export const PART_BYTES_MAX = 8_388_608;

/** For each author, the sequence up to which a reader has the records from an interrupted backup. */
export type Held = ReadonlyMap<NodeId, number>;
/** The authors are sent in a URL, at 70 bytes each. */
export const HELD_AUTHORS_MAX = 64;

export type BackupPart =
  /** paths in hex */
  | { readonly type: 'anew'; readonly paths: readonly string[] }
  /** signatures are not verified yet */
  | { readonly type: 'records'; readonly records: readonly SignedRecord[] }
  | { readonly type: 'held'; readonly ids: readonly RecordId[] }
  | { readonly type: 'omitted'; readonly keys: readonly string[] }
  /** its signature is checked; `text` is the note as it was signed */
  | { readonly type: 'end'; readonly note: StateNote; readonly text: string };

/** Each call returns the next bytes of the file. */
export class BackupWriter {
  readonly #hash = createHash('sha256');

  begin(): Uint8Array {
    this.#hash.update(BACKUP_MAGIC);
    return BACKUP_MAGIC;
  }

  /** @param paths in hex */
  anew(paths: readonly string[]): Uint8Array {
    return this.#part(KIND.anew, Buffer.from(paths.join(''), 'hex'));
  }

  records(records: readonly SignedRecord[]): Uint8Array {
    const writer = new ByteWriter(PART_BYTES_MAX);
    writeRecords(writer, records);
    return this.#part(KIND.records, writer.finish());
  }

  held(ids: readonly RecordId[]): Uint8Array {
    return this.#part(KIND.held, Buffer.from(ids.join(''), 'hex'));
  }

  omitted(keys: readonly string[]): Uint8Array {
    return this.#part(KIND.omitted, Buffer.from(JSON.stringify(keys)));
  }

  /** @param note as `writeStateNote` makes it */
  end(note: string): Uint8Array {
    return Buffer.concat([this.#part(KIND.end, Buffer.from(note)), this.#hash.digest()]);
  }

  #part(kind: number, body: Uint8Array): Uint8Array {
    const part = Buffer.allocUnsafe(HEAD_BYTES + body.length);
    part.writeUInt32BE(body.length, part.writeUInt8(kind));
    part.set(body, HEAD_BYTES);
    this.#hash.update(part);
    return part;
  }
}

/** Reads a backup as it comes, in pieces of any size. */
export class BackupReader {
  readonly #hash: Hash = createHash('sha256');
  #waiting: Buffer = Buffer.alloc(0);
  #isBegun = false;
  #hasEnd = false;

  /** @returns the parts that are complete now @throws CodecError on anything but a backup */
  *push(piece: Uint8Array): Generator<BackupPart, void, undefined> {
    this.#waiting = this.#waiting.length === 0 ? Buffer.from(piece) : Buffer.concat([this.#waiting, piece]);
    if (!this.#isBegun) {
      const start = this.#waiting.subarray(0, BACKUP_MAGIC.length);
      if (!start.equals(BACKUP_MAGIC.subarray(0, start.length))) {
        const [found] = /^aethel\/backup\/v\d+/.exec(start.toString('latin1')) ?? [];
        throw found === undefined || found === FORMAT
          ? new CodecError('not a backup file')
          : new BackupFormatError(found);
      }
      if (start.length < BACKUP_MAGIC.length) return;
      this.#consume(BACKUP_MAGIC.length);
      this.#isBegun = true;
    }
    while (!this.#hasEnd && this.#waiting.length >= HEAD_BYTES) {
      const length = this.#waiting.readUInt32BE(1);
      if (length > PART_BYTES_MAX) throw new CodecError(`part of ${length} bytes, at most ${PART_BYTES_MAX}`);
      if (this.#waiting.length < HEAD_BYTES + length) return;
      const part = this.#consume(HEAD_BYTES + length);
      this.#hasEnd = part[0] === KIND.end;
      yield decodePart(part[0] ?? 0, part.subarray(HEAD_BYTES));
    }
  }

  /** @throws CodecError when the file is truncated, has trailing bytes, or has a wrong checksum */
  end(): void {
    if (!this.#hasEnd || this.#waiting.length < DIGEST_BYTES) throw new CodecError('the backup is cut off');
    if (this.#waiting.length > DIGEST_BYTES) throw new CodecError('extra data after the backup');
    if (!this.#hash.digest().equals(this.#waiting)) throw new CodecError('the checksum is wrong');
  }

  #consume(bytes: number): Buffer {
    const taken = this.#waiting.subarray(0, bytes);
    this.#waiting = this.#waiting.subarray(bytes);
    this.#hash.update(taken);
    return taken;
  }
}

/** @throws CodecError if the body is no part of this kind */
export function decodePart(kind: number, body: Buffer): BackupPart {
  switch (kind) {
    case KIND.anew:
      return { type: 'anew', paths: digestsIn(body) };
    case KIND.held:
      return { type: 'held', ids: digestsIn(body) as RecordId[] };
    case KIND.omitted:
      return { type: 'omitted', keys: keysIn(body) };
    case KIND.records: {
      const reader = new ByteReader(body);
      const records = readRecords(reader, PART_BYTES_MAX);
      reader.end();
      return { type: 'records', records };
    }
    case KIND.end: {
      const text = body.toString('utf8');
      return { type: 'end', note: readStateNote(text), text };
    }
    default:
      throw new CodecError(`part of kind ${kind}`);
  }
}

function keysIn(body: Buffer): readonly string[] {
  try {
    return (JSON.parse(body.toString('utf8')) as readonly unknown[]).map(String);
  } catch {
    throw new CodecError('malformed list of omitted keys');
  }
}

/** In hex. */
function digestsIn(body: Buffer): string[] {
  if (body.length % DIGEST_BYTES !== 0) throw new CodecError(`digests of ${body.length} bytes`);
  const digests: string[] = [];
  for (let at = 0; at < body.length; at += DIGEST_BYTES)
    digests.push(body.toString('hex', at, at + DIGEST_BYTES));
  return digests;
}

/** Another version wrote the backup. */
export class BackupFormatError extends CodecError {
  constructor(found: string) {
    super(
      `the backup has the format "${found}"; this program reads "${FORMAT}". To carry keys and values over, ` +
        'restore it with the version that wrote it and run "aethel list --json > FILE". ' +
        'Then run "aethel import FILE" with this version. See "Upgrades" in docs/how-to/run.md',
    );
  }
}
