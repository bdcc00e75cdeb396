/** Fills a node's state directory with records directly, without running the node. Keys have 20 bytes, values 100. */
import { join } from 'node:path';
import type { Identity } from '../node/ports.ts';
import { keptForm } from '../node/protocol/state/kept-record.ts';
import { pathOf } from '../node/protocol/state/merkle.ts';
import { MerkleTrie } from '../node/protocol/state/memory/merkle-trie.ts';
import { AuthorLog } from '../node/protocol/state/author-log.ts';
import {
  draftRecord,
  trustStored,
  type DraftRecord,
  type VerifiedRecord,
} from '../node/protocol/state/record.ts';
import { loadOrCreateIdentity } from '../node/storage/identity.ts';
import { LmdbStorage } from '../node/storage/lmdb-storage.ts';

const KEY_BYTES = 20;
export const VALUE_BYTES = 100;
const BATCH = 10_000;
/** Records in a commit. Busy nodes write up to 64 in one step (runtime/committer.ts). */
const COMMIT = 16;
const WALL_MS = Date.UTC(2026, 0, 1);

/**
 * Writes that many records into the store of a new state directory. @param sign default: the identity there. @returns
 * their root
 */
export async function fillStore(
  directory: string,
  count: number,
  sign?: (bytes: Uint8Array) => Uint8Array,
): Promise<string> {
  const identity = await loadOrCreateIdentity(directory);
  const storage = await LmdbStorage.open(join(directory, 'store'));
  const trie = new MerkleTrie();
  const meta = { sequence: count, wallMs: WALL_MS, counter: 0, knowledge: null };
  let put: { slot: number; bytes: Uint8Array }[] = [];
  let slot = 0;
  for (const record of recordsOf(identity, count, sign ?? ((bytes) => identity.sign(bytes)))) {
    trie.set(pathOf(record.key), [record.id]);
    slot += 1;
    put.push({ slot, bytes: keptForm(record) });
    if (put.length < BATCH && slot < count) continue;
    // oxlint-disable-next-line no-await-in-loop -- as a node does
    await storage.commit({ put, remove: [], meta });
    put = [];
  }
  await storage.close();
  return trie.root();
}

/** Yields `count` records of one author, in commits. */
export function* recordsOf(
  author: Pick<Identity, 'id'>,
  count: number,
  sign: (bytes: Uint8Array) => Uint8Array,
): Generator<VerifiedRecord, void, undefined> {
  const log = new AuthorLog(author.id, sign);
  for (let from = 1; from <= count; from += COMMIT) {
    const drafts = Array.from({ length: Math.min(COMMIT, count + 1 - from) }, (_, i) =>
      draftOf(author, from + i),
    );
    log.seal(drafts);
    yield* drafts.map(trustStored);
  }
}

function draftOf(author: Pick<Identity, 'id'>, n: number): DraftRecord {
  // Keys are scattered: they follow neither the store's order nor the listing's.
  const key = `key-${((n * 7_368_787) % 2 ** 32).toString(16)}-${n}`.padEnd(KEY_BYTES, '.');
  const head = `{"n":${n},"text":"`;
  const value = `${head}${'v'.repeat(VALUE_BYTES - head.length - 2)}"}`;
  const dot = { author: author.id, sequence: (WALL_MS - 1_000_000) * 1_000 + n };
  const stamp = { wallMs: WALL_MS - 1_000_000 + Math.floor(n / 100), counter: n % 100 };
  return draftRecord({ key, value, dot, context: [], stamp });
}
