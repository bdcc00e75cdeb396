/**
 * The final content of a backup. Checks every signature, and that the records that count match the signed root. Takes
 * about 100 bytes of memory for a record, because it keeps ids only.
 */
import { CodecError } from '../codec.ts';
import type { Digest, RecordId } from '../ids.ts';
import { MerkleTrie } from '../state/memory/merkle-trie.ts';
import { pathOf } from '../state/merkle.ts';
import { signedOf, verifySigned, type Signed, type SignedRecord } from '../state/record.ts';
import type { StateNote } from '../state/proof/state-note.ts';
import type { BackupPart } from './format.ts';

/** Replays the parts of a backup, and checks their signatures and the root. */
export class BackupContent {
  readonly #trie = new MerkleTrie();
  /** the last signature checked; the records of a commit share one */
  #checked: Signed | null = null;
  #note: StateNote | null = null;
  /** keys that lack a record, because the node could not read it */
  readonly omitted: string[] = [];

  /** @throws CodecError when something is not genuine */
  add(part: BackupPart): void {
    switch (part.type) {
      case 'anew':
        for (const path of part.paths) this.#trie.set(path, []);
        return;
      case 'records':
        for (const record of part.records) this.#add(record);
        return;
      case 'omitted':
        for (const key of part.keys) this.omitted.push(key);
        return;
      case 'held':
        throw new CodecError('this is only the rest of an interrupted backup');
      case 'end': {
        this.#note = part.note;
        const root = this.#trie.root();
        if (root !== part.note.root)
          throw new CodecError(`the records have the root ${root}, but ${part.note.root} was signed`);
      }
    }
  }

  /** @throws CodecError if the `end` part has not been read yet */
  get note(): StateNote {
    if (this.#note === null) throw new CodecError('the backup is cut off');
    return this.#note;
  }

  /** The root of the records that count so far. */
  get root(): Digest {
    return this.#trie.root();
  }

  /** Keys with records, deleted ones and those of the cluster itself included. */
  get keyCount(): number {
    return this.#trie.size;
  }

  /** How many records of this key count. */
  countOf(key: string): number {
    return this.#trie.ids(pathOf(key), Infinity).length;
  }

  /** Whether this record counts. Returns true only once per record, because the file may contain a record twice. */
  remove({ key, id }: SignedRecord): boolean {
    const path = pathOf(key);
    const ids = this.#trie.ids(path, Infinity);
    if (!ids.includes(id)) return false;
    this.#trie.set(
      path,
      ids.filter((other) => other !== id),
    );
    return true;
  }

  #add(record: SignedRecord): void {
    const signed = signedOf(record);
    if (signed !== this.#checked && !verifySigned(signed))
      throw new CodecError(`a record of the key ${JSON.stringify(record.key)} has a wrong signature`);
    this.#checked = signed;
    const path = pathOf(record.key);
    const ids: readonly RecordId[] = this.#trie.ids(path, Infinity);
    if (!ids.includes(record.id)) this.#trie.set(path, [...ids, record.id]);
  }
}
