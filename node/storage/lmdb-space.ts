/** Measures how far a store is from filling its disk. */
import { statfsSync, statSync } from 'node:fs';
import type { DiskSpace } from '../ports.ts';
import { statsOf, type Database } from './lmdb-environment.ts';

/** @returns null when the file system has no size, or cannot be asked. The next transaction reports a broken one. */
export function spaceOf(db: Database, file: string): DiskSpace | null {
  try {
    const { blocks, bavail, bsize } = statfsSync(file);
    if (blocks === 0) return null;
    const stats = statsOf(db);
    const usedBytes = (stats.lastPageNumber + 1) * stats.pageSize;
    return {
      roomBytes: bavail * bsize + statSync(file).size - usedBytes,
      usedBytes,
      liveBytes: (stats.treeBranchPageCount + stats.treeLeafPageCount + stats.overflowPages) * stats.pageSize,
      leafBytes: stats.treeLeafPageCount * stats.pageSize,
    };
  } catch {
    return null;
  }
}
