/** A requirement of the node's tests; see `needs`. */
import { closeSync, openSync } from 'node:fs';
import { createRequire } from 'node:module';
import { probeFileSystem } from '../../../chaos/test/support/requirements.ts';

/** macOS locks only whole files. */
export const BYTE_RANGE_LOCKS = probeFileSystem('locks on byte ranges', (file) => {
  const locks: typeof import('fs-native-extensions').default = createRequire(import.meta.url)(
    'fs-native-extensions',
  );
  const descriptor = openSync(file, 'w');
  try {
    locks.tryLock(descriptor, 1, 1);
  } finally {
    closeSync(descriptor);
  }
});
