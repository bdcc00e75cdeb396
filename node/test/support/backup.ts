/** A small backup, in which one key changed while the others were told. */
import { BackupContent } from '../../protocol/backup/content.ts';
import { BackupReader, BackupWriter } from '../../protocol/backup/format.ts';
import { MerkleTrie } from '../../protocol/state/memory/merkle-trie.ts';
import { computeKeyPath } from '../../protocol/state/merkle.ts';
import type { SignedRecord } from '../../protocol/state/record.ts';
import { writeStateNote } from '../../protocol/state/proof/state-note.ts';
import { VersionVector } from '../../protocol/state/version-vector.ts';
import { testCommits, testIdentity, testRecord } from '../../../test/support/records.ts';

export const SIGNER = testIdentity(1);
const told = testCommits(testIdentity(2), [3, 5, 1]).flat();
const newer = testRecord({ author: SIGNER, key: told[0]?.key ?? '', value: '"new"' });
/** Every record in the file. The first one does not count in the end. */
export const BACKED_UP: readonly SignedRecord[] = [...told, newer];

/** @param signed the records whose root is signed; by default those that count */
export function testBackup(signed: readonly SignedRecord[] = BACKED_UP.slice(1)): Buffer {
  const trie = new MerkleTrie();
  for (const { key, id } of signed) trie.set(computeKeyPath(key), [id]);
  const facts = { size: signed.length, root: trie.getRoot(), timestamp: 1_700_000_000_000, log: null };
  const writer = new BackupWriter();
  return Buffer.concat([
    writer.begin(),
    writer.encodeRecords(told.slice(0, 5)),
    writer.encodeRecords(told.slice(3)),
    writer.encodeSupersededKeys([computeKeyPath(newer.key)]),
    writer.encodeRecords([newer]),
    writer.encodeHistory({ vector: new VersionVector(), newestForgottenWallMs: 0 }, facts.root, SIGNER),
    writer.end(writeStateNote(facts, SIGNER)),
  ]);
}

/** Reads and checks a backup that comes in pieces of this size. @throws CodecError */
export function readBackup(bytes: Uint8Array, piece = bytes.length): BackupContent {
  const reader = new BackupReader();
  const content = new BackupContent();
  for (let at = 0; at < bytes.length; at += piece)
    for (const part of reader.push(bytes.subarray(at, at + piece))) content.add(part);
  reader.end();
  return content;
}
