/**
 * The work that the design asks of every replica for every record, and no more: it checks the JSON, hashes key and
 * record, puts both into the Merkle trie, and stores the record in LMDB. Records are never replaced.
 */
import { HASH_BYTES, LEAVES_MAX, PartialTree } from '../../node/protocol/state/commit-tree.ts';
import { PAIR_BYTES, sha256, writeDigest } from '../../node/protocol/state/memory/hash-words.ts';
import { MerkleTrie } from '../../node/protocol/state/memory/merkle-trie.ts';
import { writePath } from '../../node/protocol/state/merkle.ts';
import { STORAGE_KNOBS } from '../../node/storage/knobs.ts';
import { openDatabase, type Database } from '../../node/storage/lmdb-environment.ts';

export interface BareRecord {
  /** key, space, value */
  readonly line: string;
  /** path and id, then the line */
  readonly stored: Buffer;
}

export class BareState {
  readonly lines = new Map<string, string>();
  readonly trie = new MerkleTrie();
  readonly #db: Database;
  #unstored: Buffer[] = [];
  #slot = 0;

  constructor(directory: string) {
    this.#db = openDatabase(directory);
  }

  /** @throws SyntaxError when the value is not JSON */
  add(line: string): BareRecord {
    const key = line.slice(0, line.indexOf(' '));
    JSON.parse(line.slice(key.length));
    const stored = Buffer.allocUnsafe(PAIR_BYTES + line.length);
    stored.write(line, PAIR_BYTES, 'latin1');
    writePath(key, stored, 0);
    writeDigest(sha256(stored.subarray(PAIR_BYTES)), stored, HASH_BYTES);
    this.trie.setIn(stored, 0);
    this.lines.set(key, line);
    if (this.#unstored.push(stored) === 1) setTimeout(() => void this.#store(), STORAGE_KNOBS.journalQuietMs);
    return { line, stored };
  }

  async #store(): Promise<void> {
    const values = this.#unstored;
    this.#unstored = [];
    await this.#db.batch(() => {
      for (const value of values) void this.#db.put(++this.#slot, value);
    });
  }
}

/** What an author signs for these records: the roots of their RFC 6962 trees. */
export function rootsOf(records: readonly BareRecord[]): Buffer {
  const roots: Uint8Array[] = [];
  for (let from = 0; from < records.length; from += LEAVES_MAX) {
    const leaves = records.slice(from, from + LEAVES_MAX);
    const tree = new PartialTree(leaves.length);
    leaves.forEach(({ stored }, index) => tree.addIn(index, stored, HASH_BYTES));
    roots.push(tree.join());
  }
  return Buffer.concat(roots);
}
