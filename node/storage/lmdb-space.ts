/**
 * Measures the size of the store's LMDB database and the free space on its disk. runtime/disk-reserve.ts uses the
 * result to refuse writes before the disk is full.
 */
import { statfsSync, statSync } from 'node:fs';
import type { DiskSpace } from '../ports.ts';
import { readDatabaseStats, type Database } from './lmdb-environment.ts';

/**
 * Measures the database, whose data file is `file`. Returns null if the file system reports no size or cannot be
 * queried.
 */
export function measureDiskSpace(db: Database, file: string): DiskSpace | null {
  try {
    const { blocks: totalBlocks, bavail: availableBlocks, bsize: blockBytes } = statfsSync(file);
    if (totalBlocks === 0) return null;

    const stats = readDatabaseStats(db);
    // The used part of the file also contains pages that LMDB has freed. The live pages are those that hold data.
    const usedBytes = (stats.lastPageNumber + 1) * stats.pageSize;
    const livePageCount = stats.treeBranchPageCount + stats.treeLeafPageCount + stats.overflowPages;
    // The file is extended in advance, so the part after its last page is available too.
    const preallocatedBytes = statSync(file).size - usedBytes;
    return {
      roomBytes: availableBlocks * blockBytes + preallocatedBytes,
      usedBytes,
      liveBytes: livePageCount * stats.pageSize,
      leafBytes: stats.treeLeafPageCount * stats.pageSize,
    };
  } catch {
    // If the file system is broken, the next transaction reports the error.
    return null;
  }
}
