/**
 * The stores through the contract suite.
 */
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { open } from 'lmdb';
import { LmdbStorage } from '../../storage/lmdb-storage.ts';
import { MemoryStorage, newMemoryDisk } from '../support/memory-storage.ts';
import { describeStorage, type StorageWorld } from './storage.ts';
import { newDirectory } from '../../../chaos/test/support/directory.ts';

describeStorage('MemoryStorage', async () => {
  const disk = newMemoryDisk();
  return {
    open: async () => new MemoryStorage(disk),
    damage: async (serial) => flipOneBit(disk.records.get(serial)),
    lose: async (serial) => expect(disk.records.delete(serial)).toBe(true),
    dispose: async () => undefined,
  };
});

describeStorage('LmdbStorage', lmdbWorld);

async function lmdbWorld(): Promise<StorageWorld> {
  const parent = newDirectory();
  const dir = join(parent, 'state');
  return {
    open: () => LmdbStorage.open(dir),
    damage: async (_serial, bytes) => {
      const file = join(dir, 'data.mdb');
      const content = await readFile(file);
      // copy-on-write leaves older copies of a page behind: all of them are damaged
      let found = 0;
      for (let at = content.indexOf(bytes); at >= 0; at = content.indexOf(bytes, at + 1)) {
        flipOneBit(content.subarray(at, at + bytes.length));
        found += 1;
      }
      expect(found).toBeGreaterThan(0);
      await writeFile(file, content);
    },
    lose: async (serial) => {
      const db = open<Buffer, number>({ path: dir, noSubdir: false, encoding: 'binary' });
      expect(await db.remove(serial)).toBe(true);
      await db.close();
    },
    dispose: () => rm(parent, { recursive: true, force: true }),
  };
}

function flipOneBit(bytes: Uint8Array | undefined): void {
  const middle = bytes === undefined ? -1 : bytes.length >> 1;
  const byte = bytes?.[middle];
  if (bytes === undefined || byte === undefined) throw new Error('nothing to damage');
  bytes[middle] = byte ^ 1;
}
