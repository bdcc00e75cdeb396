/**
 * The version of the store, and the refusal of any other. Opening a store writes to it, so the check comes first and
 * reads the file without LMDB.
 */
import { join } from 'node:path';
import { StorageFormatError } from '../errors.ts';
import { FORMAT_KEY } from './lmdb-environment.ts';
import { peek } from './lmdb-salvage.ts';
import { STORE_DIR } from './state-directory.ts';

export const FORMAT = 'aethel-store/10';

/**
 * An entry that names no format passes: the store is damaged, or its owner is writing. `LmdbStorage.open` judges that.
 *
 * @throws StorageFormatError
 */
export function assertFormat(stateDir: string): void {
  const dir = join(stateDir, STORE_DIR);
  const found = peek(dir, FORMAT_KEY) ?? '';
  if (found !== FORMAT && /^aethel-store\/\d+$/.test(found))
    throw new StorageFormatError({ dir, found, known: FORMAT });
}
