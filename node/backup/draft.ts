/**
 * A partly downloaded backup. It can be resumed after a broken connection or an interrupted command (ADR 46).
 *
 * The directory `FILE.part` holds what each attempt received, in the files 0, 1, 2 and so on. A later attempt tells the
 * node how far the earlier ones got. The node then sends only the ids of those records, and `finish` fills in the
 * records.
 */
import { createWriteStream, lstatSync, mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { flushDirectory } from '../system/files.ts';
import { BackupWriter, HELD_AUTHORS_MAX, type BackupPart, type Held } from '../protocol/backup/format.ts';
import { CodecError } from '../protocol/codec.ts';
import type { NodeId, RecordId } from '../protocol/ids.ts';
import type { SignedRecord } from '../protocol/state/record.ts';
import { partsOf, verifyBackup } from './file.ts';

/** A backup contains all data in plain text. */
const PRIVATE = { mode: 0o600, flush: true } as const;

/** The parts of one backup that have arrived so far, kept in `FILE.part`. */
export class BackupDraft {
  readonly #file: string;
  readonly directory: string;

  constructor(file: string) {
    this.#file = file;
    this.directory = `${file}.part`;
  }

  get isEmpty(): boolean {
    return this.#tries().length === 0;
  }

  /** The highest sequence received so far, for the authors with the most records. */
  async held(): Promise<Held> {
    const authors = new Map<NodeId, { readonly last: number; readonly count: number }>();
    for await (const records of walked(this.#tries()))
      for (const { dot } of records) {
        const { last, count } = authors.get(dot.author) ?? { last: 0, count: 0 };
        authors.set(dot.author, { last: Math.max(last, dot.sequence), count: count + 1 });
      }
    const most = [...authors].toSorted(([, a], [, b]) => b.count - a.count).slice(0, HELD_AUTHORS_MAX);
    return new Map(most.map(([author, { last }]) => [author, last]));
  }

  /** Where the next try writes what it receives. */
  next(): Writable {
    mkdirSync(this.directory, { recursive: true, mode: 0o700 });
    return createWriteStream(join(this.directory, String(this.#tries().length)), PRIVATE);
  }

  /**
   * Assembles and verifies the backup file once the last try is complete. The draft is empty afterwards.
   *
   * @param isRemainder the last try asked only for what earlier tries lacked. Another command may have deleted them
   *   since
   * @param file another name for the result, in the same directory
   * @returns why the result is no valid backup; null: it is valid, and has replaced the file
   */
  async finish(isRemainder: boolean, file = this.#file): Promise<CodecError | null> {
    const earlier = this.#tries();
    let whole = earlier.pop() ?? '';
    try {
      if (isRemainder) {
        const last = whole;
        whole = join(this.directory, 'joined');
        await pipeline(joined(earlier, last), createWriteStream(whole, PRIVATE));
      }
      await verifyBackup(whole);
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      this.clear();
      return error;
    }
    renameSync(whole, file);
    flushDirectory(dirname(this.#file));
    this.clear();
    return null;
  }

  clear(): void {
    rmSync(this.directory, { recursive: true, force: true });
  }

  /** Oldest first. */
  #tries(): string[] {
    if (lstatSync(this.directory, { throwIfNoEntry: false }) === undefined) return [];
    const names = readdirSync(this.directory).filter((name) => name !== 'joined');
    if (!names.every((name) => /^\d+$/.test(name)))
      throw new Error(`${this.directory} has files that are not part of a backup`);
    return names.toSorted((a, b) => Number(a) - Number(b)).map((name) => join(this.directory, name));
  }
}

/** The records that the node sent in dot order: everything before the first key that it sent again. */
async function* walked(tries: readonly string[]): AsyncGenerator<readonly SignedRecord[], void, undefined> {
  for (const file of tries)
    for await (const part of intactPartsOf(file)) {
      if (part.type === 'anew') break;
      if (part.type === 'records') yield part.records;
    }
}

/** A try may be cut off in the middle of a part. */
async function* intactPartsOf(file: string): AsyncGenerator<BackupPart, void, undefined> {
  try {
    yield* partsOf(file);
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
  }
}

/** Builds a full backup from the last try: first the records that it lists only by id, then its other parts. */
async function* joined(
  earlier: readonly string[],
  last: string,
): AsyncGenerator<Uint8Array, void, undefined> {
  const named = new Set<RecordId>();
  for await (const part of partsOf(last)) if (part.type === 'held') for (const id of part.ids) named.add(id);
  const writer = new BackupWriter();
  yield writer.begin();
  for await (const records of walked(earlier))
    yield writer.records(records.filter(({ id }) => named.delete(id)));
  for await (const part of partsOf(last)) {
    if (part.type === 'anew') yield writer.anew(part.paths);
    if (part.type === 'records') yield writer.records(part.records);
    if (part.type === 'omitted') yield writer.omitted(part.keys);
    if (part.type === 'end') yield writer.end(part.text);
  }
}
